"""Two stacks side by side, for the terminal."""

from __future__ import annotations

import json
from collections.abc import Iterator

from rich.console import Group, RenderableType
from rich.text import Text

from halab.compare.pair import LEVEL, RESOLUTION, RUNS, Outages, Pair, Spread, Verdict
from halab.fault.result import label
from halab.screen.model import table
from halab.screen.text import counted

_STYLES = {Verdict.SHORTER: "green", Verdict.LONGER: "red", Verdict.RUNS_FAILED: "red"}


def screen(pair: Pair) -> RenderableType:
    files = table("stack file", *pair.stacks)
    for difference in pair.differences:
        values = ("not set" if value is None else json.dumps(value, default=str) for value in difference.values)
        files.add_row(*map(Text, (difference.key, *values)))
    parts: list[RenderableType] = [files if pair.differences else "The stack files have the same values.", ""]
    for outages in pair.outages:
        parts += [_table(pair, outages), *map(Text, outages.notes), ""]
    return Group(*parts, *map(Text, _notes(pair)))


def _table(pair: Pair, outages: Outages) -> RenderableType:
    heads = (f"{stack}, {counted(runs, 'run')}" for stack, runs in zip(pair.stacks, outages.runs, strict=True))
    shown = table(outages.fault, *heads, "change", "verdict", right=("change",))
    for row in outages.measures:
        verdict = (
            f"{row.verdict} on {pair.stacks[1]}" if row.verdict in (Verdict.SHORTER, Verdict.LONGER) else row.verdict
        )
        change = "" if row.change is None else f"{row.change:+z.1f} s"
        styled = Text(verdict.replace("_", " "), style=_STYLES.get(row.verdict, ""))
        shown.add_row(label(row.measure), *map(_spread, row.spreads), change, styled)
    for digests in outages.changes:
        shown.add_row(Text(digests.key), *(f"digest {value!s:.8}" if value else "stock" for value in digests.values))
    return shown


def _spread(spread: Spread | None) -> str:
    if spread is None:
        return "not run"
    if spread.worst is None:
        return f"{spread.seconds.count(None)} did not recover"
    return f"{spread.median:.1f} s" + (f" ({spread.least:.1f} to {spread.worst:.1f})" * (len(spread.seconds) > 1))


def _notes(pair: Pair) -> Iterator[str]:
    verdicts = {row.verdict for outages in pair.outages for row in outages.measures}
    if verdicts:
        yield "A cell has the median and the range of the longest outage, or of the time until the cloud was healthy."
        yield f"A clear difference is at least {RESOLUTION} s, with p ≤ {LEVEL} in a Mann-Whitney test."
    for stack, count in zip(pair.stacks, pair.left_out, strict=True):
        if count:
            why = "another stack file, patch, machine or commit; or an unnamed watch or an inconclusive fault"
            yield f"Left out: {counted(count, 'run')} of {stack} ({why})."
    if not verdicts or Verdict.TOO_FEW_RUNS in verdicts:
        command = f"./halab compare {' '.join(pair.stacks)} --run --runs {RUNS} --fault NAME"
        yield f"A verdict needs {RUNS} runs of each stack: {command}"
