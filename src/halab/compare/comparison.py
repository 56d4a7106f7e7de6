"""Builds the comparison: how each architecture reacts to the same faults, and how long it takes to build. Pure."""

from __future__ import annotations

import re
import statistics
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from halab.compare.figures import HEALTHY, LOST, OUTAGE, Cost, Figures, RoleFigures, Series
from halab.components.model.topology import Topology
from halab.fault.catalog import FAULTS
from halab.fault.catalog.entry import Entry, Goals
from halab.fault.result import LONGEST, SPAN, Result

#: Ends the name of a series whose cloud had the user's own settings, code or files.
CHANGED = " (changed)"
EMULATED = "guests emulated (TCG)"
NOT_RUN = "not run"


@dataclass(frozen=True, slots=True)
class Cell:
    """`seconds` is the worst of all runs, or None if there was no run or the cloud did not recover.

    `note` says why there is no run, or why a run failed.
    """

    seconds: float | None
    runs: int
    goal: float | None
    note: str = ""
    median: float | None = None

    @property
    def missed(self) -> bool:
        return self.runs > 0 and self.goal is not None and (self.seconds is None or self.seconds > self.goal)


@dataclass(frozen=True, slots=True)
class Row:
    """One measure of one fault, with a cell for each stack."""

    fault: str
    measure: str
    cells: tuple[Cell, ...]


@dataclass(frozen=True, slots=True)
class Totals:
    """`confirmed` and `lost` count the database's writes."""

    runs: int
    confirmed: int
    lost: int


@dataclass(frozen=True)
class Comparison:
    stacks: tuple[str, ...]
    rows: tuple[Row, ...]
    costs: tuple[Cost, ...]
    faults: Mapping[str, Mapping[str, Series]]

    @property
    def series(self) -> tuple[Series, ...]:
        return tuple(series for faults in self.faults.values() for series in faults.values())

    @property
    def totals(self) -> Totals:
        return Totals(
            runs=sum(series.count for series in self.series),
            confirmed=sum(series.confirmed or 0 for series in self.series),
            lost=sum(series.lost for series in self.series),
        )

    @property
    def usual_runs(self) -> int:
        """The number of runs that most series have."""
        return statistics.mode([series.count for series in self.series] or [1])

    def applies(self, fault: str, stack: str) -> bool:
        """Whether the stack's topology can have the fault, which may be named as a series is."""
        column = self.stacks.index(stack)
        cells = (row.cells[column] for row in self.rows if row.fault == fault)
        return any(cell.runs or cell.note == NOT_RUN for cell in cells)


def compare(
    topologies: Mapping[str, Topology],
    results: Sequence[Result],
    steps: Mapping[str, int],
    times: Mapping[str, Mapping[str, Any]],
    kept: Figures,
    added: Mapping[str, Sequence[Entry]] | None = None,
) -> Comparison:
    """`steps` and `times` give each stack's number of steps and the times of its last complete `up`.

    The `kept` figures are used where this machine has none, or only older ones. `added` has, by stack, the
    faults of its extensions.
    """
    faults = {name: _faults(topology, results, kept.faults.get(name, {})) for name, topology in topologies.items()}
    ups = {name: _cost(topology, steps[name], times.get(name)) for name, topology in topologies.items()}
    costs = (max(cost, kept.ups.get(name, cost), key=lambda up: up.built) for name, cost in ups.items())
    return Comparison(tuple(topologies), tuple(_rows(topologies, faults, added or {})), tuple(costs), faults)


def to_keep(comparison: Comparison, kept: Figures) -> Figures:
    """The comparison's figures, plus the kept figures of other stacks."""
    ups = {stack: cost for stack, cost in zip(comparison.stacks, comparison.costs, strict=True) if cost.built}
    faults = {stack: series for stack, series in comparison.faults.items() if series}
    return Figures({**kept.ups, **ups}, {**kept.faults, **faults})


def _faults(topology: Topology, results: Iterable[Result], kept: Mapping[str, Series]) -> dict[str, Series]:
    runs: dict[str, list[Result]] = {}
    for result in results:
        if result.stack == topology.stack.name and counts(result):
            name = series_name(result, topology.timing.profile) + CHANGED * bool(result.changes)
            runs.setdefault(name, []).append(result)
    local = {fault: _series(comparable(found)) for fault, found in runs.items()}
    newer = {fault: old for fault, old in kept.items() if fault not in local or max(old.runs) > max(local[fault].runs)}
    return dict(sorted((local | newer).items()))


def counts(run: Result) -> bool:
    """Whether it may enter a comparison. A starved run says nothing of seconds, but its failure must not be hidden."""
    return not run.limitation and not (run.starved and run.ok)


def series_name(run: Result, profile: str) -> str:
    """Runs under another timer profile than the stack's own are a series apart, such as "node-lost (upstream)"."""
    return run.fault if run.profile in ("", profile) else f"{run.fault} ({run.profile})"


def fault_of(series: str) -> str:
    """The fault of a series, whose name may also have a profile."""
    return series.partition(" (")[0]


