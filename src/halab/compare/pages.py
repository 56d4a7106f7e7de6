"""The comparison's tables and notes, for the terminal and as Markdown."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from rich.console import Group, RenderableType
from rich.text import Text

from halab.compare.comparison import EMULATED, Cell, Comparison
from halab.fault.result import label
from halab.screen.model import table
from halab.screen.text import counted, duration

_MARKDOWN = """# The architectures compared

Each cell has the longest outage of a [probe](faults.md), or the time until the cloud was healthy, in the worst run; of
several runs the median comes first. The goal is in brackets, and ✗ marks a miss. Most of these seconds are
[timers](failover.md).
`./halab compare --write` writes this page.

{faults}

The build time covers the steps alone, not [a whole `up`](measured.md#the-default-cloud).

{costs}

{notes}
"""


def words(cell: Cell, usual_runs: int = 1) -> str:
    """For example `12 s (≤ 30)`, `20 s / 48 s ✗ (≤ 30), 3 runs` or `not run`. The usual number of runs is not shown."""
    if not cell.runs:
        return cell.note
    seconds = "did not recover" if cell.seconds is None else duration(cell.seconds)
    if cell.missed and cell.goal is not None and seconds == duration(cell.goal):
        seconds = f"over {seconds}"
    if cell.runs > 1 and cell.median is not None:
        seconds = f"{duration(cell.median)} / {seconds}"
    goal = f" (≤ {cell.goal:.0f})" if cell.goal is not None else ""
    runs = counted(cell.runs, "run")
    return f"{seconds}{' ✗' if cell.missed else ''}{goal}" + (f", {runs}" if cell.runs != usual_runs else "")


def screen(comparison: Comparison) -> RenderableType:
    parts: list[RenderableType] = []
    for caption, (head, *rows) in (*_by_origin(comparison), ("", list(_costs(comparison)))):
        parts += [*([Text(caption)] if caption else []), shown := table(*head), ""]
        for row in rows:
            shown.add_row(*(Text(cell, style="red" if "✗" in cell else "") for cell in row))
    return Group(*parts, *map(Text, _notes(comparison)))


def markdown(comparison: Comparison) -> str:
    notes = "\n".join(f"- {note}" for note in _notes(comparison))
    faults = "\n\n".join(f"{caption}\n\n{_table(*rows)}".lstrip() for caption, rows in _by_origin(comparison))
    return _MARKDOWN.format(faults=faults, costs=_table(*_costs(comparison)), notes=notes)


def _table(head: Sequence[str], *rows: Sequence[str]) -> str:
    lines = ("|".join(cell.replace("|", "\\|") for cell in row) for row in (head, ["---"] * len(head), *rows))
    return "\n".join(f"|{line}|" for line in lines)


def _by_origin(comparison: Comparison) -> Iterator[tuple[str, list[Sequence[str]]]]:
    """A caption and a table for each machine, kind of node and commit. A single table needs no caption."""
    origins = sorted({series.origin for series in comparison.series})
    for origin in origins:
        yield f"{origin}:" if len(origins) > 1 else "", list(_faults(comparison, origin))


def _faults(comparison: Comparison, origin: str) -> Iterator[Sequence[str]]:
    """The heading, and the rows of the faults that have run there on any stack. A fault's first row counts its runs."""
    yield "fault", "measure", *comparison.stacks
    previous, usual = "", _usual_runs(comparison)
    for row in comparison.rows:
        origins = [runs.origin if (runs := faults.get(row.fault)) else "" for faults in comparison.faults.values()]
        if origin in origins:
            columns = zip(row.cells, origins, strict=True)
            first = row.fault != previous
            cells = (
                words(cell, usual if first else cell.runs) if its in ("", origin) else "another table"
                for cell, its in columns
            )
            yield row.fault if first else "", label(row.measure), *cells
            previous = row.fault


def _usual_runs(comparison: Comparison) -> int:
    """The number of runs if it is the same for every fault and stack, otherwise 1."""
    counts = {runs.count for runs in comparison.series}
    return counts.pop() if len(counts) == 1 else 1


def _costs(comparison: Comparison) -> Iterator[Sequence[str]]:
    costs = comparison.costs
    yield "up", *comparison.stacks
    yield "nodes", *(str(cost.vms) for cost in costs)
    yield "memory", *(f"{cost.memory / 1024:.1f} GiB" for cost in costs)
    yield "steps", *(str(cost.steps) for cost in costs)
    yield "build time", *("not run" if cost.seconds is None else duration(cost.seconds) for cost in costs)
    yield "critical path", *("" if cost.critical is None else duration(cost.critical) for cost in costs)
    yield "efficiency", *("" if cost.efficiency is None else f"{cost.efficiency:.2f}" for cost in costs)


def _notes(comparison: Comparison) -> Iterator[str]:
    yield from _sources(comparison)
    if not (series := comparison.series):
        yield "No fault has run yet: use ./halab fault run NAME, or ./halab compare --run."
        return
    confirmed, lost = sum(runs.confirmed or 0 for runs in series), sum(runs.lost for runs in series)
    yield f"{counted(sum(runs.count for runs in series), 'run')}: {confirmed} writes confirmed, {lost} lost."
    if (usual := _usual_runs(comparison)) > 1:
        yield f"Each fault ran {usual} times on each stack that has a figure."
    timeouts = sorted({timeout for runs in series for timeout in runs.limits})
    yield f"Probes time out after {' or '.join(f'{timeout:.0f}' for timeout in timeouts)} s."
    if any(machine.endswith(EMULATED) for runs in series for machine in runs.machines):
        yield "Emulated VMs are ten to twenty times slower than the real machines that the goals are meant for."
    for stack, faults in comparison.faults.items():
        for fault, runs in faults.items():
            yield from (f"{fault} failed on {stack} at {began}: {problem}" for began, problem in runs.problems.items())


def _sources(comparison: Comparison) -> Iterator[str]:
    """One line for each combination of dates, machines and commits, so that mixed figures are visible."""
    sources: dict[str, dict[str, list[str]]] = {}
    for stack, cost in zip(comparison.stacks, comparison.costs, strict=True):
        measured = {"up": f"{cost.built}, {cost.machine or 'unknown machine'}"} if cost.built else {}
        for fault, runs in comparison.faults[stack].items():
            days = " to ".join(sorted({min(runs.runs), max(runs.runs)}))
            measured[fault] = f"{days}, {runs.origin}, timers {runs.profile}"
        for name, source in measured.items():
            sources.setdefault(source, {}).setdefault(name, []).append(stack)
    for source, names in sorted(sources.items()):
        everywhere = list(comparison.stacks)
        parts = (name if stacks == everywhere else f"{name} ({', '.join(stacks)})" for name, stacks in names.items())
        yield f"{', '.join(parts)}: {source}"
