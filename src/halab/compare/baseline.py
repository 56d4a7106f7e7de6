"""Regressions against earlier figures. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from halab.compare.comparison import CHANGED
from halab.compare.figures import Figures, Series
from halab.fault.result import label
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
    for measure, allowed in before.seconds.items():
        if allowed is None or measure not in now.seconds:
            continue
        if (median := now.median.get(measure)) is None:
            yield "the cloud did not recover"
        elif median > allowed + max(_FRACTION * allowed, _SECONDS):
            yield f"{label(measure)}: a median of {duration(median)}; the baseline's worst was {duration(allowed)}"
