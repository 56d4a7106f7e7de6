"""Draws the last `up` as a Gantt chart, in SVG or as text, with a lane for each stage and a bar for each step.

Everywhere, `times` is the document of `RunTimes.as_json`. The same document always gives the same bytes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any
from xml.etree import ElementTree as ET

from rich.console import Group, RenderableType
from rich.text import Text

from halab.components.recipes.steps import BOOT
from halab.screen.model import table
from halab.screen.text import duration

#: Pixels: the left margin, the time axis, and the right margin.
_LEFT = 110.0
_WIDTH = 1180.0
_RIGHT = 30.0
#: Pixels: the height of a row, that of a bar, and the padding of a lane.
_ROW = 15.0
_BAR = 12.0
_LANE = 6.0
#: Pixels of a character of the bars' labels: wide enough for any sans-serif of that size.
_CHARACTER = 5.9
_TEXT_COLUMNS = 50
_COLOURS = {"step": "#93c5fd", "boot": "#c4b5fd", "critical": "#f97316", "failed": "#dc2626"}
_WORDS = {"step": "step", "boot": "node boots", "critical": "critical path", "failed": "failed"}
_PARTS = ("#e2e8f0", "#cbd5e1")


@dataclass(frozen=True, slots=True)
class Bar:
    """A step. `start` counts from the start of the first step. A `boot` step only waits for its node's first login."""

    label: str
    stage: str
    start: float
    seconds: float
    critical: bool
    boot: bool
    ok: bool

    @property
    def kind(self) -> str:
        if not self.ok:
            return "failed"
        if self.critical:
            return "critical"
        return "boot" if self.boot else "step"

    @property
    def short(self) -> str:
        return self.label.removeprefix(f"{self.stage}.")


def bars(times: Mapping[str, Any]) -> tuple[Bar, ...]:
    """A bar for each step, in the order of their starts. Raises KeyError or TypeError if `times` is malformed."""
    critical = {step["step"] for step in times["critical_path"]}
    first = min((step["start"] for step in times["steps"]), default=0.0)
    unsorted = (
        Bar(
            label=step["step"],
            stage=step["stage"],
            start=step["start"] - first,
            seconds=step["seconds"],
            critical=step["step"] in critical,
            boot=step["step"].startswith(BOOT),
            ok=step["ok"],
        )
        for step in times["steps"]
    )
    return tuple(sorted(unsorted, key=lambda bar: (bar.start, bar.label)))


def lanes(all_bars: Iterable[Bar]) -> dict[str, tuple[Bar, ...]]:
    """Group the bars by stage, in the order in which the stages began."""
    groups: dict[str, list[Bar]] = {}
    for bar in all_bars:
        groups.setdefault(bar.stage, []).append(bar)
    return {stage: tuple(group) for stage, group in groups.items()}


def headline(times: Mapping[str, Any]) -> str:
    """One line with the number of steps, their duration, the critical path and the efficiency."""
    facts = [
        f"{len(times['steps'])} steps in {duration(times['makespan'])}",
        f"critical path {duration(times['critical'])}",
    ]
    if times.get("busy") is not None:
        facts.append(f"{times['cores']} cores busy {times['busy']:.2f}")
    facts.append(f"efficiency {times['efficiency']:.2f}")
    return ", ".join(facts)


def around(parts: Mapping[str, float]) -> str:
    """One line with the seconds of each phase of the whole `up`. The steps all belong to its phase "build"."""
    listed = ", ".join(f"{name} {duration(seconds)}" for name, seconds in parts.items())
    return f"whole up {duration(sum(parts.values()))}: {listed}"


def ticks(seconds: float) -> Iterator[float]:
    """The seconds at which the time axis has a mark: from 0, at a round distance, and about twelve at most."""
    steps = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200)
    step = next((candidate for candidate in steps if seconds / candidate <= 12), 14400)
    mark = 0
    while mark <= seconds:
        yield float(mark)
        mark += step


