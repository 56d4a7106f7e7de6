"""The manual's chart: the worst probe's figure after the loss of any one node, by architecture and timer profile."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from xml.sax.saxutils import escape

from halab.compare.comparison import Comparison
from halab.compare.figures import MEASURE_WORDS, Series
from halab.components.model.topology import Topology
from halab.components.variant.timers import Profile
from halab.fault.catalog import find
from halab.screen.text import counted, duration

FAULT = "node-lost"
_COLOURS: Mapping[str, str] = {Profile.FAST: "#2563eb", Profile.UPSTREAM: "#94a3b8", Profile.PATIENT: "#d97706"}
_WIDTH, _LEFT, _LONGEST, _TOP, _BAR, _GAP = 760, 130, 380, 66, 20, 10


def chart(comparison: Comparison, topologies: Mapping[str, Topology]) -> str | None:
    """The SVG, or None unless every stack has survived the loss of each node with one machine, commit and profile.

    Runs under further profiles get a bar if they meet the other conditions.
    """
    complete = {stack: list(_complete(faults, topologies[stack])) for stack, faults in comparison.faults.items()}
    first, *others = ([(series.origin, series.profile) for series in found] for found in complete.values())
    if not (shared := [setup for setup in first if all(setup in setups for setups in others)]):
        return None
    origin, _ = shared[0]
    bars = {stack: [series for series in found if series.origin == origin] for stack, found in complete.items()}
    scale = _LONGEST / max(1.0, *(series.worst_probe for found in bars.values() for series in found))
    measure = MEASURE_WORDS[next(iter(bars.values()))[0].measure]
    rows, top = [], _TOP
    for stack, found in bars.items():
        rows.append(_text(16, top + 14, 14, stack))
        for series in found:
            width, colour = max(1, round(series.worst_probe * scale)), _COLOURS.get(series.profile, "#0f172a")
            words = f"{duration(series.worst_probe)} ({series.profile}, {counted(series.count, 'run')})"
            rows.append(f'<rect x="{_LEFT}" y="{top}" width="{width}" height="18" rx="3" fill="{colour}"/>')
            rows.append(_text(_LEFT + width + 8, top + 14, 14, words))
            top += _BAR
        top += _GAP
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_WIDTH} {top + 26}" font-family="sans-serif">',
        f'<rect width="{_WIDTH}" height="{top + 26}" rx="8" fill="#fff" stroke="#cbd5e1"/>',
        _text(16, 28, 17, "A node loses power: how long do clients notice?"),
        _text(16, 48, 12, f"Each control-plane node is lost in turn. A bar is the {measure} of the worst probe."),
        _text(16, top + 14, 12, origin),
    ]
    return "\n".join([*parts, *rows, "</svg>\n"])


def _complete(faults: Mapping[str, Series], topology: Topology) -> Iterator[Series]:
    """The series in which every node was a victim and every run passed; the stack's own profile comes first."""
    nodes = set(find(FAULT).victims(topology))
    for name in (FAULT, *(f"{FAULT} ({profile})" for profile in _COLOURS)):
        if (series := faults.get(name)) and nodes <= set(series.victims) and not series.problems:
            yield series


def _text(x: int, y: int, size: int, words: str) -> str:
    return f'<text x="{x}" y="{y}" font-size="{size}" fill="#0f172a">{escape(words)}</text>'
