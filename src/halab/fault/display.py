"""Faults as tables: the catalog, and the result of a run."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from itertools import groupby

from rich.console import Console, Group, RenderableType
from rich.segment import Segment, Segments
from rich.text import Text

from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.fault.catalog import FAULTS
from halab.fault.catalog.entry import Entry
from halab.fault.explain.phases import Phase, totals
from halab.fault.history import Event, Kind
from halab.fault.result import SPAN, Result, label
from halab.screen.model import table
from halab.screen.text import duration

#: Seconds of lost service below which a probe gets no table of phases.
_WORTH_EXPLAINING = 0.5


def listing(topology: Topology, kind: NodeKind, faults: Sequence[Entry] = FAULTS) -> RenderableType:
    """Every fault, what it does, what is expected, and its goals for this topology."""
    found = table("fault", "does", "expects", "goals")
    for fault in faults:
        lacking = fault.why_not(topology, kind)
        goals = goal_text(fault, topology)
        if lacking:
            last = Text(f"does not apply: {lacking}", style="yellow")
        elif limitation := fault.limitation(kind):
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
    return f"{text or 'none'} ({fault.goal_source})"


def outcome(result: Result, files: Sequence[str] = ()) -> RenderableType:
    """One run: what each probe lost and why, the recovery, the checks, the lines of `files`, and last the verdict."""
    explanations = (part for probe in worth_explaining(result) for part in (_phases(result, probe), ""))
    return Group(
        _probes(result),
        "",
        *explanations,
        *map(Text, facts(result)),
        *map(_unbroken, (*map(Text, files), last_line(result))),
    )


def _unbroken(line: Text) -> Segments:
    """A path is copied, and a script reads the last line, so neither is wrapped."""
    return Segments([*line.render(Console()), Segment.line()])


def _probes(result: Result) -> RenderableType:
    figures = ("lost", "goal", "span", "outage", "failures", "stalls", "requests", "median", "worst")
    probes = table("probe", *figures, right=figures)
    for name, probe in result.probes.items():
        goal = result.goals.get(name)
        probes.add_row(
            name,
            _judged(result, name),
            "" if goal is None else f"≤ {goal:g} s",
            _judged(result, name + SPAN),
            duration(probe["outage"]),
            *(str(probe.get(count, "")) for count in ("failures", "stalls", "asked")),
            _milliseconds(probe["during"]["median"]),
            _milliseconds(probe["during"]["worst"]),
        )
    return probes


def _judged(result: Result, measure: str) -> Text:
    style = "" if measure not in result.goals else "green" if result.met(measure) else "red"
    return Text(duration(result.measured(measure) or 0.0), style=style)


def worth_explaining(result: Result) -> list[str]:
    """The database, on which most else waits, and the probe that lost most."""
    lost = {probe: result.measured(probe) or 0.0 for probe in result.phases}
    worst = max(lost, key=lost.__getitem__, default="")
    return [probe for probe in dict.fromkeys(("database", worst)) if lost.get(probe, 0.0) >= _WORTH_EXPLAINING]


def _phases(result: Result, probe: str) -> RenderableType:
    heading = f"{probe} lost {duration(result.measured(probe) or 0.0)}"
    rows = table(heading, "seconds", "node", "governed by", right=("seconds",))
    for phase in totals([Phase(**stored) for stored in result.phases[probe]]):
        if round(phase.seconds, 1):
            setting = f"{phase.setting} = {phase.value}" if phase.setting else ""
            name = Text(phase.name, style="" if phase.explained else "yellow")
            rows.add_row(name, f"{phase.seconds:.1f}", phase.node, Text(setting))
    return rows


def facts(result: Result) -> list[str]:
    """What a run showed besides its probes' seconds, a line each."""
    lines = [f"nodes: {NodeKind(result.accelerator).words}"]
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
    lines += conditions(result.retries, result.pressure, result.starved)
    if result.limitation and not result.ok:
        lines.append(f"limitation: {result.limitation}")
    return lines


def conditions(retries: Mapping[str, int], pressure: Mapping[str, float] | None, starved: str) -> list[str]:
    """What may make the probes' figures seem better or worse than the cloud is."""
    lines = []
    if retries:
        counts = ", ".join(f"{count} at {backend}" for backend, count in retries.items())
        lines.append(f"failed attempts that HAProxy repeated: {counts}")
    if pressure:
        saturation = f"saturated for at most {pressure['longest']:.0f} s at a time"
        lines.append(f"this host's CPU pressure: {pressure['mean']:.0%} on average, {saturation}")
    if starved:
        lines.append(f"starved: {starved}; no comparison bases a verdict on this run")
    return lines


def last_line(result: Result) -> Text:
    """The verdict, which never leaves out a missed goal or a starved host."""
    verdict = _verdict(result)
    remarks = ["the host was starved"] if result.starved else []
    if result.missed:
        emulated = NodeKind(result.accelerator).paced("", emulated=" (guests are emulated on this host)")
        remarks.append(f"goals not met: {', '.join(map(label, result.missed))}{emulated}")
    for remark in remarks:
        verdict.append(f"; {remark}", style="bold yellow")
    return verdict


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