def _pixels(text: str) -> float:
    return len(text) * _CHARACTER + 6


@dataclass(frozen=True, slots=True)
class _Placed:
    """A bar with its row in the lane. `left`, `width` and the start of its `text` are pixels."""

    bar: Bar
    row: int
    left: float
    width: float
    text: float


def _place(lane: Iterable[Bar], scale: float) -> list[_Placed]:
    """Put each bar into the first row in which neither it nor its label overlaps another.

    A label stands inside its bar if it fits, and otherwise to the right. Near the chart's edge it stands to the left.
    """
    row_ends: list[float] = []
    placed = []
    for bar in lane:
        left = bar.start * scale
        width = max(bar.seconds * scale, 1.5)
        label_width = _pixels(bar.short)
        if label_width <= width:
            label_left = left
        elif left + width + label_width > _WIDTH:
            label_left = left - label_width
        else:
            label_left = left + width
        begin = min(left, label_left)
        end = max(left + width, label_left + label_width)
        row = next((number for number, row_end in enumerate(row_ends) if row_end <= begin), len(row_ends))
        if row == len(row_ends):
            row_ends.append(end)
        else:
            row_ends[row] = end
        placed.append(_Placed(bar, row, left, width, label_left + 3))
    return placed


def _add(parent: ET.Element, tag: str, content: str = "", **attributes: object) -> ET.Element:
    values = {
        key.rstrip("_").replace("_", "-"): f"{value:.1f}" if isinstance(value, float) else str(value)
        for key, value in attributes.items()
    }
    element = ET.SubElement(parent, tag, values)
    element.text = content or None
    return element


def svg(times: Mapping[str, Any], title: str) -> str:
    """The chart as an SVG document. It is 1320 pixels wide, and as high as its lanes need."""
    all_bars = bars(times)
    total = max((bar.start + bar.seconds for bar in all_bars), default=0.0)
    scale = _WIDTH / max(total, 0.1)
    placed = {stage: _place(lane, scale) for stage, lane in lanes(all_bars).items()}
    heights = {stage: (1 + max(placed_bar.row for placed_bar in lane)) * _ROW + _LANE for stage, lane in placed.items()}
    top = 96.0 if times.get("parts") else 64.0
    height = top + sum(heights.values()) + 30
    root = ET.Element("svg", {"xmlns": "http://www.w3.org/2000/svg", "font-family": "sans-serif", "font-size": "10"})
    width = _LEFT + _WIDTH + _RIGHT
    root.set("viewBox", f"0 0 {width:.0f} {height:.0f}")
    root.set("width", f"{width:.0f}")
    root.set("height", f"{height:.0f}")
    _add(root, "rect", width="100%", height="100%", fill="white")
    _add(root, "text", title, x=10, y=20, font_size=15, font_weight="bold")
    _add(root, "text", headline(times), x=10, y=36, font_size=11)
    _legend(root, {bar.kind for bar in all_bars})
    if times.get("parts"):
        _parts(root, times["parts"])
    _axis(root, total, scale, top, height - 24)
    y = top
    for index, (stage, lane) in enumerate(placed.items()):
        if index % 2 == 0:
            _add(root, "rect", x=0, y=y, width=width, height=heights[stage], fill="#64748b", fill_opacity="0.07")
        _add(root, "text", stage, x=10, y=y + _BAR + 1, font_size=11, font_weight="bold")
        for placed_bar in lane:
            _bar(root, placed_bar, y + _LANE / 2 + placed_bar.row * _ROW)
        y += heights[stage]
    ET.indent(root)
    return ET.tostring(root, encoding="unicode") + "\n"


