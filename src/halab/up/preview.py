"""halab preview: shows a stack's nodes and steps, and what `up` would change."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict
from typing import Any

from rich.console import Console
from rich.text import Text

from halab import engines
from halab.admission import admission, impact, moves, releases
from halab.components.upgrade.steps import PHASES, by_phase
from halab.components.variant.own import Contents
from halab.departure.departure import Departure
from halab.departure.plan import Plan
from halab.embedded.engine.events import Diagnostic, Event, Summary
from halab.engines import config
from halab.engines.embedded import Embedded
from halab.errors import HalabError, RefusedError
from halab.labels import key, label
from halab.overlay import ineffective, note
from halab.provider import ProviderError
from halab.screen import model, text
from halab.screen.progress import Reporter
from halab.stack import hypervisors, upgrades
from halab.stack.timing import History
from halab.stack.workspace import Workspace
from halab.up import own_diff, resets
from halab.up.resets import Resets
from halab.up.views import diff


def run(workspace: Workspace, *, model_only: bool, as_json: bool) -> bool:
    """Print the preview. Returns whether the program succeeded."""
    console = text.console(error=as_json)
    reporter = Reporter(console)
    if not model_only:
        kind = hypervisors.expected_kind(workspace)
        workspace = workspace.timed(kind).sized(kind)
        releases.require(workspace)
    if not as_json:
        _show_model(workspace, console)
    summary = None if model_only else changes(workspace, reporter)
    undone = Resets() if summary is None else resets.foresee(workspace, summary)
    servers = Plan() if summary is None else _servers(workspace, summary)
    warnings = [*config.notes(workspace.file), *ineffective.warnings(workspace.topology)]
    warnings += [*obstacles(workspace), *undone.unknown]
    for line in warnings:
        reporter.warn(line, "warning: ")
    if as_json:
        remarks = {
            "warnings": warnings,
            "resets": undone.edits,
            "refusals": (*undone.refusals, *servers.obstacles),
            "servers": servers.lines,
        }
        print(json.dumps({**document(workspace, summary), **remarks}, indent=1))
    elif summary is not None:
        show_changes(workspace, summary, console)
        for line in servers.lines:
            reporter.say(f"  {line}")
        resets.show(undone, reporter)
        for line in (*undone.refusals, *servers.obstacles):
            reporter.warn(line, "up refuses: ")
    return summary is None or summary.ok


def _servers(workspace: Workspace, summary: Summary) -> Plan:
    """What the change does to the cloud's servers."""
    topology = workspace.topology
    change = impact.change(summary.steps)
    if not (change.removed or change.rebuilt):
        return Plan()
    in_turns = impact.allows_turns(topology, change)
    try:
        return Departure.foresee(workspace.as_deployed(), topology, change, in_turns=in_turns).plan
    except HalabError as error:
        return Plan((f"which servers have to move is unknown: {error}",))


def obstacles(workspace: Workspace) -> list[str]:
    """A line for each reason why `up` would refuse this stack now. Other hosts are not asked."""
    try:
        moves.require(workspace)
        backend = hypervisors.expected(workspace)
        return admission.look(workspace, backend).lines if backend.is_local else []
    except (RefusedError, ProviderError) as error:
        return [str(error)]


def _show_model(workspace: Workspace, console: Console) -> None:
    for part in (
        model.topology(workspace.topology),
        model.steps(workspace.plan, History.read(workspace.history).seconds),
    ):
        console.print(part)
        console.print()


def changes(
    workspace: Workspace, reporter: Reporter, target: Sequence[str] = (), replace: Sequence[str] = ()
) -> Summary:
    """Run the program as a preview, and return the operations that it plans.

    The embedded engine does this for every stack, since both engines keep the state in the same place.
    """
    backend = hypervisors.recorded(workspace)
    runner = Embedded(workspace, backend.uri, engines.environment(backend), keep=False)

    def on_event(event: Event) -> None:
        if isinstance(event, Diagnostic) and event.severity in ("warning", "error"):
            reporter.warn(event.text.rstrip(), f"{event.severity}: ")

    return runner.preview(on_event, target, replace)


