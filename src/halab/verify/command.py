"""Ask the cloud whether it works."""

from __future__ import annotations

import asyncio
import json
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING

from rich.console import Console
from rich.text import Text

from halab.errors import DONE, FAILED, RefusedError
from halab.host import owner
from halab.screen import text
from halab.stack import cloud, image, nodes
from halab.stack.workspace import Workspace, now

if TYPE_CHECKING:
    from halab.verify import Finding, Report
    from halab.verify.context import Question


def run(workspace: Workspace, *, only: Sequence[str], junit: Path | None, tempest: str | None, as_json: bool) -> int:
    """`only`: the subjects to ask about, all where none is named; `tempest`: a regular expression of its tests.

    Raises RefusedError for one that is none.
    """
    from halab.verify.questions import about

    questions = about(only)
    if tempest:
        _compiles(tempest)
    console = text.console(error=as_json)
    # Its packages come from where this host is, not from where the cloud is.
    tree = image.tree("tempest", console) if tempest else None
    cloud.reach(workspace)
    report = ask(workspace, console, tree, questions, tempest or ".")
    if junit:
        report.write_junit(junit)
        owner.hand_back(junit)
    if as_json:
        found = [asdict(finding) for finding in report.findings]
        print(json.dumps({"stack": workspace.stack, "ok": report.ok, "checks": found}, indent=1))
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
    questions: Sequence[Question] | None = None,
    tests: str = ".",
) -> Report:
    """Each answer is printed as it comes; the stack's record notes whether a cloud that was asked all of them passed.

    `tree`: a folder with tempest, whose `tests` (a regular expression) are run when all else is answered.
    """
    from halab.verify.questions import QUESTIONS

    questions = QUESTIONS if questions is None else questions
    report = asyncio.run(_ask(workspace, console, tree, questions, tests))
    # a down may have come meanwhile
    if workspace.record() is not None and (len(questions) == len(QUESTIONS) or not report.ok):
        workspace.note(verified=now() if report.ok else "")
    good = len(report.findings) - len(report.failed)
    aside = sum(bool(finding.by_design) for finding in report.findings)
    told = f"verify: {good} of {text.counted(len(report.findings), 'check')} passed"
    told += f", {aside} of them by design not so" if aside else ""
    console.print(Text(told, "bold green" if report.ok else "bold red"))
    return report


async def _ask(
    workspace: Workspace, console: Console, tree: Path | None, questions: Sequence[Question], tests: str
) -> Report:
    from halab import verify
    from halab.verify import tempest

    def told(finding: Finding) -> None:
        console.print(line(finding))

    own = cloud.keys(workspace)
    names: dict[str, set[str]] = {}
    for step in workspace.plan.steps:
        names.setdefault(step.node, set()).update(step.secrets)
    async with cloud.remote(workspace) as remote:
        context = verify.Context(
            topology=workspace.topology,
            run=remote.run,
            secrets=own.secrets,
            ca=own.ca,
            state=tuple(path for path in (workspace.engine_state, workspace.logs) if path.exists()),
            secret_names={node: frozenset(found) for node, found in names.items()},
            containers=nodes.contained(workspace),
        )
        report = await verify.run(context, questions, told)
        if tree is None:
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
        design = (f"by design ({finding.by_design}): ", "yellow")
        return Text.assemble(("design", "yellow"), f" {finding.check}: ", design, (finding.evidence, "dim"))
    mark = ("ok    ", "green") if finding.ok else ("FAILED", "bold red")
    return Text.assemble(mark, f" {finding.check}: ", (finding.evidence, "dim" if finding.ok else ""))