def _bar(root: ET.Element, placed: _Placed, y: float) -> None:
    bar = placed.bar
    group = _add(root, "g")
    _add(group, "title", f"{bar.label}: {bar.seconds:.1f} s from {duration(bar.start)} ({_WORDS[bar.kind]})")
    _add(
        group,
        "rect",
        x=_LEFT + placed.left,
        y=y,
        width=placed.width,
        height=_BAR,
        rx=2,
        fill=_COLOURS[bar.kind],
        **_edge(bar),
    )
    _add(group, "text", bar.short, x=_LEFT + placed.text, y=y + _BAR - 3)


def _edge(bar: Bar) -> dict[str, str]:
    """The outline of a bar. A boot on the critical path has the path's fill, so its outline shows that it is a boot."""
    return {"stroke": _COLOURS["boot"], "stroke_width": "2"} if bar.boot and bar.critical else {}


def _legend(root: ET.Element, kinds: set[str]) -> None:
    x = _LEFT + _WIDTH
    for kind in reversed([known for known in _COLOURS if known in kinds]):
        x -= _pixels(_WORDS[kind]) + 22
        _add(root, "rect", x=x, y=12, width=12.0, height=10.0, rx=2, fill=_COLOURS[kind])
        _add(root, "text", _WORDS[kind], x=x + 16, y=21)


def _parts(root: ET.Element, parts: Mapping[str, float]) -> None:
    """Draw the phases of the whole `up` as one strip above the lanes, on a scale of its own."""
    scale = _WIDTH / max(sum(parts.values()), 0.1)
    _add(root, "text", around(parts), x=_LEFT + _WIDTH, y=36, font_size=11, text_anchor="end")
    _add(root, "text", "whole up", x=10, y=60, font_size=11, font_weight="bold")
    x = _LEFT
    for index, (name, seconds) in enumerate(parts.items()):
        words = f"{name} {duration(seconds)}"
        group = _add(root, "g")
        _add(group, "title", words)
        _add(group, "rect", x=x, y=48, width=seconds * scale, height=18.0, fill=_PARTS[index % 2])
        if _pixels(words) <= seconds * scale:
            _add(group, "text", words, x=x + 4, y=61, font_size=11)
        x += seconds * scale


def _axis(root: ET.Element, total: float, scale: float, top: float, bottom: float) -> None:
    for mark in ticks(total):
        x = _LEFT + mark * scale
        _add(root, "line", x1=x, x2=x, y1=top - 6, y2=bottom, stroke="#94a3b8", stroke_width="0.5")
        for y in (top - 9, bottom + 12):
            _add(root, "text", _clock(mark), x=x, y=y, text_anchor="middle", fill="#475569")


def _clock(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02d}"


def screen(times: Mapping[str, Any]) -> RenderableType:
    """The chart as a table for the terminal."""
    all_bars = bars(times)
    total = max((bar.start + bar.seconds for bar in all_bars), default=0.0) or 0.1
    chart = table("step", f"0 to {duration(total)}", "from", "seconds", "", right=("from", "seconds"))
    for stage, lane in lanes(all_bars).items():
        for index, bar in enumerate(lane):
            heading = stage if index == 0 else ""
            marks = {"critical": bar.critical, "boot": bar.boot, "failed": not bar.ok}
            remarks = ", ".join(mark for mark, applies in marks.items() if applies)
            name = f"{heading:<11} {bar.short}"
            chart.add_row(name, _text_bar(bar, total), duration(bar.start), f"{bar.seconds:.1f}", remarks)
    headlines = [headline(times)]
    if times.get("parts"):
        headlines.append(around(times["parts"]))
    return Group(*headlines, "", chart)


def _text_bar(bar: Bar, total: float) -> Text:
    begin = min(round(bar.start / total * _TEXT_COLUMNS), _TEXT_COLUMNS - 1)
    length = max(round((bar.start + bar.seconds) / total * _TEXT_COLUMNS) - begin, 1)
    block = "█" if bar.critical else "▒"
    line = Text((" " * begin + block * length).ljust(_TEXT_COLUMNS))
    line.stylize({"failed": "red", "critical": "yellow"}.get(bar.kind, "cyan"))
    return line