def comparable(runs: Sequence[Result]) -> list[Result]:
    """The newest run, and those with its machine, kind of node, commit, stack file and changes."""
    origins = [
        (machine(run.host, run.accelerator), run.versions.get("halab"), run.stack_digest, run.changes) for run in runs
    ]
    newest = max(zip(runs, origins, strict=True), key=lambda pair: pair[0].began)[1]
    return [run for run, origin in zip(runs, origins, strict=True) if origin == newest]


def _series(runs: Sequence[Result]) -> Series:
    current = all("lost" in probe for run in runs for probe in run.probes.values())
    measures = {probe: probe if current else probe + LONGEST for probe in _probes(runs)} | {HEALTHY: HEALTHY}
    roles = sorted({run.role for run in runs})
    return Series(
        seconds={name: _summary(runs, measure, max) for name, measure in measures.items()},
        median={name: _summary(runs, measure, statistics.median) for name, measure in measures.items()},
        measure=LOST if current else OUTAGE,
        roles={role: _role_figures([run for run in runs if run.role == role]) for role in roles},
        profile=runs[-1].profile or "patient",
        victims=tuple(sorted({node for run in runs for node in run.victims})),
        runs=dict(Counter(run.began[:10] for run in runs)),
        machines=tuple(sorted({machine(run.host, run.accelerator) for run in runs})),
        halab=tuple(sorted({run.versions.get("halab", "") for run in runs})),
        clouds=tuple(sorted({run.key for run in runs})),
        limits=tuple(sorted({run.probe_limit for run in runs})),
        confirmed=sum(run.acknowledged for run in runs),
        lost=sum(run.lost for run in runs),
        problems={run.began: run.problem for run in runs if not run.ok},
        needed_recover=sum(run.needed_recover for run in runs),
    )


def _probes(runs: Sequence[Result]) -> list[str]:
    return list(dict.fromkeys(probe for run in runs for probe in run.probes))


def _role_figures(runs: Sequence[Result]) -> RoleFigures:
    measures = [*(probe + suffix for probe in _probes(runs) for suffix in ("", SPAN, LONGEST)), HEALTHY]
    return RoleFigures(
        worst={measure: _summary(runs, measure, max) for measure in measures},
        median={measure: _summary(runs, measure, statistics.median) for measure in measures},
    )


def _summary(runs: Sequence[Result], measure: str, of: Callable[[list[float]], float]) -> float | None:
    """None, a cloud that never recovered, is worse than any number. Runs without the probe do not count."""
    probe = measure.removesuffix(SPAN).removesuffix(LONGEST)
    measured = [run.measured(measure) for run in runs if measure == HEALTHY or probe in run.probes]
    return None if None in measured else round(of([seconds or 0.0 for seconds in measured]), 3)


def _rows(
    topologies: Mapping[str, Topology], faults: Mapping[str, Mapping[str, Series]], added: Mapping[str, Sequence[Entry]]
) -> Iterator[Row]:
    """halab's faults in the catalog's order, then the extensions', then those of which only results are known."""
    catalogs = {stack: {entry.name: entry for entry in (*FAULTS, *added.get(stack, ()))} for stack in topologies}
    described = [name for catalog in catalogs.values() for name in catalog]
    measured = [name for series in faults.values() for name in series]
    for name in dict.fromkeys(described + measured):
        series = [faults[stack].get(name) for stack in topologies]
        lacking: list[str] = []
        goals: list[Goals] = []
        for stack, topology in topologies.items():
            entry = catalogs[stack].get(fault_of(name))
            goals.append(entry.goals(topology) if entry else {})
            if entry:
                lacking.append(entry.lacking(topology))
            elif fault_of(name) in described and name not in faults[stack]:
                lacking.append("it lacks the extension with this fault")
            else:
                lacking.append("")
        named = (measure for seconds in (*goals, *(runs.seconds for runs in series if runs)) for measure in seconds)
        measures = [*dict.fromkeys(measure for measure in named if measure != HEALTHY), HEALTHY]
        for measure in () if all(lacking) else measures:
            columns = zip(series, goals, lacking, strict=True)
            yield Row(name, measure, tuple(_cell(measure, runs, goal.get(measure), why) for runs, goal, why in columns))


def _cell(measure: str, series: Series | None, goal: float | None, lacking: str) -> Cell:
    if lacking:
        return Cell(None, 0, None, lacking)
    if series is None or measure not in series.seconds:
        return Cell(None, 0, goal, NOT_RUN)
    problem = next(iter(series.problems.values()), "")
    return Cell(series.seconds[measure], series.count, goal, problem, series.median.get(measure))


def _cost(topology: Topology, steps: int, times: Mapping[str, Any] | None) -> Cost:
    cost = Cost(vms=len(topology.nodes), memory=topology.memory, steps=steps)
    if not times or len(times["steps"]) < steps:
        return cost  # No `up` ran all steps.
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


def machine(host: Mapping[str, Any], accelerator: str) -> str:
    nodes = {"qemu": EMULATED, "lxc": "containers"}.get(accelerator, "KVM")
    return f"{host['cpu']}, {host['cores']} cores, {host['memory_gib']} GiB, Linux {host['kernel']}, {nodes}"
