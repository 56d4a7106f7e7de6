"""Run the checks on a cloud, and record whether it passed."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from halab import verify
from halab.errors import RefusedError
from halab.screen import text
from halab.screen.progress import Reporter
from halab.stack import account, image, nodes
from halab.stack.connection import Connection
from halab.stack.workspace import now
from halab.status import waiting
from halab.verify import Context, Finding, Report, tempest
from halab.verify.checks import CHECKS, about
from halab.verify.context import Check

#: Seconds for one answer, and for a state to converge.
_NATIVE, _EMULATED = (60.0, 20.0), (890.0, 400.0)
#: Extra seconds to converge for a cloud that was just built or changed: its workers start after their APIs.
SETTLING = 100.0


def select(only: Sequence[str], tests: str | None) -> Sequence[Check]:
    """The checks of these subjects, or all. Raises RefusedError for an unknown subject or a bad pattern of tests."""
    checks = about(only)
    try:
        re.compile(tests or "")
    except re.error as error:
        raise RefusedError(f"--tempest-tests: {tests!r}: no regular expression: {error}") from None
    return checks


def run(
    connection: Connection,
    reporter: Reporter,
    checks: Sequence[Check] = CHECKS,
    tests: str | None = None,
    settling: float = 0.0,
) -> Report:
    """`tests`: a regular expression that selects tempest's smoke tests, which run after the checks."""
    workspace, tree = connection.workspace, image.tree("tempest", reporter.console) if tests else None
    found = context(connection, settling)
    report = connection.wait(verify.run(found, checks, partial(show, reporter)))
    if tests and tree and report.complete:
        report = replace(report, findings=(*report.findings, *_tempest(connection, found, reporter, tree, tests)))
    # The cloud may have been taken down meanwhile.
    if workspace.record() is not None and (len(checks) == len(CHECKS) or not report.ok):
        workspace.note(verified=now() if report.ok else "")
    reporter.say(f"verify: {report.summary}", "success" if report.ok else "error")
    for command in report.next_commands:
        reporter.say(f"next: {command}")
    return report


def context(connection: Connection, settling: float = 0.0) -> Context:
    """What checks need of a connection. They have to run on its event loop."""
    workspace = connection.workspace
    timeout, lag = _EMULATED if connection.domain_type == nodes.EMULATED else _NATIVE
    names: dict[str, frozenset[str]] = {}
    for step in workspace.plan.steps:
        names[step.node] = names.get(step.node, frozenset()).union(step.secrets)
    return Context(
        topology=workspace.topology,
        run=partial(connection.remote.run, timeout=timeout),
        secrets=connection.keys.secrets,
        ca=connection.keys.ca,
        state=tuple(path for path in (workspace.engine_state, workspace.logs) if path.exists()),
        timeout=timeout,
        secret_names=names,
        containers=nodes.contained(workspace),
        lag=lag + settling,
        login=account.login(workspace),
        health=partial(waiting.look, connection),
    )


def _tempest(connection: Connection, found: Context, reporter: Reporter, tree: Path, tests: str) -> Sequence[Finding]:
    log, seen = connection.workspace.new_log("tempest"), Counter[str]()
    reporter.say(f"tempest's smoke tests: log {log}")
    with reporter.console.status("tempest: starting") as spinner:

        def count(result: tempest.Result) -> None:
            seen[result.status] += 1
            spinner.update(f"tempest: {seen['success']} passed, {seen['skip']} skipped, {seen['fail']} failed")
            if not reporter.console.is_terminal:
                reporter.say(f"{result.status} {result.test}  {text.duration(result.seconds)}")

        smoke = tempest.smoke(tree, log, tests, count)
        return connection.wait(verify.run(found, (smoke,), partial(show, reporter))).findings


def show(reporter: Reporter, finding: Finding) -> None:
    line = f" {finding.check}: {finding.evidence}"
    if finding.by_design:
        reporter.warn(f"{line} ({finding.by_design})", "limit ")
    else:
        reporter.say(line, "success" if finding.ok else "error", "ok    " if finding.ok else "FAILED")
