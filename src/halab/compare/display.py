"""The comparison's tables and notes, for the terminal."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from rich.console import Group, RenderableType
from rich.text import Text

from halab.compare.comparison import EMULATED, Cell, Comparison
from halab.compare.figures import LOST, OUTAGE
from halab.fault.result import label
from halab.screen.model import table
from halab.screen.text import counted, duration

_OMITS = "which omits stalls and understates partial outages."
#: Seconds below which a figure has a decimal.
_PRECISE = 10
#: The most faults that the note on the main source lists by name.
_NAMED = 3


def words(cell: Cell, usual_runs: int = 1) -> str:
    """For example `12 s (≤30)`, `20/48 s ✗ (≤30), 3 runs` or `not run`. The usual number of runs is not shown."""
    if not cell.runs:
        return cell.note
    seconds = "did not recover"
    if cell.seconds is not None:
        worst = _number(cell.seconds)
        worst = f">{worst}" if cell.missed and float(worst) == cell.goal else worst
        seconds = f"{_number(cell.median)}/{worst} s" if cell.runs > 1 and cell.median is not None else f"{worst} s"
    goal = f" (≤{cell.goal:.0f})" if cell.goal is not None else ""
    runs = counted(cell.runs, "run")
    return f"{seconds}{' ✗' if cell.missed else ''}{goal}" + (f", {runs}" if cell.runs != usual_runs else "")


def _number(seconds: float) -> str:
    return f"{seconds:.1f}" if seconds < _PRECISE else f"{seconds:.0f}"


def screen(comparison: Comparison) -> RenderableType:
    parts: list[RenderableType] = []
    for caption, (head, *rows) in (*_by_origin(comparison), ("", list(_costs(comparison)))):
        parts += [*([Text(caption)] if caption else []), shown := table(*head), ""]
        for row in rows:
            shown.add_row(*(Text(cell, style="red" if "✗" in cell else "") for cell in row))
    return Group(*parts, *map(Text, (*_measures(comparison), *_notes(comparison))))


def _by_origin(comparison: Comparison) -> Iterator[tuple[str, list[Sequence[str]]]]:
    """A caption and a table for each machine, kind of node and commit. A single table needs no caption."""
    origins = sorted({series.origin for series in comparison.series})
    for origin in origins:
        yield f"{origin}:" if len(origins) > 1 else "", list(_faults(comparison, origin))


def _faults(comparison: Comparison, origin: str) -> Iterator[Sequence[str]]:
    """The heading, and the rows of the faults that have run there on any stack. A fault's first row counts its runs."""
    yield "fault", "measure", *comparison.stacks
    usual = comparison.usual_runs
    for fault, group in groupby(comparison.rows, lambda row: row.fault):
        rows = list(group)
        origins = [runs.origin if (runs := faults.get(fault)) else "" for faults in comparison.faults.values()]
        if origin not in origins:
            continue
        for number, row in enumerate(rows):
            cells = (
                words(cell, cell.runs if number else usual) if its_origin in ("", origin) else "another table"
                for cell, its_origin in zip(row.cells, origins, strict=True)
            )
            yield "" if number else fault, label(row.measure), *cells


def _costs(comparison: Comparison) -> Iterator[Sequence[str]]:
    costs = comparison.costs
    yield "up", *comparison.stacks
    yield "nodes", *(str(cost.vms) for cost in costs)
    yield "memory", *(cost.memory_in_words for cost in costs)
    yield "steps", *(str(cost.steps) for cost in costs)
    yield "build time", *("not run" if cost.seconds is None else duration(cost.seconds) for cost in costs)
    yield "critical path", *("" if cost.critical is None else duration(cost.critical) for cost in costs)
    yield "efficiency", *("" if cost.efficiency is None else f"{cost.efficiency:.2f}" for cost in costs)


def _measures(comparison: Comparison) -> Iterator[str]:
    """Which measure the probes' figures are. One commit has one measure."""
    older = sorted({commit for runs in comparison.series if runs.measure == OUTAGE for commit in runs.halab})
    if any(runs.measure == LOST for runs in comparison.series):
        yield "A probe's figure is its lost service."
        if older:
            yield f"With commit {' or '.join(older)} it is the longest outage, {_OMITS}"
    elif older:
        yield f"A probe's figure here is its longest outage, {_OMITS}"


def _notes(comparison: Comparison) -> Iterator[str]:
    yield from _sources(comparison)
    if not (series := comparison.series):
        yield "No fault has run yet: use ./halab fault run NAME, or ./halab compare --run."
        return
    totals = comparison.totals
    yield f"{counted(totals.runs, 'run')}: {totals.confirmed} writes confirmed, {totals.lost} lost."
    if (usual := comparison.usual_runs) > 1:
        yield f"A figure is from {usual} runs unless its cell states another number."
    timeouts = sorted({timeout for runs in series for timeout in runs.limits})
    yield f"Probes time out after {' or '.join(f'{timeout:.0f}' for timeout in timeouts)} s."
    if any(machine.endswith(EMULATED) for runs in series for machine in runs.machines):
        yield "Emulated VMs are ten to twenty times slower than the real machines that the goals are meant for."
    for stack, faults in comparison.faults.items():
        for fault, runs in faults.items():
            if runs.problems:
                share = f"{len(runs.problems)} of {counted(runs.count, 'run')}"
                yield f"{fault} failed on {stack} in {share}, last with: {runs.problems[max(runs.problems)]}"


def _sources(comparison: Comparison) -> Iterator[str]:
    """One line for each combination of dates and timers, with the machine and commit unless captions have them."""
    sources: dict[str, dict[str, list[str]]] = {}
    dates: dict[str, set[str]] = {}
    for runs in comparison.series:
        dates.setdefault(runs.origin, set()).update(runs.runs)
    for stack, cost in zip(comparison.stacks, comparison.costs, strict=True):
        measured = {"up": f"{cost.built}, {cost.machine or 'unknown machine'}"} if cost.built else {}
        for fault, runs in comparison.faults[stack].items():
            days = " to ".join(sorted({min(dates[runs.origin]), max(dates[runs.origin])}))
            origin = f", {runs.origin}" if len(dates) == 1 else ""
            measured[fault] = f"{days}{origin}, timers {runs.profile}"
        for name, source in measured.items():
            sources.setdefault(source, {}).setdefault(name, []).append(stack)
    largest = max(sources.values(), key=len, default={})
    for source, names in sorted(sources.items(), key=lambda item: (item[1] is largest, item[0])):
        by_stacks: dict[str, list[str]] = {}
        for name, stacks in names.items():
            by_stacks.setdefault("" if tuple(stacks) == comparison.stacks else f" ({', '.join(stacks)})", []).append(
                name
            )
        groups = "; ".join(", ".join(faults) + stacks for stacks, faults in by_stacks.items())
        yield f"{'all other faults' if names is largest and len(names) > _NAMED else groups}: {source}"
