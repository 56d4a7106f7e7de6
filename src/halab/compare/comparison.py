"""The architectures beside one another: what the same faults did to each, and what each costs to bring up. Pure."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, TypeVar

from halab.compare.figures import MEASURES, Cost, Figures, Series
from halab.components.topology import Topology
from halab.fault.faults import FAULTS
from halab.fault.result import Result

#: Seconds by which a stage must be longer or shorter on the critical path to be named as a reason.
_NOTABLE = 5.0
#: How the line of a machine without KVM ends.
EMULATED = "guests emulated (TCG)"
_T = TypeVar("_T")


@dataclass(frozen=True, slots=True)
class Cell:
    """`seconds`: the worst of `runs` that were carried out, None without any, or where the cloud did not come back.

    `goal` is None where nobody set one; `note`: why there is nothing to measure, or what went wrong.
    """

    seconds: float | None
    runs: int
    goal: float | None
    note: str = ""

    @property
    def missed(self) -> bool:
        return self.runs > 0 and self.goal is not None and (self.seconds is None or self.seconds > self.goal)


@dataclass(frozen=True, slots=True)
class Row:
    """A fault as one measure saw it; a cell for each stack."""

    fault: str
    measure: str
    cells: tuple[Cell, ...]


@dataclass(frozen=True)
class Comparison:
    """`faults`: the runs it is made of, by stack and fault."""

    stacks: tuple[str, ...]
    rows: tuple[Row, ...]
    costs: tuple[Cost, ...]
    faults: Mapping[str, Mapping[str, Series]]

    @property
    def series(self) -> tuple[Series, ...]:
        return tuple(series for mine in self.faults.values() for series in mine.values())

    @property
    def left_out(self) -> tuple[str, ...]:
        """The faults that no stack has gone through."""
        run = {row.fault for row in self.rows if any(cell.runs for cell in row.cells)}
        return tuple(dict.fromkeys(row.fault for row in self.rows if row.fault not in run))


def compare(
    topologies: Mapping[str, Topology],
    results: Sequence[Result],
    steps: Mapping[str, int],
    times: Mapping[str, Mapping[str, Any]],
    kept: Figures,
) -> Comparison:
    """`steps`: how many each stack has; `times`: the last whole up's, as RunTimes.as_json gives them, with `began`,
    `host` and `accelerator` as results have them where these are known. Both by stack.

    `kept`: what was measured elsewhere; it stands where this machine has nothing, or only older figures.
    """
    faults = {name: _faults(name, results, kept.faults.get(name, {})) for name in topologies}
    ups = {name: _cost(topology, steps[name], times.get(name)) for name, topology in topologies.items()}
    return Comparison(
        stacks=tuple(topologies),
        rows=tuple(_rows(topologies, faults)),
        costs=tuple(max(cost, kept.ups.get(name, cost), key=lambda one: one.built) for name, cost in ups.items()),
        faults=faults,
    )


def to_keep(comparison: Comparison, kept: Figures) -> Figures:
    """The comparison's figures, and those that were kept of stacks which it is not about."""
    ups = {stack: cost for stack, cost in zip(comparison.stacks, comparison.costs, strict=True) if cost.built}
    faults = {stack: mine for stack, mine in comparison.faults.items() if mine}
    return Figures({**kept.ups, **ups}, {**kept.faults, **faults})


def _faults(stack: str, results: Iterable[Result], kept: Mapping[str, Series]) -> dict[str, Series]:
    """By fault: the runs of this machine, or those that were kept where they are newer."""
    runs: dict[str, list[Result]] = {}
    for result in results:
        if result.stack == stack and not result.limitation:
            runs.setdefault(result.fault, []).append(result)
    mine = {fault: _series(found) for fault, found in runs.items()}
    known = {fault.name: [one[fault.name] for one in (mine, kept) if fault.name in one] for fault in FAULTS}
    return {fault: max(found, key=lambda series: max(series.runs)) for fault, found in known.items() if found}


def _series(runs: Sequence[Result]) -> Series:
    """`runs`: one at least, oldest first."""
    return Series(
        seconds={
            measure: _worst([run.measured(measure) for run in runs])
            for measure in MEASURES
            if measure == "well" or any(measure in run.probes for run in runs)
        },
        runs=dict(Counter(run.began[:10] for run in runs)),
        machines=_each(machine(run.host, run.accelerator) for run in runs),
        halab=_each(run.versions.get("halab", "") for run in runs),
        clouds=_each(run.key for run in runs),
        limits=_each(run.probe_limit for run in runs),
        confirmed=sum(run.acknowledged for run in runs),
        lost=sum(run.lost for run in runs),
        problems={run.began: run.problem for run in runs if not run.ok},
    )


def _worst(measured: Sequence[float | None]) -> float | None:
    """None, which is no end at all, is worse than any number."""
    known = [seconds for seconds in measured if seconds is not None]
    return max(known) if len(known) == len(measured) else None


def _each(values: Iterable[_T]) -> tuple[_T, ...]:
    return tuple(dict.fromkeys(values))


def _rows(topologies: Mapping[str, Topology], faults: Mapping[str, Mapping[str, Series]]) -> Iterable[Row]:
    for fault in FAULTS:
        if all(fault.lacking(topology) for topology in topologies.values()):
            continue
        goals = [fault.goals(topology) for topology in topologies.values()]
        for measure in MEASURES:
            if measure != "well" and not any(measure in goal for goal in goals):
                continue
            cells = (
                _cell(measure, faults[name].get(fault.name), goal.get(measure), fault.lacking(topology))
                for (name, topology), goal in zip(topologies.items(), goals, strict=True)
            )
            yield Row(fault.name, measure, tuple(cells))


