"""One score for each fault and stack, and which stack those scores favour. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from halab.compare.comparison import Comparison, fault_of
from halab.compare.figures import Series
from halab.fault.catalog import FAULTS


class Survival(Enum):
    """How a stack came through a fault, in the worst of its runs."""

    SURVIVED = auto()
    NEEDED_RECOVER = auto()
    FAILED = auto()
    NOT_MEASURED = auto()
    DOES_NOT_APPLY = auto()


@dataclass(frozen=True, slots=True)
class Score:
    """One stack's result for one fault. `series` has the runs, and is None if there were none."""

    outcome: Survival
    series: Series | None = None


@dataclass(frozen=True, slots=True)
class Line:
    """`name` is a fault's, and may have a timer profile after it. `scores` are by stack."""

    name: str
    scores: Mapping[str, Score]


def lines(comparison: Comparison) -> list[Line]:
    """The faults that have run on any stack, in the catalog's order. Other timer profiles follow their fault."""
    catalog = [fault.name for fault in FAULTS]

    def place(name: str) -> tuple[int, str]:
        fault = fault_of(name)
        return catalog.index(fault) if fault in catalog else len(catalog), name

    names = sorted({name for measured in comparison.faults.values() for name in measured}, key=place)
    return [Line(name, dict(_scores(comparison, name))) for name in names]


def _scores(comparison: Comparison, name: str) -> Iterator[tuple[str, Score]]:
    for stack in comparison.stacks:
        series = comparison.faults[stack].get(name)
        if series is None:
            applies = comparison.applies(name, stack)
            yield stack, Score(Survival.NOT_MEASURED if applies else Survival.DOES_NOT_APPLY)
        elif series.problems:
            yield stack, Score(Survival.FAILED, series)
        elif series.needed_recover:
            yield stack, Score(Survival.NEEDED_RECOVER, series)
        else:
            yield stack, Score(Survival.SURVIVED, series)


def survivors(comparison: Comparison, scoreboard: Sequence[Line]) -> list[str]:
    """The stacks that survived all their runs without `recover`, the best first.

    The best has the fewest faults left unmeasured, and then the fewest nodes. Seconds do not decide, because those of
    a few runs differ by chance.
    """
    outcomes = {stack: [line.scores[stack].outcome for line in scoreboard] for stack in comparison.stacks}
    nodes = {stack: cost.vms for stack, cost in zip(comparison.stacks, comparison.costs, strict=True)}
    unharmed = [
        stack
        for stack, its_outcomes in outcomes.items()
        if Survival.SURVIVED in its_outcomes and {Survival.FAILED, Survival.NEEDED_RECOVER}.isdisjoint(its_outcomes)
    ]
    return sorted(unharmed, key=lambda stack: (outcomes[stack].count(Survival.NOT_MEASURED), nodes[stack]))
