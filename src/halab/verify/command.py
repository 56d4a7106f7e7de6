"""Run the checks on a cloud, and record whether it passed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from halab import verify
from halab.embedded.engine.storage.lock import Lock
from halab.screen import text
from halab.screen.progress import Reporter
from halab.stack import image
from halab.stack.connection import Connection, account
from halab.stack.record import now
from halab.status import waiting
from halab.verify import Context, Finding, Report, speed
from halab.verify.report import Status, TempestResult
from halab.verify.subjects import checks_of
from halab.verify.tempest import results
from halab.verify.tempest.run import Run
from halab.verify.tempest.selection import SMOKE, Selection

#: Seconds for one answer, and for a state to converge.
_NATIVE, _EMULATED = (60.0, 20.0), (890.0, 400.0)
#: Extra seconds to converge for a cloud that was just built or changed: its workers start after their APIs.
SETTLING = 100.0
#: The subject that stands for no check, but for tempest.
TEMPEST = "tempest"


def select(only: Sequence[str], tests: bool | str, suite: str = "") -> tuple[Sequence[str] | None, Selection | None]:
    """The subjects to check, or None for all, and tempest's tests. `tests` is true or a regex. Raises RefusedError."""
    subjects = [subject for subject in only if subject != TEMPEST] if only else None
    wanted = tests or suite or TEMPEST in only
    return subjects, Selection(suite or SMOKE, tests if isinstance(tests, str) else "") if wanted else None


def run(
    connection: Connection,
    reporter: Reporter,
    subjects: Sequence[str] | None = None,
    tests: Selection | None = None,
    settling: float = 0.0,
) -> Report:
    """Run the checks of these subjects, or all, and then tempest's `tests`. Raises RefusedError and ExtensionError."""
    checks = checks_of(connection.topology, subjects)
    workspace, tree = connection.workspace, image.tree("tempest", reporter.console) if tests else None
    slow = connection.kind.needs_kvm and connection.wait(speed.is_slow(connection.topology, connection.remote))
    found = context(connection, settling, slow=slow)
    report = connection.wait(verify.run(found, checks, partial(show, reporter)))
    if tests and tree and report.complete:
        # A run would take the projects of a concurrent run for its own, and delete them.
        with Lock(workspace.paths.root / "tempest.lock"):
            judged = _tempest(found, connection, reporter, tests, tree)
        report = replace(judged, findings=(*report.findings, *judged.findings))
    # The cloud may have been taken down meanwhile.
    if workspace.record() is not None and (subjects is None or not report.ok):
        workspace.note(verified=now() if report.ok else "")
    reporter.say(f"verify: {report.summary}", "success" if report.ok else "error")
    for command in report.next_commands:
        reporter.say(f"next: {command}")
    return report


def context(connection: Connection, settling: float = 0.0, *, slow: bool = False) -> Context:
    """What checks need of a connection. They have to run on its event loop. `slow` nodes get more time."""
    workspace = connection.workspace
    timeout, lag = _EMULATED if slow else connection.kind.paced(_NATIVE, emulated=_EMULATED)
    names: dict[str, frozenset[str]] = {}
    for step in workspace.known_plan.steps:
        names[step.node] = names.get(step.node, frozenset()).union(step.secrets)
    # A backend of the user's may be a whole home folder.
    state = workspace.checkpoint if workspace.in_users_backend else workspace.engine_state
    return Context(
        topology=workspace.topology,
        run=partial(connection.remote.run, timeout=timeout),
        secrets=connection.keys.secrets,
        ca=connection.keys.ca,
        state=tuple(path for path in (state, workspace.logs) if path.exists()),
        timeout=timeout,
        secret_names=names,
        kind=connection.kind,
        lag=lag + settling,
        login=account.login(workspace),
        health=partial(waiting.look, connection),
    )


def _tempest(context: Context, connection: Connection, reporter: Reporter, tests: Selection, tree: Path) -> Report:
    log, seen = connection.workspace.new_log("tempest"), Counter[Status]()

    def count(result: TempestResult) -> None:
        seen[result.status] += 1
        passed, skipped, failed = seen[Status.SUCCESS], seen[Status.SKIP], seen[Status.FAIL]
        spinner.update(f"tempest: {passed} passed, {skipped} skipped, {failed} failed")
        if not reporter.console.is_terminal:
            reporter.say(f"{result.status} {result.test}  {text.duration(result.seconds)}")

    tempest = Run(context, tests, tree, log, count)
    reporter.say(f"tempest, suite {tests.suite}: log {log}")
    with reporter.console.status("tempest: starting") as spinner:
        try:
            findings = connection.wait(tempest.test())
        except KeyboardInterrupt:
            reporter.say("tempest was interrupted: removing its resources; a second Ctrl-C leaves them")
            show(reporter, connection.wait(tempest.clean()))
            raise
        findings.append(connection.wait(tempest.clean()))
    for line in results.reasons(tempest.results):
        reporter.say(line)
    for finding in findings:
        show(reporter, finding)
    return Report(context.topology.stack.name, tuple(findings), tempest=tuple(tempest.results))


def show(reporter: Reporter, finding: Finding) -> None:
    line = f" {finding.check}: {finding.evidence}"
    if finding.by_design:
        reporter.warn(f"{line} ({finding.by_design})", "limit ")
    else:
        reporter.say(line, "success" if finding.ok else "error", "ok    " if finding.ok else "FAILED")