def _cell(measure: str, series: Series | None, goal: float | None, lacking: str) -> Cell:
    if lacking:
        return Cell(None, 0, None, lacking)
    if series is None or measure not in series.seconds:
        return Cell(None, 0, goal, "not run")
    return Cell(series.seconds[measure], series.count, goal, next(iter(series.problems.values()), ""))


def _cost(topology: Topology, steps: int, times: Mapping[str, Any] | None) -> Cost:
    cost = Cost(vms=len(topology.nodes), memory=topology.memory, steps=steps)
    if not times or len(times["steps"]) < steps:
        return cost  # never brought up, or an up that only did a part
    chain: dict[str, float] = {}
    for step in times["critical_path"]:
        stage = re.split(r"[.@ ]", step["step"])[0]
        chain[stage] = chain.get(stage, 0.0) + step["seconds"]
    return replace(
        cost,
        seconds=times["makespan"],
        critical=times["critical"],
        efficiency=times["efficiency"],
        cpu=(times["cpu"] or {}).get("vms"),
        built=times.get("began", "")[:10],
        machine=machine(times["host"], times["accelerator"]) if "host" in times else "",
        chain={stage: round(seconds, 2) for stage, seconds in chain.items()},
    )


def baseline(comparison: Comparison) -> tuple[str, Cost]:
    """The stack that the others are held against: `collapsed`, else the first; and its cost."""
    index = comparison.stacks.index("collapsed") if "collapsed" in comparison.stacks else 0
    return comparison.stacks[index], comparison.costs[index]


def reasons(comparison: Comparison) -> tuple[str, ...]:
    """Why each stack's up takes longer or shorter than the baseline's."""
    name, base = baseline(comparison)
    return tuple(cost.beside.get(f"{name} {base.built}") or reason(cost, base) for cost in comparison.costs)


def reason(cost: Cost, base: Cost) -> str:
    """Why an up takes longer or shorter than that of another stack: what it has more or less of."""
    if cost.seconds is None or base.seconds is None or cost is base:
        return ""
    found = [
        f"{now - before:+d} {what}"
        for what, now, before in (
            ("VMs", cost.vms, base.vms),
            ("steps", cost.steps, base.steps),
            ("MiB", cost.memory, base.memory),
        )
        if now != before
    ]
    if cost.critical is not None and base.critical is not None:
        stages = {*cost.chain, *base.chain} if cost.chain and base.chain else ()
        longer = {stage: cost.chain.get(stage, 0.0) - base.chain.get(stage, 0.0) for stage in stages}
        named = sorted((one for one in longer.items() if abs(one[1]) >= _NOTABLE), key=lambda one: -abs(one[1]))[:3]
        where = f" ({', '.join(f'{stage} {seconds:+.0f} s' for stage, seconds in named)})" if named else ""
        found.append(f"{cost.critical - base.critical:+.0f} s critical path{where}")
    if cost.cpu is not None and base.cpu is not None:
        found.append(f"{cost.cpu - base.cpu:+.0f} CPU s in guests")
    if cost.machine != base.machine and cost.machine and base.machine:
        found.append("on another machine")
    return f"{cost.seconds - base.seconds:+.0f} s: " + ", ".join(found)


def machine(host: Mapping[str, Any], accelerator: str) -> str:
    """A machine in one line, from what a result or an up notes of it."""
    return f"{host['cpu']}, {host['cores']} cores, {host['memory_gib']} GiB, Linux {host['kernel']}, " + (
        {"qemu": EMULATED, "lxc": "containers"}.get(accelerator, "KVM")
    )


def sources(comparison: Comparison) -> tuple[str, ...]:
    """The days and machines that figures are from, a line each: whole stacks, or what of them."""
    found: dict[str, list[str]] = {}
    for stack, cost in zip(comparison.stacks, comparison.costs, strict=True):
        mine: dict[str, list[str]] = {}
        if cost.built:
            mine[f"{cost.built}, {cost.machine or 'machine not noted'}"] = ["up"]
        for fault, series in comparison.faults[stack].items():
            mine.setdefault(f"{dates([series])}, {' and '.join(series.machines)}", []).append(fault)
        for source, what in mine.items():
            found.setdefault(source, []).append(stack if len(mine) == 1 else f"{stack} ({', '.join(what)})")
    return tuple(f"{source}: {', '.join(stacks)}" for source, stacks in sorted(found.items()))


def dates(found: Iterable[Series]) -> str:
    """The first and the last day of the runs."""
    days = sorted({day for series in found for day in series.runs})
    return "" if not days else days[0] if len(days) == 1 else f"{days[0]} to {days[-1]}"


def mixed(comparison: Comparison) -> tuple[str, ...]:
    """What of a stack does not belong together, a line each: several days, states of halab, clouds, machines."""
    found: list[str] = []
    for stack, cost in zip(comparison.stacks, comparison.costs, strict=True):
        mine = comparison.faults[stack].values()
        days = sum((Counter(series.runs) for series in mine), Counter[str]())
        parts = []
        if len({*days, *([cost.built] if cost.built else [])}) > 1:
            runs = ", ".join(f"{count} of {day}" for day, count in sorted(days.items()))
            built = f"; built {cost.built}" if cost.built else ""
            parts.append(f"runs {runs}{built}")
        for what, values in (
            ("states of halab", {one for series in mine for one in series.halab}),
            ("different clouds", {one for series in mine for one in series.clouds}),
            ("machines", {one for series in mine for one in series.machines} | {cost.machine} - {""}),
        ):
            if len(values) > 1:
                parts.append(f"{len(values)} {what}")
        if parts:
            found.append(f"mixed for {stack}: {', '.join(parts)}")
    return tuple(found)
