"""Verifies a cloud: the topology says what to expect, and the checks observe the cloud."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from halab.verify import subjects
from halab.verify.context import Check, Context
from halab.verify.report import Finding, Report, Topic, reason

__all__ = ["Context", "Finding", "Report", "run"]


#: How often a check that raised an error is repeated, alone: with all checks at once, or soon after a fault, a busy
#: guest drops a request. A wrong answer is final.
_RETRIES = 2
LOGIN = "keystone: accepts the password of halab's checks"


@dataclass
class _Run:
    """`errors`: why a check has no answer yet."""

    context: Context
    on_finding: Callable[[Finding], None]
    answers: dict[Check, tuple[Finding, ...]] = field(default_factory=dict)
    errors: dict[Check, str] = field(default_factory=dict)

    def failed(self, topic: Topic) -> bool:
        return any(one.topic is topic and not one.ok for found in self.answers.values() for one in found)

    def record(self, check: Check, findings: Sequence[Finding]) -> None:
        self.answers[check] = tuple(findings)
        for finding in findings:
            self.on_finding(finding)

    async def attempt(self, check: Check) -> None:
        start = time.monotonic()
        try:
            findings = await check(self.context)
        except Exception as error:
            self.errors[check] = f"did not complete: {reason(error)}"
            return
        # After a rejected login, a failure says nothing about the service that was checked.
        if all(finding.ok for finding in findings) or not self.context.logins.rejection:
            seconds = round(time.monotonic() - start, 2)
            self.record(check, [replace(finding, seconds=seconds) for finding in findings])

    async def together(self, checks: Sequence[Check], at_once: int, hopeless: Callable[[], bool]) -> None:
        """Start the checks in order. Once `hopeless`, running checks get a grace period, and another to clean up."""
        start, grace, turns = time.monotonic(), self.context.lag / 4, asyncio.Semaphore(at_once)

        async def in_turn(check: Check) -> None:
            async with turns:
                await self.attempt(check)

        tasks = {asyncio.create_task(in_turn(check)): check for check in checks}
        pending = set(tasks)
        try:
            while pending and not hopeless():
                _, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
            if pending:
                _, pending = await asyncio.wait(pending, timeout=grace)
        finally:
            for task in pending:
                self.errors[tasks[task]] = f"no answer within {time.monotonic() - start:.0f} s"
                task.cancel()
            if pending:
                await asyncio.wait(pending, timeout=grace)


async def run(
    context: Context,
    checks: Sequence[Check] | None = None,
    on_finding: Callable[[Finding], None] = lambda finding: None,
) -> Report:
    """Run the checks that only observe concurrently; then those that create things; then, one by one, the retries.

    The report keeps the order of the checks. Never raises for a broken cloud.
    """
    asked = subjects.checks_of(context.topology) if checks is None else checks
    logins = context.logins
    state = _Run(context, on_finding)

    def cause_known() -> bool:
        return bool(logins.rejection) or state.failed(Topic.HEALTH)

    creating = [check for check in asked if subjects.creates_resources(check)]
    observing = [check for check in asked if check not in creating]
    await state.together(observing, len(asked), cause_known)
    if not logins.rejection and not state.failed(Topic.AVAILABILITY):
        creating.sort(key=subjects.is_longest, reverse=True)
        at_once = context.kind.paced(max(2, len(os.sched_getaffinity(0))), emulated=1)
        await state.together(creating, at_once, lambda: bool(logins.rejection))
    for _ in range(_RETRIES):
        for check in asked:
            if check not in state.answers and not cause_known():
                await state.attempt(check)
    rejected: tuple[Finding, ...] = ()
    if logins.rejection:
        rejected = (_rejected(context),)
        on_finding(*rejected)
    else:
        for check, error in state.errors.items():
            if check not in state.answers:
                state.record(check, [Finding(_title(check), False, error)])
    found = (finding for check in asked for finding in state.answers.get(check, ()))
    complete = all(check in state.answers for check in asked)
    return Report(context.topology.stack.name, (*rejected, *found), complete)


def _title(check: Check) -> str:
    return (check.__doc__ or check.__name__).partition("\n")[0].rstrip(".")


def _rejected(context: Context) -> Finding:
    evidence = f"{context.logins.rejection}: its password was changed, or the account is disabled or locked out"
    advice = f"./halab up --repair --stack {context.topology.stack.name} (sets up halab's own keystone account)"
    return Finding(LOGIN, False, evidence, advice=advice)
