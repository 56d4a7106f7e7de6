"""`halab fault`: list the named faults, run them, or watch a command."""

from __future__ import annotations

import json
import os
import shlex
import sys
from collections.abc import Sequence
from contextlib import closing
from dataclasses import asdict

from halab import children
from halab.api.cloud import Cloud
from halab.errors import DONE, FAILED, HalabError, RefusedError
from halab.fault import catalog, display, experiment, result
from halab.fault.catalog import Entry
from halab.fault.experiment import Options
from halab.fault.injection import Fault, Injection
from halab.screen import text
from halab.screen.progress import Reporter
from halab.stack import nodes
from halab.stack.workspace import Workspace


def show(workspace: Workspace, *, as_json: bool) -> int:
    if as_json:
        print(json.dumps({"stack": workspace.stack, "faults": listing(workspace)}, indent=1))
    else:
        text.console().print(display.listing(workspace.topology, nodes.expected(workspace)))
    return DONE


def listing(workspace: Workspace) -> list[dict[str, object]]:
    """Every fault, for programs."""
    topology, domain_type = workspace.topology, nodes.expected(workspace)
    return [
        {
            "name": fault.name,
            "does": fault.does,
            "expects": fault.expects,
            "applies": not fault.why_not(topology, domain_type),
            "why_not": fault.why_not(topology, domain_type),
            "limitation": fault.limitation(domain_type),
            "goals": dict(fault.goals(topology)),
            "goal_source": fault.goal_source,
            "goal_text": display.goal_text(fault, topology),
        }
        for fault in catalog.FAULTS
    ]


def run(workspace: Workspace, names: Sequence[str], options: Options, *, as_json: bool) -> int:
    entries = [experiment.applicable(workspace, name, options.node) for name in names]
    return _run(workspace, entries, options, as_json)


class _Command(Fault):
    """The user's own command, in the user's environment."""

    may_reboot = True

    def __init__(self, command: Sequence[str]) -> None:
        super().__init__((), f"started: {shlex.join(command)}")
        self._command = command

    def inject(self, injection: Injection) -> None:
        try:
            code = children.run(self._command, stdout=sys.stderr, env=os.environ).returncode
        except OSError as error:
            raise HalabError(f"{self._command[0]}: {error.strerror}") from None
        if code:
            raise HalabError(f"{shlex.join(self._command)}: exit {code}")


def watched(command: Sequence[str]) -> Entry:
    """The command as a fault without victims or goals."""
    return Entry("watch", shlex.join(command), "", lambda targets, chance: _Command(command), lambda topology: {})


def watch(workspace: Workspace, command: Sequence[str], options: Options, *, as_json: bool) -> int:
    if not command:
        raise RefusedError(
            "COMMAND: none given; for example: ./halab fault watch -- ./halab replace controller-2 --yes"
        )
    return _run(workspace, [watched(command)], options, as_json)


def _run(workspace: Workspace, entries: Sequence[Entry], options: Options, as_json: bool) -> int:
    reporter, documents, ok = Reporter(text.console(error=as_json)), [], False
    try:
        with (
            Cloud(workspace, reporter) as cloud,
            closing(experiment.run(cloud, entries, options, reporter.say)) as runs,
        ):
            for found in runs:
                documents.append(asdict(found))
                if not as_json:
                    reporter.console.print("", display.outcome(found), sep="\n")
                    reporter.say(f"result: {result.path(workspace, found)}\nhistory: {found.history}")
        ok = all(document["ok"] for document in documents)
    finally:
        if as_json and documents:
            several = {"ok": ok, "results": documents} if len(entries) > 1 else {}
            print(json.dumps({**documents[-1], **several}, indent=1))
    return DONE if ok else FAILED
