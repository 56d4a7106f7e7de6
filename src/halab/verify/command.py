"""Ask the cloud whether it works."""

from __future__ import annotations

import asyncio
import json
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from rich.console import Console
from rich.text import Text

from halab.errors import DONE, FAILED, RefusedError
from halab.host import owner
from halab.screen import text
from halab.stack import account, cloud, image, nodes
from halab.stack.workspace import Record, Workspace, now

if TYPE_CHECKING:
    from halab.stack.remote import Remote
    from halab.status.model import Report as HealthReport
    from halab.verify import Context, Finding, Report
    from halab.verify.context import Check

#: Seconds for one answer, and for a state to converge.
_NATIVE, _EMULATED = (60.0, 20.0), (890.0, 400.0)
#: Seconds more for a cloud that was just built or changed: its workers start after their APIs.
_SETTLING = 100.0


def run(workspace: Workspace, *, only: Sequence[str], junit: Path | None, tempest: str | None, as_json: bool) -> int:
    """`only`: the subjects to ask about, all where none is named; `tempest`: a regular expression of its tests.

    Raises RefusedError for one that is none.
    """
    from halab.verify.checks import about

    checks = about(only)
    if tempest:
        _compiles(tempest)
    console = text.console(error=as_json)
    # Its packages come from where this host is, not from where the cloud is.
    tree = image.tree("tempest", console) if tempest else None
    cloud.reach(workspace)
    report = ask(workspace, console, tree, checks, tempest or ".", settling=0.0)
    if junit:
        report.write_junit(junit)
        owner.hand_back(junit)
    if as_json:
        found = [asdict(finding) for finding in report.findings]
        document = {"stack": workspace.stack, "ok": report.ok, "checks": found, "next": report.next_commands}
        print(json.dumps(document, indent=1))
    return DONE if report.ok else FAILED


def _compiles(pattern: str) -> None:
    try:
        re.compile(pattern)
    except re.error as error:
        raise RefusedError(f"--tempest-tests: {pattern!r}: no regular expression: {error}") from None


def ask(
    workspace: Workspace,
    console: Console,
    tree: Path | None = None,
    checks: Sequence[Check] | None = None,
    tests: str = ".",
    *,
    settling: float = _SETTLING,
) -> Report:
    """Each answer is printed as it comes; the stack's record notes whether a cloud that was asked all of them passed.

    `tree`: a folder with tempest, whose `tests` (a regular expression) are run when all else is answered.
    `settling`: seconds by which a state may converge later than usual.
    """
    from halab.verify.checks import CHECKS

    checks = CHECKS if checks is None else checks
    report = asyncio.run(_ask(workspace, console, tree, checks, tests, settling))
    # a down may have come meanwhile
    if workspace.record() is not None and (len(checks) == len(CHECKS) or not report.ok):
        workspace.note(verified=now() if report.ok else "")
    console.print(Text(f"verify: {report.summary}", "bold green" if report.ok else "bold red"))
    for command in report.next_commands:
        console.print(Text(f"next: {command}"), soft_wrap=True)
    return report


def _context(workspace: Workspace, remote: Remote, settling: float) -> Context:
    from halab.stack.remote import RemoteError
    from halab.status import command as status
    from halab.status import pacing
    from halab.verify.context import Context, aside

    limit, lag = _EMULATED if nodes.expected(workspace) == nodes.EMULATED else _NATIVE

    async def run(node: str, script: str) -> str:
        try:
            return await asyncio.wait_for(remote.run(node, script), limit)
        except TimeoutError:
            raise RemoteError(node, f"no answer within {limit:.0f} s") from None

    def domains() -> Mapping[str, str]:
        embedded = cloud.running(workspace)
        return cloud.domains(workspace, embedded.uri if embedded else (workspace.record() or Record()).hypervisor)

    async def health() -> HealthReport:
        return await pacing.confirmed(partial(status.ask, workspace, remote, await aside(domains)))

    own = cloud.keys(workspace)
    names: dict[str, set[str]] = {}
    for step in workspace.plan.steps:
        names.setdefault(step.node, set()).update(step.secrets)
    return Context(
        topology=workspace.topology,
        run=run,
        secrets=own.secrets,
        ca=own.ca,
        state=tuple(path for path in (workspace.engine_state, workspace.logs) if path.exists()),
        limit=limit,
        secret_names={node: frozenset(found) for node, found in names.items()},
        containers=nodes.contained(workspace),
        lag=lag + settling,
        login=account.login(workspace),
        health=health,
    )


async def _ask(
    workspace: Workspace,
    console: Console,
    tree: Path | None,
    checks: Sequence[Check],
    tests: str,
    settling: float,
) -> Report:
    from halab import verify
    from halab.verify import tempest

    def told(finding: Finding) -> None:
        console.print(line(finding))

    async with cloud.remote(workspace) as remote:
        context = _context(workspace, remote, settling)
        report = await verify.run(context, checks, told)
        if tree is None or not report.complete:
            return report
        log = workspace.new_log("tempest")
        console.print(Text(f"tempest's smoke tests: log {log}"))
        seen = Counter[str]()
        with console.status("tempest: starts") as shown:

            def count(result: tempest.Result) -> None:
                seen[result.status] += 1
                shown.update(f"tempest: {seen['success']} passed, {seen['skip']} skipped, {seen['fail']} failed")
                if not console.is_terminal:
                    console.print(Text(f"{result.status} {result.test}  {text.duration(result.seconds)}"))

            more = await verify.run(context, (tempest.smoke(tree, log, tests, count),), told)
        return replace(report, findings=(*report.findings, *more.findings))


def line(finding: Finding) -> Text:
    if finding.by_design:
        source = (f" ({finding.by_design})", "dim")
        return Text.assemble(("limit ", "yellow"), f" {finding.check}: ", (finding.evidence, "dim"), source)
    mark = ("ok    ", "green") if finding.ok else ("FAILED", "bold red")
    return Text.assemble(mark, f" {finding.check}: ", (finding.evidence, "dim" if finding.ok else ""))
