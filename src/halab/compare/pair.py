"""Two stacks side by side: how their files differ, and whether their outages do. Pure."""

from __future__ import annotations

import math
import statistics
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum, auto

from halab.compare import ranks
from halab.compare.comparison import HEALTHY, comparable, machine, series_name
from halab.fault.result import Result
from halab.fault.watch import UNNAMED

#: Stricter than the usual 0.05, because each fault has about ten measures. RUNS of each stack can reach it.
LEVEL, RUNS = 0.01, 5
#: Seconds between two requests of most probes. A smaller difference of the medians does not count.
RESOLUTION = 0.5


class Verdict(StrEnum):
    """About the second stack."""

    SHORTER = auto()
    LONGER = auto()
    NO_CLEAR_DIFFERENCE = auto()
    TOO_FEW_RUNS = auto()
    NOT_COMPARABLE = auto()
    RUNS_FAILED = auto()


@dataclass(frozen=True, slots=True)
class Side:
    """A stack with its timer profile, its file's values and their digest, and all of its stored results."""

    stack: str
    profile: str
    values: Mapping[str, object]
    digest: str
    results: Sequence[Result]


@dataclass(frozen=True, slots=True)
class Difference:
    """A value is None for the stack that does not set the key."""

    key: str
    values: tuple[object, object]


@dataclass(frozen=True, slots=True)
class Spread:
    """`seconds` has each run, oldest first. None stands for a cloud that did not recover."""

    seconds: tuple[float | None, ...]
    least: float | None
    median: float | None
    worst: float | None


@dataclass(frozen=True, slots=True)
class Measure:
    """`change`: the second median minus the first."""

    measure: str
    spreads: tuple[Spread | None, Spread | None]
    change: float | None
    p: float | None
    verdict: Verdict


@dataclass(frozen=True, slots=True)
class Outages:
    """One fault. `changes`: the digests of the user's changes that differed between the two clouds."""

    fault: str
    runs: tuple[int, int]
    measures: tuple[Measure, ...]
    changes: tuple[Difference, ...]
    notes: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Pair:
    """`left_out`: how many stored runs of each stack do not count."""

    stacks: tuple[str, str]
    differences: tuple[Difference, ...]
    outages: tuple[Outages, ...]
    left_out: tuple[int, int]


def compare(first: Side, second: Side, faults: Sequence[str] = ()) -> Pair:
    """An empty `faults` means all that have run."""
    (before, skipped_before), (after, skipped_after) = _series(first, faults), _series(second, faults)
    outages = tuple(_outages(name, before.get(name, []), after.get(name, [])) for name in sorted({*before, *after}))
    differences = _differences(first.values, second.values)
    return Pair((first.stack, second.stack), differences, outages, (skipped_before, skipped_after))


def _differences(first: Mapping[str, object], second: Mapping[str, object]) -> tuple[Difference, ...]:
    pairs = {key: (first.get(key), second.get(key)) for key in sorted({*first, *second})}
    # Python takes 1 and true for equal, but a service may not.
    return tuple(Difference(key, pair) for key, pair in pairs.items() if repr(pair[0]) != repr(pair[1]))


def _series(side: Side, faults: Sequence[str]) -> tuple[dict[str, list[Result]], int]:
    """The runs that count, and the number of the others. Watches without a name may have run any command."""
    chosen = [run for run in side.results if not faults or run.fault in faults]
    series: dict[str, list[Result]] = {}
    for run in chosen:
        if run.stack_digest == side.digest and not run.limitation and run.fault != UNNAMED:
            series.setdefault(series_name(run, side.profile), []).append(run)
    series = {name: comparable(runs) for name, runs in series.items()}
    return series, len(chosen) - sum(map(len, series.values()))


def _outages(fault: str, first: Sequence[Result], second: Sequence[Result]) -> Outages:
    runs = [*first, *second]
    obstacles = list(_obstacles(first, second)) if first and second else []
    failures = [f"the run of {run.began} on {run.stack} failed: {run.problem}" for run in runs if not run.ok]
    barred = Verdict.RUNS_FAILED if failures else Verdict.NOT_COMPARABLE if obstacles else None
    names = dict.fromkeys([*(probe for run in runs for probe in run.probes), HEALTHY])
    measures = tuple(_measure(name, _seconds(first, name), _seconds(second, name), barred) for name in names)
    changes = _differences(first[0].changes, second[0].changes) if first and second else ()
    return Outages(fault, (len(first), len(second)), measures, changes, (*obstacles, *failures))


def _obstacles(first: Sequence[Result], second: Sequence[Result]) -> Iterator[str]:
    """What else than the stack files could explain a difference."""
    for difference in _differences(_conditions(first), _conditions(second)):
        if None not in difference.values:
            yield f"the runs differ in {difference.key}: {' against '.join(map(str, difference.values))}"


def _conditions(runs: Sequence[Result]) -> dict[str, str]:
    roles = Counter(node.rpartition("-")[0] for run in runs for node in run.victims)
    return {
        **{name: version for name, version in runs[0].versions.items() if name.startswith("image ")},
        "halab's commit": runs[0].versions.get("halab") or "unknown",
        "their machine": machine(runs[0].host, runs[0].accelerator),
        "their victims": ", ".join(f"{count / roles.total():.0%} {role}" for role, count in sorted(roles.items())),
    }


def _seconds(runs: Sequence[Result], measure: str) -> list[float]:
    measured = (run.measured(measure) for run in runs if measure == HEALTHY or measure in run.probes)
    return [math.inf if seconds is None else seconds for seconds in measured]


def _measure(name: str, first: Sequence[float], second: Sequence[float], barred: Verdict | None) -> Measure:
    spreads = _spread(first), _spread(second)
    change = _finite(statistics.median(second) - statistics.median(first)) if first and second else None
    if barred or change is None or ranks.least_p_value(len(first), len(second)) > LEVEL:
        return Measure(name, spreads, change, None, barred or Verdict.TOO_FEW_RUNS)
    if (p := ranks.p_value(first, second)) > LEVEL or abs(change) < RESOLUTION:
        return Measure(name, spreads, change, p, Verdict.NO_CLEAR_DIFFERENCE)
    return Measure(name, spreads, change, p, Verdict.SHORTER if change < 0 else Verdict.LONGER)


def _spread(seconds: Sequence[float]) -> Spread | None:
    if not seconds:
        return None
    return Spread(tuple(map(_finite, seconds)), *map(_finite, (min(seconds), statistics.median(seconds), max(seconds))))


def _finite(seconds: float) -> float | None:
    return round(seconds, 3) if math.isfinite(seconds) else None