def show_changes(workspace: Workspace, summary: Summary, console: Console) -> None:
    counts = diff.counts(summary.steps)
    lines = list(diff.changed(summary.steps))
    created = [line for line in lines if line.plain.startswith("+ create")]
    if len(created) == len(lines) > 20:
        console.print(f"up would create everything: {text.counted(len(created), 'resource')}")
    else:
        for line in lines:
            console.print(line)
    for difference in _own_differences(workspace, summary):
        console.print(
            Text(f"{difference.subject} on {', '.join(difference.nodes)}:"),
            *map(diff.coloured, difference.lines),
            sep="\n",
        )
    for failure in summary.failures:
        head = label(failure.urn) if failure.urn else "the program"
        console.print(Text.assemble((f"failed: {head}", "bold red"), f": {failure.error.strip()}"))
    totals = ", ".join(f"{counts.get(op, 0)} to {op}" for op in ("create", "update", "replace", "delete"))
    console.print(f"{totals}, {counts.get('same', 0)} unchanged")
    _show_upgrade(workspace, console)
    change = impact.change(summary.steps)
    if touched := impact.words(workspace.topology, change):
        console.print("this affects:")
        console.print("\n".join(f"  {line}" for line in touched))
    if problems := _losses(workspace, change):
        alternative = impact.one_by_one(workspace.topology, change)
        if not alternative and change.removed:
            alternative = "fewer nodes at a time"
        way = f"{alternative} instead, or --at-once" if alternative else "--at-once accepts the loss"
        console.print(Text.assemble(("up refuses to do that at once: ", "yellow"), way))
        console.print("\n".join(f"  {line}" for line in problems))


def _own_differences(workspace: Workspace, summary: Summary) -> list[own_diff.Difference]:
    deployed = note.noted(workspace.description) or Contents()
    wanted = workspace.topology.stack.contents or Contents()
    return own_diff.differences(workspace.plan, summary.steps, (*deployed.bundles, *wanted.bundles))


def _show_upgrade(workspace: Workspace, console: Console) -> None:
    pending = upgrades.pending(workspace.topology, workspace.resources())
    if not pending:
        return
    previous, build = workspace.topology.stack.history[-2:]
    console.print(f"the upgrade from {previous.name} to {build.name} has these phases left:")
    steps = by_phase(workspace.plan)
    for phase in pending:
        console.print(f"  {phase:<12}{text.counted(len(steps[phase]), 'step'):>8}  {PHASES[phase]}")


def _losses(workspace: Workspace, change: impact.Change) -> list[str]:
    return impact.losses(workspace.as_deployed().topology, workspace.topology, change)


def document(workspace: Workspace, summary: Summary | None) -> dict[str, Any]:
    """The output of `preview --json`."""
    topology = workspace.topology
    plan = workspace.plan
    document: dict[str, Any] = {
        "stack": workspace.stack,
        "variant": str(topology.stack.variant),
        "memory_mib": topology.memory,
        "vms": [
            {
                "node": node.name,
                "domain": node.domain,
                "host": topology.placement.get(node.name),
                "address": str(node.ip),
                "memory_mib": node.memory,
                "vcpus": node.vcpus,
                "disk_gib": node.disk,
                "image": node.image,
                "cluster": node.cluster,
                "membership": str(node.membership),
                "services": [str(service) for service in node.services],
            }
            for node in topology.nodes
        ],
        "vips": {vip.name: str(vip.ip) for vip in topology.vips},
        "waves": [[step.name for step in wave] for wave in plan.waves()],
        "critical_path": [step.name for step in plan.critical_path(History.read(workspace.history).seconds)],
    }
    if summary is not None:
        document["changes"] = dict(diff.counts(summary.steps))
        document["steps"] = [
            {
                "op": op,
                "resource": key(urn),
                "urn": urn,
                "diff": {path: {"kind": str(c.kind), "old": c.old, "new": c.new} for path, c in changed.items()},
            }
            for op, urn, changed in summary.steps
            if op != "same"
        ]
        change = impact.change(summary.steps)
        document["own_changes"] = [asdict(difference) for difference in _own_differences(workspace, summary)]
        document["upgrade"] = upgrades.pending(topology, workspace.resources())
        document["touches"] = impact.words(topology, change)
        document["too_many_at_once"] = _losses(workspace, change)
        document["failures"] = [{"urn": failure.urn, "error": failure.error} for failure in summary.failures]
    return document
