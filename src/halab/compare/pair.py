"""Two stacks side by side: how their files differ, and whether their outages do. Pure."""

from __future__ import annotations

import math
import statistics
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum, auto

from halab.compare import ranks
from halab.compare.causes import Cause, causes
from halab.compare.comparison import comparable, counts, machine, series_name
from halab.compare.figures import HEALTHY
from halab.fault.result import SPAN, Result
from halab.fault.watch import UNNAMED

#: Stricter than the usual 0.05, because each fault has about twenty measures. RUNS of each stack can reach it.
LEVEL, RUNS = 0.01, 5
#: How exactly a figure is measured: the seconds between two requests of most probes, or this share of it.
RESOLUTION, PRECISION = 0.5, 0.2


class Verdict(StrEnum):
    """About the second stack."""

    SHORTER = auto()
    LONGER = auto()
    NO_CLEAR_DIFFERENCE = auto()
    TOO_FEW_RUNS = auto()
    NOT_COMPARABLE = auto()
    RUNS_FAILED = auto()


class Overall(StrEnum):
    """About the second stack, from the verdicts of all measures."""

    WORSE = auto()
    BETTER = auto()
    MIXED = auto()
    NO_CLEAR_DIFFERENCE = auto()
    UNDECIDED = auto()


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
class Sample:
    """Each stack's runs of one fault with victims of one role. A rank test needs one population on each side."""

    fault: str
    role: str
    runs: tuple[Sequence[Result], Sequence[Result]]


@dataclass(frozen=True, slots=True)
class Outages:
    """One fault, with victims of one `role`. `changes`: the digests of the user's changes that differed between the
    two clouds. `causes`: the settings on which a probe's lost service has moved."""

    fault: str
    runs: tuple[int, int]
    measures: tuple[Measure, ...]
    changes: tuple[Difference, ...]
    notes: tuple[str, ...]
    role: str = ""
    overall: Overall = Overall.UNDECIDED
    causes: tuple[Cause, ...] = ()


@dataclass(frozen=True, slots=True)
class Pair:
    """`left_out`: how many stored runs of each stack do not count. `starved`: how many of those were starved."""

    stacks: tuple[str, str]
    differences: tuple[Difference, ...]
    outages: tuple[Outages, ...]
    left_out: tuple[int, int]
    starved: tuple[int, int] = (0, 0)


def compare(first: Side, second: Side, faults: Sequence[str] = ()) -> Pair:
    """An empty `faults` means all that have run."""
    first_left_out = _left_out(first, faults)
    second_left_out = _left_out(second, faults)
    return Pair(
        stacks=(first.stack, second.stack),
        differences=_differences(first.values, second.values),
        outages=tuple(map(_outages, samples(first, second, faults))),
        left_out=(len(first_left_out), len(second_left_out)),
        starved=(_count_starved(first_left_out), _count_starved(second_left_out)),
    )


def samples(first: Side, second: Side, faults: Sequence[str] = ()) -> Iterator[Sample]:
    """The runs to show, in the order of a pair's `outages`."""
    before, after = _series(first, faults), _series(second, faults)
    for fault in sorted({*before, *after}):
        sides = before.get(fault, []), after.get(fault, [])
        first_roles, second_roles = ({run.role for run in runs} for runs in sides)
        if first_roles and second_roles and not first_roles & second_roles:
            yield Sample(fault, "", sides)  # Its notes then say that the victims differ.
            continue
        for role in sorted(first_roles | second_roles):
            first_runs, second_runs = ([run for run in runs if run.role == role] for runs in sides)
            yield Sample(fault, role, (first_runs, second_runs))


def _differences(first: Mapping[str, object], second: Mapping[str, object]) -> tuple[Difference, ...]:
    pairs = {key: (first.get(key), second.get(key)) for key in sorted({*first, *second})}
    # Python takes 1 and true for equal, but a service may not.
    return tuple(Difference(key, pair) for key, pair in pairs.items() if repr(pair[0]) != repr(pair[1]))


def _chosen(side: Side, faults: Sequence[str]) -> list[Result]:
    return [run for run in side.results if not faults or run.fault in faults]


def _series(side: Side, faults: Sequence[str]) -> dict[str, list[Result]]:
    """The runs to show, by their series. Watches without a name may have run any command, and are never shown."""
    series: dict[str, list[Result]] = {}
    for run in _chosen(side, faults):
        if run.stack_digest == side.digest and not run.limitation and run.fault != UNNAMED:
            series.setdefault(series_name(run, side.profile), []).append(run)
    return {name: comparable(_counting_or_starved(runs)) for name, runs in series.items()}


def _counting_or_starved(runs: Sequence[Result]) -> Sequence[Result]:
    """The runs that count. If all were starved they are shown all the same, without a verdict."""
    return [run for run in runs if counts(run)] or runs


