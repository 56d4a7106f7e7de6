"""Two stacks side by side, as one HTML file."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from halab import debug
from halab.compare import pair_display
from halab.compare.figures import HEALTHY
from halab.compare.pair import Outages, Pair, Sample
from halab.errors import HalabError
from halab.fault import store
from halab.fault.explain.phases import Phase, totals
from halab.fault.report import charts, page
from halab.fault.report.command import masked
from halab.fault.result import SPAN, Result, label

_COLOURS = ("#2563eb", "#ea580c")


@dataclass(frozen=True, slots=True)
class Example:
    """A stack's run whose worst probe is the median of its runs."""

    run: Result
    timeline: charts.Figure


@dataclass(frozen=True, slots=True)
class Section:
    outages: Outages
    every_run: charts.Figure
    phase_bars: charts.Figure | None
    examples: Sequence[Example]


def pair_page(pair: Pair, samples: Sequence[Sample], mask: Callable[[str], str]) -> str:
    """`samples` are the runs behind `pair.outages`, in the same order."""
    sections = [
        Section(
            outages,
            _every_run(pair.stacks, outages),
            _phase_bars(pair.stacks, sample),
            [example for runs in sample.runs if (example := _example(runs, mask))],
        )
        for outages, sample in zip(pair.outages, samples, strict=True)
    ]
    return page.render(
        Path(__file__).with_suffix(".html"),
        title=f"{pair.stacks[1]} against {pair.stacks[0]}",
        pair=pair,
        sections=sections,
        words=pair_display,
        label=label,
        mask=mask,
    )


def _every_run(stacks: Sequence[str], outages: Outages) -> charts.Figure:
    lost = [row for row in outages.measures if row.measure != HEALTHY and not row.measure.endswith(SPAN)]
    boxes = []
    for side, (stack, colour) in enumerate(zip(stacks, _COLOURS, strict=True)):
        runs = [(row.measure, seconds) for row in lost if (spread := row.spreads[side]) for seconds in spread.seconds]
        boxes.append(
            {
                "type": "box",
                "name": charts.literal(stack),
                "x": [charts.literal(probe) for probe, _ in runs],
                "y": [seconds for _, seconds in runs],
                "boxpoints": "all",
                "pointpos": 0,
                "hoveron": "points",
                "marker": {"color": colour},
                "line": {"width": 1},
            }
        )
    axis = {"title": {"text": "seconds of lost service"}, "rangemode": "tozero"}
    return {"data": boxes, "layout": charts.layout(320, boxmode="group", yaxis=axis)}


def _phase_bars(stacks: Sequence[str], sample: Sample) -> charts.Figure | None:
    probes = dict.fromkeys(probe for runs in sample.runs for run in runs for probe in run.phases)
    bars = {
        f"{probe} on {stack}": _mean_phases(runs, probe)
        for probe in probes
        for stack, runs in zip(stacks, sample.runs, strict=True)
    }
    return charts.phase_bars(bars) if any(bars.values()) else None


def _mean_phases(runs: Sequence[Result], probe: str) -> list[Phase]:
    phases = [Phase(**stored) for run in runs for stored in run.phases.get(probe, ())]
    return [replace(total, seconds=total.seconds / len(runs)) for total in totals(phases)]


def _example(runs: Sequence[Result], mask: Callable[[str], str]) -> Example | None:
    """None without runs, or if that run's history has been deleted."""
    if not runs:
        return None
    worst = [max((run.measured(probe) or 0.0 for probe in run.probes), default=0.0) for run in runs]
    run = runs[worst.index(statistics.median_high(worst))]
    try:
        return Example(run, charts.timeline(masked(store.load(run.history), mask)))
    except HalabError:
        debug.handled()
        return None
