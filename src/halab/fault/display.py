"""Faults as tables: the catalog, and the result of a run."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import groupby

from rich.console import Group, RenderableType
from rich.text import Text

from halab.components.topology import Topology
from halab.fault.catalog import FAULTS, Entry
from halab.fault.history import Event, Kind
from halab.fault.result import Result, label
from halab.screen.model import table
from halab.screen.text import duration
from halab.stack.nodes import WORDS


def listing(topology: Topology, domain_type: str) -> RenderableType:
    """Every fault, what it does, what is expected, and its goals for this topology."""
    found = table("fault", "does", "expects", "goals")
    for fault in FAULTS:
        lacking = fault.why_not(topology, domain_type)
        goals = goal_text(fault, topology)
        if lacking:
            last = Text(f"does not apply: {lacking}", style="yellow")
        elif limitation := fault.limitation(domain_type):
            last = Text.assemble(goals, (f"; inconclusive here: {limitation}", "yellow"))
        else:
            last = Text(goals)
        found.add_row(fault.name, fault.does, fault.expects, last)
    return found


def goal_text(fault: Entry, topology: Topology) -> str:
    """For example `ping, api ≤ 5 s; healthy ≤ 300 s (halab's own)`."""
    goals = fault.goals(topology)
    by_seconds = groupby(goals, goals.__getitem__)
    text = "; ".join(f"{', '.join(map(label, names))} ≤ {seconds:.0f} s" for seconds, names in by_seconds)
    return f"{text} ({fault.goal_source})"


def outcome(result: Result) -> RenderableType:
    """One run: per probe its outage beside the goal, then the recovery and each check."""
    probes = table(
        "probe", "outage", "goal", "failures", "requests", "median before", "during", "worst",
        right=("outage", "goal", "failures", "requests", "median before", "during", "worst"),
    )  # fmt: skip
    for name, one in result.probes.items():
        goal = result.goals.get(name)
        seconds = Text(duration(one["outage"]), style="" if goal is None else "green" if result.met(name) else "red")
        probes.add_row(
            name,
            seconds,
            "" if goal is None else f"≤ {goal:g} s",
            str(one["failures"]),
            str(one["asked"]),
            _milliseconds(one["before"]["median"]),
            _milliseconds(one["during"]["median"]),
            _milliseconds(one["during"]["worst"]),
        )
    lines = [f"nodes: {WORDS[result.accelerator]}"]
    lines += [f"victim: {node}" + _roles(result.held.get(node, ())) for node in result.victims]
    lines += [
        f"{node} was fenced or powered off, and ran again after {duration(seconds)}"
        for node, seconds in result.fenced.items()
    ]
    lines += [f"{node} rebooted by itself and was not fenced" for node in result.rebooted]
    if result.well is not None:
        goal = result.goals.get("well")
        lines.append(f"the cloud was healthy after {duration(result.well)}" + (f" (goal {goal:g} s)" if goal else ""))
    lines.append(f"{result.acknowledged} writes confirmed, {result.lost} lost")
    lines += [f"operator action: {action}" for action in result.hands]
    lines += [f"stuck: {resource}" for resource in result.stuck]
    states = [check.get("verdict") or ("pass" if check["ok"] else "fail") for check in result.checks]
    lines.append("checks: " + ", ".join(f"{states.count(state)} {state}" for state in ("pass", "fail", "unknown")))
    missed = [label(name) for name in result.missed]
    if missed:
        why = ": guests are emulated on this host" if result.accelerator == "qemu" else ""
        lines.append(f"goals not met: {', '.join(missed)}{why}")
    if result.limitation and not result.ok:
        lines.append(f"limitation: {result.limitation}")
    return Group(probes, "", *(Text(line) for line in lines), _verdict(result))


def commentary(show: Callable[[str], None]) -> Callable[[Event], None]:
    """Shows each event of a scenario as a line, with the seconds since its first injection."""
    zero: float | None = None

    def report(event: Event) -> None:
        nonlocal zero
        if event.kind is Kind.BASELINE:
            zero = None
            return
        zero = event.at if zero is None else zero
        show(f"{event.at - zero:7.1f} s  {'operator action: ' * (event.kind is Kind.OPERATOR)}{event.text}")

    return report


def _roles(roles: Sequence[str]) -> str:
    return f" ({', '.join(roles)})" if roles else ""


def _verdict(result: Result) -> Text:
    if not result.ok:
        return Text(
            f"{result.fault}: {result.problem}", style=f"bold {'yellow' if result.verdict == 'unknown' else 'red'}"
        )
    if result.limitation:
        return Text(f"{result.fault}: inconclusive: nothing failed, but {result.limitation}", style="bold yellow")
    return Text(f"{result.fault}: survived", style="bold green")


def _milliseconds(seconds: float | None) -> str:
    return "" if seconds is None else f"{seconds * 1000:.0f} ms"