def _left_out(side: Side, faults: Sequence[str]) -> list[Result]:
    shown = [run for runs in _series(side, faults).values() for run in runs]
    return [run for run in _chosen(side, faults) if run not in shown]


def _count_starved(runs: Sequence[Result]) -> int:
    return sum(bool(run.starved) and not counts(run) for run in runs)


def _outages(sample: Sample) -> Outages:
    first, second = sample.runs
    runs = [*first, *second]
    obstacles = list(_obstacles(first, second)) if first and second else []
    obstacles += [*_starvation(first), *_starvation(second)]
    failures = [f"the run of {run.began} on {run.stack} failed: {run.problem}" for run in runs if not run.ok]
    barred = Verdict.RUNS_FAILED if failures else Verdict.NOT_COMPARABLE if obstacles else None
    probes = list(dict.fromkeys(probe for run in runs for probe in run.probes))
    names = [*probes, *(probe + SPAN for probe in probes), HEALTHY]
    measures = tuple(_measure(name, _seconds(first, name), _seconds(second, name), barred) for name in names)
    changes = _differences(first[0].changes, second[0].changes) if first and second else ()
    return Outages(
        fault=sample.fault,
        runs=(len(first), len(second)),
        measures=measures,
        changes=changes,
        notes=(*obstacles, *failures),
        role=sample.role,
        overall=_overall(measures),
        causes=() if barred else tuple(causes(first, second, RESOLUTION)),
    )


def _overall(measures: Sequence[Measure]) -> Overall:
    verdicts = {measure.verdict for measure in measures}
    if Verdict.LONGER in verdicts:
        return Overall.MIXED if Verdict.SHORTER in verdicts else Overall.WORSE
    if Verdict.SHORTER in verdicts:
        return Overall.BETTER
    return Overall.NO_CLEAR_DIFFERENCE if Verdict.NO_CLEAR_DIFFERENCE in verdicts else Overall.UNDECIDED


def _obstacles(first: Sequence[Result], second: Sequence[Result]) -> Iterator[str]:
    """What else than the stack files could explain a difference."""
    for difference in _differences(_conditions(first), _conditions(second)):
        if None not in difference.values:
            yield f"the runs differ in {difference.key}: {' against '.join(map(str, difference.values))}"


def _starvation(runs: Sequence[Result]) -> list[str]:
    """A note if the host was starved in all of a stack's runs."""
    if not runs or any(map(counts, runs)):
        return []
    return [f"the host was starved in every run of {runs[0].stack}, so its seconds may be too long"]


def _conditions(runs: Sequence[Result]) -> dict[str, str]:
    return {
        **{name: version for name, version in runs[0].versions.items() if name.startswith("image ")},
        "halab's commit": runs[0].versions.get("halab") or "unknown",
        "their machine": machine(runs[0].host, runs[0].accelerator),
        "their victims": ", ".join(sorted({run.role for run in runs})),
    }


def _seconds(runs: Sequence[Result], measure: str) -> list[float]:
    measured = (run.measured(measure) for run in runs if measure == HEALTHY or measure.removesuffix(SPAN) in run.probes)
    return [math.inf if seconds is None else seconds for seconds in measured]


def _measure(name: str, first: Sequence[float], second: Sequence[float], barred: Verdict | None) -> Measure:
    spreads = _spread(first), _spread(second)
    change = _finite(statistics.median(second) - statistics.median(first)) if first and second else None
    if barred or change is None or ranks.least_p_value(len(first), len(second)) > LEVEL:
        return Measure(name, spreads, change, None, barred or Verdict.TOO_FEW_RUNS)
    p = ranks.p_value(first, second)
    if _exceeds(second, first):
        return Measure(name, spreads, change, p, Verdict.LONGER)
    if _exceeds(first, second):
        return Measure(name, spreads, change, p, Verdict.SHORTER)
    return Measure(name, spreads, change, p, Verdict.NO_CLEAR_DIFFERENCE)


def _exceeds(longer: Sequence[float], shorter: Sequence[float]) -> bool:
    """Whether the runs still rank higher after the error of the measurement is taken off them.

    The stacks run in turn, so a host whose speed drifts separates the runs of equal stacks by a little.
    """
    error = max(RESOLUTION, PRECISION * statistics.median(shorter))
    reduced = [seconds - error for seconds in longer]
    return statistics.median(reduced) > statistics.median(shorter) and ranks.p_value(reduced, shorter) <= LEVEL


def _spread(seconds: Sequence[float]) -> Spread | None:
    if not seconds:
        return None
    return Spread(tuple(map(_finite, seconds)), *map(_finite, (min(seconds), statistics.median(seconds), max(seconds))))


def _finite(seconds: float) -> float | None:
    return round(seconds, 3) if math.isfinite(seconds) else None
