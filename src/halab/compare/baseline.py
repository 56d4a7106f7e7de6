"""Regressions against earlier figures. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from halab.compare.comparison import CHANGED
from halab.compare.figures import HEALTHY, OUTAGE, Figures, Series
from halab.fault.result import LONGEST, SPAN, label
from halab.screen.text import duration

#: A median may exceed the baseline's worst run by this fraction, or by so many seconds if that is more.
_FRACTION, _SECONDS = 0.2, 1.0


def regressions(faults: Mapping[str, Mapping[str, Series]], baseline: Figures) -> list[str]:
    """A line each. Having no figure in common with the baseline is one too, since nothing was checked."""
    common = [
        (f"{fault} on {stack}", series, baseline.faults[stack][fault.removesuffix(CHANGED)])
        for stack, measured in faults.items()
        for fault, series in measured.items()
        if fault.removesuffix(CHANGED) in baseline.faults.get(stack, {})
    ]
    if not common:
        return ["--baseline: none of its faults has run on these stacks on this host; add --run"]
    return [f"regression: {name}: {line}" for name, now, before in common for line in _worse(now, before)]


def _worse(now: Series, before: Series) -> Iterator[str]:
    if now.problems and not before.problems:
        yield f"a run failed: {next(iter(now.problems.values()))}"
    for role, figures in now.roles.items():
        victims = f" with a victim of role {role}" if len(now.roles) > 1 else ""
        for measure, allowed in _allowed(before, role).items():
            if allowed is None or measure not in figures.median:
                continue
            if (median := figures.median[measure]) is None:
                yield f"the cloud did not recover{victims}"
            elif median > allowed + max(_FRACTION * allowed, _SECONDS):
                name = label(measure.removesuffix(LONGEST))
                yield f"{name}: a median of {duration(median)}{victims}; the baseline's worst was {duration(allowed)}"


def _allowed(before: Series, role: str) -> Mapping[str, float | None]:
    """The baseline's worst figures for victims of that role, or for all where it does not tell them apart.

    An older baseline has only the longest outages, so only those are compared with it. Spans are left to the rank
    test of two stacks: one late stall multiplies a span, which a baseline of few runs would call a regression.
    """
    if before.measure == OUTAGE:
        worst = before.roles[role].worst if role in before.roles else {}
        names = {name: name if name == HEALTHY else name + LONGEST for name in before.seconds}
        return {measure: worst.get(measure, before.seconds[name]) for name, measure in names.items()}
    worst = before.roles[role].worst if role in before.roles else before.seconds
    return {measure: seconds for measure, seconds in worst.items() if not measure.endswith((LONGEST, SPAN))}
