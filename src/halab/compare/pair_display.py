"""Two stacks side by side, for the terminal; the report uses the same words."""

from __future__ import annotations

import json
from collections.abc import Iterator

from rich.console import Group, RenderableType
from rich.text import Text

from halab.compare.pair import LEVEL, PRECISION, RESOLUTION, RUNS, Measure, Outages, Overall, Pair, Spread, Verdict
from halab.fault.result import SPAN, label
from halab.screen.model import table
from halab.screen.text import counted

_STYLES = {Verdict.SHORTER: "green", Verdict.LONGER: "red", Verdict.RUNS_FAILED: "red"}
_CLEAR = (Verdict.SHORTER, Verdict.LONGER)
#: The terminal shows so many causes, the largest first. The report has all.
_CAUSES = 4


def screen(pair: Pair) -> RenderableType:
    files = table("stack file", *pair.stacks)
    for difference in pair.differences:
        files.add_row(*map(Text, (difference.key, *map(value, difference.values))))
    parts: list[RenderableType] = [files if pair.differences else "The stack files have the same values.", ""]
    for outages in pair.outages:
        parts += [_table(pair, outages), *map(Text, (*outages.notes, *_causes(outages)))]
        parts += [Text(conclusion(pair, outages), style="bold"), ""]
    return Group(*parts, *map(Text, notes(pair)))


def _table(pair: Pair, outages: Outages) -> RenderableType:
    heads = (f"{stack}, {counted(runs, 'run')}" for stack, runs in zip(pair.stacks, outages.runs, strict=True))
    shown = table(heading(outages), *heads, "change", "verdict", right=("change",))
    for row in outages.measures:
        if row.verdict in _CLEAR or not row.measure.endswith(SPAN):
            styled = Text(verdict(pair, row), style=_STYLES.get(row.verdict, ""))
            shown.add_row(label(row.measure), *map(spread, row.spreads), change(row.change), styled)
    for digests in outages.changes:
        shown.add_row(Text(digests.key), *(f"digest {digest!s:.8}" if digest else "stock" for digest in digests.values))
    return shown


def _causes(outages: Outages) -> Iterator[str]:
    """Not those of a probe without a clear difference, whose seconds move between phases by chance."""
    unchanged = {row.measure for row in outages.measures if row.verdict is Verdict.NO_CLEAR_DIFFERENCE}
    causes = [cause for cause in outages.causes if cause.probe not in unchanged]
    for cause in sorted(causes, key=lambda cause: -abs(cause.change))[:_CAUSES]:
        yield f"{cause.probe}: {change(cause.change)} on {cause.governed_by}"


def value(given: object) -> str:
    return "not set" if given is None else json.dumps(given, default=str)


def heading(outages: Outages) -> str:
    return f"{outages.fault} ({outages.role})" if outages.role else outages.fault


def conclusion(pair: Pair, outages: Outages) -> str:
    first, second = pair.stacks
    return {
        Overall.WORSE: f"{second} is worse than {first}.",
        Overall.BETTER: f"{second} is better than {first}.",
        Overall.MIXED: f"{second} is better than {first} in some measures, and worse in others.",
        Overall.NO_CLEAR_DIFFERENCE: "The stacks show no clear difference.",
        Overall.UNDECIDED: "These runs allow no verdict.",
    }[outages.overall]


def verdict(pair: Pair, row: Measure) -> str:
    return f"{row.verdict} on {pair.stacks[1]}" if row.verdict in _CLEAR else row.verdict.replace("_", " ")


def change(seconds: float | None) -> str:
    return "" if seconds is None else f"{seconds:+z.1f} s"


def spread(runs: Spread | None) -> str:
    if runs is None:
        return "not run"
    if runs.worst is None:
        return f"{runs.seconds.count(None)} did not recover"
    return f"{runs.median:.1f} s" + (f" ({runs.least:.1f} to {runs.worst:.1f})" * (len(runs.seconds) > 1))


def notes(pair: Pair) -> Iterator[str]:
    verdicts = {row.verdict for outages in pair.outages for row in outages.measures}
    if verdicts:
        yield "A cell has the median and the range of the lost service, of its span, or of the time until healthy."
        yield f"A clear difference exceeds {RESOLUTION} s and {PRECISION:.0%}, with p ≤ {LEVEL} in a Mann-Whitney test."
    for stack, left_out, starved in zip(pair.stacks, pair.left_out, pair.starved, strict=True):
        if starved:
            yield f"Left out: {counted(starved, 'run')} of {stack} during which this host was starved."
        if others := left_out - starved:
            why = "another stack file, patch, machine or commit; or an unnamed watch or an inconclusive fault"
            yield f"Left out: {counted(others, 'run')} of {stack} ({why})."
    if not verdicts or Verdict.TOO_FEW_RUNS in verdicts:
        command = f"./halab compare {' '.join(pair.stacks)} --run --runs {RUNS} --fault NAME"
        yield f"A verdict needs {RUNS} runs of each stack: {command}"
