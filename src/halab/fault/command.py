"""`halab fault`: list the named faults, run them, or watch a command."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import closing
from dataclasses import asdict

from rich.text import Text

from halab.api.cloud import Cloud
from halab.errors import DONE, FAILED, HalabError
from halab.fault import additions, display, experiment, result
from halab.fault.catalog.entry import Entry
from halab.fault.experiment import Options
from halab.screen import text
from halab.screen.progress import Reporter
from halab.stack import hypervisors
from halab.stack.workspace import Workspace


def show(workspace: Workspace, *, as_json: bool) -> int:
    faults = additions.of(workspace).catalog
    if as_json:
        print(json.dumps({"stack": workspace.stack, "faults": listing(workspace, faults)}, indent=1))
    else:
        text.console().print(display.listing(workspace.topology, hypervisors.expected_kind(workspace), faults))
    return DONE


def listing(workspace: Workspace, faults: Sequence[Entry]) -> list[dict[str, object]]:
    """The faults, each with what it means for this stack, for programs."""
    topology, kind = workspace.topology, hypervisors.expected_kind(workspace)
    return [
        {
            "name": fault.name,
            "does": fault.does,
            "expects": fault.expects,
            "applies": not fault.why_not(topology, kind),
            "why_not": fault.why_not(topology, kind),
            "limitation": fault.limitation(kind),
            "goals": dict(fault.goals(topology)),
            "goal_source": fault.goal_source,
            "goal_text": display.goal_text(fault, topology),
        }
        for fault in faults
    ]


def run(workspace: Workspace, names: Sequence[str], options: Options, *, as_json: bool, strict: bool = False) -> int:
    """With `strict`, a missed goal ends the runs and is a failure."""
    entries = [experiment.applicable(workspace, name, options.node) for name in names]
    return _run(workspace, entries, options, as_json, strict=strict)


def watch(workspace: Workspace, entry: Entry, options: Options, *, as_json: bool) -> int:
    """The goals are the user's own, so missing one is a failure."""
    return _run(workspace, [entry], options, as_json, strict=True)


def _run(
    workspace: Workspace, entries: Sequence[Entry], options: Options, as_json: bool, *, strict: bool = False
) -> int:
    reporter, documents, ok = Reporter(text.console(error=as_json)), [], False
    misses: list[str] = []
    try:
        with (
            Cloud(workspace, reporter) as cloud,
            closing(experiment.run(cloud, entries, options, reporter.say)) as runs,
        ):
            for found in runs:
                documents.append({**asdict(found), "missed": found.missed})
                shown = display.last_line(found) if as_json else display.outcome(found, _files(workspace, found))
                reporter.console.line()
                reporter.console.print(shown, crop=False, soft_wrap=as_json)
                if found.missed:
                    misses.append(f"{found.fault}: goals not met: {', '.join(map(result.label, found.missed))}")
                if strict and found.missed:
                    raise HalabError(misses[-1])
        if misses and len(documents) > 1:
            reporter.console.print(Text("; ".join(misses), style="bold yellow"), soft_wrap=True)
        ok = all(document["ok"] for document in documents)
    finally:
        if as_json and documents:
            several = {"ok": ok, "results": documents} if len(entries) > 1 else {}
            print(json.dumps({**documents[-1], **several}, indent=1))
    return DONE if ok else FAILED


def _files(workspace: Workspace, run: result.Result) -> list[str]:
    return [
        f"result: {result.path(workspace, run)}",
        f"history: {run.history}",
        f"report: ./halab fault report --stack {workspace.stack}",
    ]
