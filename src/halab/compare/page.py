"""docs/comparison.md: which architecture to choose, what fails, and one table with one figure in each cell. Pure."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from halab.compare import headline, scoreboard
from halab.compare.comparison import EMULATED, Comparison, fault_of
from halab.compare.figures import OUTAGE, Series
from halab.compare.scoreboard import Line, Score, Survival
from halab.fault.catalog import FAULTS
from halab.screen.text import counted, duration, listed

_PAGE = """# The architectures compared

{choice}

## What fails

{failures}

## The scoreboard

A figure is the [lost service](guides/faults.md#what-is-measured) of the worst probe in the worst run, so less is
better. **Runs on a {starved} host are left out, unless they fail.** On a small
host those are the slowest runs, so yours may be slower. For a lost node,
[Measured](reference/measured.md#a-lost-node) has the range of all runs.

{table}

{legend}

`./halab compare` shows every probe with its median and its goal, and
[`--write`](guides/results.md#compare-the-architectures) writes this page.
[Failover](reference/failover.md) explains the seconds.
"""
_WORDS = {
    Survival.FAILED: "**fails**",
    Survival.NEEDED_RECOVER: "**needs `recover`**",
    Survival.NOT_MEASURED: "not measured",
    Survival.DOES_NOT_APPLY: "does not apply",
}
_RECOVER = "[`./halab recover`](reference/architectures.md#after-a-full-stop)"
_STARVED = "[starved](guides/results.md#a-starved-host)"
_SUPERSCRIPTS = str.maketrans("0123456789", "⁰¹²³⁴⁵⁶⁷⁸⁹")
_WIDTH = 120
_LONGEST_QUOTE = 120


def markdown(comparison: Comparison) -> str:
    lines = scoreboard.lines(comparison)
    sources = [source for source, _ in Counter(map(_source, comparison.series)).most_common()]
    return _PAGE.format(
        choice=_wrapped(" ".join(_choice(comparison, lines))),
        failures=_bullets(_failures(lines)) or "No run has failed, and none needed `./halab recover`.",
        starved=_STARVED,
        table=_table(["fault", "what happens", *comparison.stacks], [*_rows(lines, sources), *_costs(comparison)]),
        legend=_bullets(_legend(comparison, lines, sources)),
    )


def _choice(comparison: Comparison, lines: Sequence[Line]) -> Iterator[str]:
    if not (survivors := scoreboard.survivors(comparison, lines)):
        yield "**No architecture has survived all its runs without an operator.**"
        return
    best, *others = survivors
    nodes = {stack: counted(cost.vms, "node") for stack, cost in zip(comparison.stacks, comparison.costs, strict=True)}
    runs = counted(sum(series.count for series in comparison.faults[best].values()), "run")
    yield f"**Choose `{best}`.**"
    yield f"With {nodes[best]}, it passed every check in {runs} and never needed `./halab recover`."
    if others:
        yield f"The same is true of {listed(f'`{stack}` with {nodes[stack]}' for stack in others)}."
    yield "[The five architectures](reference/architectures.md) says what each one is for."


def _failures(lines: Sequence[Line]) -> Iterator[str]:
    for line in lines:
        for stack, score in line.scores.items():
            if (series := score.series) is None:
                continue
            subject, runs = f"`{line.name}` on `{stack}`", counted(series.count, "run")
            if series.problems:
                last_problem = series.problems[max(series.problems)].removeprefix("fail: ")
                yield f"{subject} failed in {len(series.problems)} of {runs}. {_quoted(last_problem)}"
            if series.needed_recover:
                share = f"{series.needed_recover} of {runs}"
                yield f"{subject}: in {share}, clients failed until an operator ran {_RECOVER}."


def _quoted(problem: str) -> str:
    """A long problem has a piece of a log, of which only the beginning helps a reader."""
    if len(problem) <= _LONGEST_QUOTE:
        return f"The last one said: {_code(problem)}"
    beginning = textwrap.shorten(problem, _LONGEST_QUOTE, placeholder=" …")
    return f"The last one said: {_code(beginning)}; [the figures](comparison.json) have the rest."


def _rows(lines: Sequence[Line], sources: Sequence[str]) -> Iterator[list[str]]:
    for line in lines:
        yield [f"`{line.name}`", _what_happens(line.name), *(_cell(score, sources) for score in line.scores.values())]


def _what_happens(name: str) -> str:
    fault = fault_of(name)
    if name != fault:
        return f"`{fault}` with the timers of `{name.removeprefix(fault).strip(' ()')}`"
    if fault == headline.FAULT:
        return "each node of the control plane in turn loses power and stays off"
    return next((entry.does for entry in FAULTS if entry.name == fault), "")


def _cell(score: Score, sources: Sequence[str]) -> str:
    if score.series is None:
        return _WORDS[score.outcome]
    figure = _WORDS.get(score.outcome) or duration(score.series.worst_probe)
    return figure + _mark(sources.index(_source(score.series)))


def _costs(comparison: Comparison) -> Iterator[list[str]]:
    costs = comparison.costs
    unknown = _WORDS[Survival.NOT_MEASURED]
    build_times = (unknown if cost.seconds is None else duration(cost.seconds) for cost in costs)
    yield ["nodes", "", *(str(cost.vms) for cost in costs)]
    yield ["memory", "", *(cost.memory_in_words for cost in costs)]
    yield ["build time", "the steps alone, not [a whole `up`](reference/measured.md#the-default-cloud)", *build_times]


def _legend(comparison: Comparison, lines: Sequence[Line], sources: Sequence[str]) -> Iterator[str]:
    for number, source in enumerate(sources):
        yield f"{_mark(number)} {source}" if number else f"Measured on {source}"
    if len(sources) > 1:
        yield "Figures with different marks cannot be compared with each other."
    if any(EMULATED in source for source in sources):
        yield "Emulated VMs are ten to twenty times slower than real machines."
    if builders := sorted({cost.machine for cost in comparison.costs if cost.machine}):
        yield f"The build times are from {' and from '.join(builders)}."
    yield from _numbers_of_runs(lines, comparison.usual_runs)
    yield "A cell without a run that counts is not measured."
    totals = comparison.totals
    runs = counted(totals.runs, "run")
    yield f"In {runs}, the database confirmed {totals.confirmed:,} writes and lost {totals.lost:,}."


def _numbers_of_runs(lines: Sequence[Line], usual: int) -> Iterator[str]:
    counts = {
        (line.name, stack): score.series.count for line in lines for stack, score in line.scores.items() if score.series
    }
    if not counts:
        return
    exceptions = [f"`{name}` on `{stack}` ({count})" for (name, stack), count in counts.items() if count != usual]
    yield f"A cell stands for {counted(usual, 'run')}{', except ' + listed(exceptions) if exceptions else ''}."


def _source(series: Series) -> str:
    if series.measure == OUTAGE:
        return f"{series.origin}. These figures are the longest outage, which omits stalls and partial outages."
    return f"{series.origin}."


def _mark(number: int) -> str:
    """The source of most figures has the number 0, and no mark."""
    return str(number).translate(_SUPERSCRIPTS) if number else ""


def _table(head: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    escaped = ([cell.replace("|", "\\|") for cell in row] for row in (head, ["---"] * len(head), *rows))
    return "\n".join(f"| {' | '.join(row)} |" for row in escaped)


def _code(message: str) -> str:
    """A checker's message may hold anything, and must not become Markdown."""
    return "`" + " ".join(message.replace("`", "'").split()) + "`"


def _bullets(sentences: Iterable[str]) -> str:
    return "\n".join(f"- {sentence}" for sentence in sentences)


def _wrapped(paragraph: str) -> str:
    return textwrap.fill(paragraph, _WIDTH, break_long_words=False, break_on_hyphens=False)
