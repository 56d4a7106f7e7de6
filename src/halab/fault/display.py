"""Faults as tables: those there are, and what one of them did."""

from __future__ import annotations

from rich.console import Group, RenderableType
from rich.text import Text

from halab.components.topology import Topology
from halab.fault import messages
from halab.fault.faults import FAULTS
from halab.fault.result import Result, label
from halab.screen.model import table
from halab.screen.text import duration
from halab.stack.nodes import WORDS


def listing(topology: Topology, domain_type: str) -> RenderableType:
    """Every fault, what it does, what is to come of it, and its goals for this topology."""
    found = table("fault", "does", "expects", "goals")
    for fault in FAULTS:
        lacking = fault.why_not(topology, domain_type)
        goals = ", ".join(f"{label(name)} ≤ {seconds:.0f} s" for name, seconds in fault.goals(topology).items())
        if lacking:
            last = Text(f"not here: {lacking}", style="yellow")
        elif limitation := fault.limitation(domain_type):
            last = Text.assemble(goals, (f"; inconclusive here: {limitation}", "yellow"))
        else:
            last = Text(goals)
        found.add_row(fault.name, fault.does, fault.expects, last)
    return found


def outcome(result: Result) -> RenderableType:
    """One run: per probe its outage beside the goal, and when the cluster was itself again."""
    probes = table(
        "probe", "outage", "goal", "failures", "asked", "median before", "during", "worst",
        right=("outage", "goal", "failures", "asked", "median before", "during", "worst"),
    )  # fmt: skip
    for name, one in result.probes.items():
        goal = result.goals.get(name)
        seconds = Text(duration(one["outage"]), style="" if goal is None else "green" if result.met(name) else "red")
        probes.add_row(
            name,
            seconds,
            "" if goal is None else f"≤ {goal:.0f} s",
            str(one["failures"]),
            str(one["asked"]),
            _milliseconds(one["before"]["median"]),
            _milliseconds(one["during"]["median"]),
            _milliseconds(one["during"]["worst"]),
        )
    lines = [f"nodes: {WORDS[result.accelerator]}"]
    lines += [f"hit: {', '.join(result.victims)}"] if result.victims else []
    lines += [
        f"{node} was fenced or switched off, and ran again after {duration(seconds)}"
        for node, seconds in result.fenced.items()
    ]
    lines += [f"{node} rebooted by itself and was not fenced" for node in result.rebooted]
    if result.well is not None:
        goal = result.goals.get("well")
        lines.append(f"the cloud was healthy after {duration(result.well)}" + (f" (goal {goal:.0f} s)" if goal else ""))
    lines.append(f"{result.acknowledged} writes confirmed, {result.lost} lost")
    lines += [check["evidence"] for check in result.checks if check["check"] == messages.CHECK]
    lines += [f"by hand: {one}" for one in result.hands]
    missed = [label(name) for name in result.goals if not result.met(name)]
    if missed:
        why = ": guests are emulated on this host" if result.accelerator == "qemu" else ""
        lines.append(f"goals not met: {', '.join(missed)}{why}")
    if result.limitation and not result.ok:
        lines.append(f"limitation: {result.limitation}")
    return Group(probes, "", *(Text(line) for line in lines), _verdict(result))


def _verdict(result: Result) -> Text:
    if not result.ok:
        return Text(f"{result.fault}: {result.problem}", style="bold red")
    if result.limitation:
        return Text(f"{result.fault}: inconclusive: nothing failed, but {result.limitation}", style="bold yellow")
    return Text(f"{result.fault}: survived", style="bold green")


def _milliseconds(seconds: float | None) -> str:
    return "" if seconds is None else f"{seconds * 1000:.0f} ms"
