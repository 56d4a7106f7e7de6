"""Fills the templates. Every text is escaped, and the page may load nothing."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from jinja2 import Environment, FileSystemLoader, StrictUndefined
from plotly.offline import get_plotlyjs  # type: ignore[import-untyped]

from halab.fault import display, result
from halab.fault.explain.patterns import ERROR, TOPICS
from halab.fault.explain.phases import Phase, phases, totals
from halab.fault.history import History, Kind
from halab.fault.measure.outage import summary
from halab.fault.report import charts
from halab.fault.result import Result

_TEMPLATES = Path(__file__).parent
#: Seconds within which lines of one kind on one node are shown as one.
_REPEAT = 1.0


@dataclass(frozen=True, slots=True)
class Line:
    """A row of the events' table. `repeats`: how many more lines of its kind followed at once."""

    at: float
    node: str
    topic: str
    text: str
    repeats: int = 0


def render(template: Path, **values: Any) -> str:
    """`template` extends base.html."""
    loader = FileSystemLoader([template.parent, _TEMPLATES])
    environment = Environment(loader=loader, autoescape=True, undefined=StrictUndefined, trim_blocks=True)
    environment.filters["seconds"] = lambda seconds: "" if seconds is None else f"{seconds:.1f} s"
    return environment.get_template(template.name).render(plotly=get_plotlyjs(), **values)


def run_page(history: History, run: Result | None = None) -> str:
    """`run` is the result that belongs to the history; a scenario from Python has none."""
    tracks = [track for track in history.tracks.values() if track.probe]
    explained = {track.name: totals(phases(history, track.name)) for track in tracks}
    harmed = {probe: its_phases for probe, its_phases in explained.items() if _shown(its_phases)}
    began = datetime.fromtimestamp(history.origin, UTC).strftime("%Y-%m-%d %H:%M UTC") if history.origin else ""
    return render(
        _TEMPLATES / "run.html",
        title=f"{run.fault} on {run.stack}" if run else "A scenario",
        faults=[event.text for event in history.of(Kind.INJECT)],
        began=began,
        run=run,
        verdict=display.last_line(run).plain if run else "",
        facts=display.facts(run) if run else display.conditions(**_conditions(history)),
        probes={track.name: summary(track.operations, history.injected, track.usual) for track in tracks},
        phases={probe: _shown(its_phases) for probe, its_phases in harmed.items()},
        phase_bars=charts.phase_bars(harmed),
        timeline=charts.timeline(history),
        unread=history.logs.unread if history.logs else None,
        events=_lines(history, errors=False),
        errors=_lines(history, errors=True),
    )


def _conditions(history: History) -> dict[str, Any]:
    return {key: value for key, value in result.explanation(history).items() if key != "phases"}


def _shown(explained: Sequence[Phase]) -> list[Phase]:
    return [phase for phase in explained if round(phase.seconds, 1)]


def _lines(history: History, *, errors: bool) -> list[Line]:
    """The nodes' unknown errors, or else their other events together with halab's own."""
    zero = history.injected
    own = () if errors else history.events
    lines = [Line(event.at - zero, event.node, "halab", event.text) for event in own]
    latest: dict[tuple[str, str, str], int] = {}
    for event in history.logs.events if history.logs else ():
        if (event.kind == ERROR) != errors:
            continue
        key = event.node, event.kind, event.subject
        if key in latest and event.at - zero - (first := lines[latest[key]]).at <= _REPEAT:
            lines[latest[key]] = replace(first, repeats=first.repeats + 1)
        else:
            latest[key] = len(lines)
            lines.append(Line(event.at - zero, event.node, TOPICS.get(event.kind, ""), event.text))
    return sorted(lines, key=lambda line: line.at)
