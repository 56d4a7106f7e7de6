"""The README's chart: how long clients notice that a node is switched off, by architecture."""

from __future__ import annotations

from xml.sax.saxutils import escape

from halab.compare.comparison import HEALTHY, Comparison

FAULT = "vip-owner-off"
_WIDTH, _LEFT, _TOP, _STEP = 760, 130, 66, 30


def chart(comparison: Comparison) -> str | None:
    """The SVG, or None unless every stack survived that fault on the same machine and commit."""
    series = {stack: faults[FAULT] for stack, faults in comparison.faults.items() if FAULT in faults}
    origins = {(machine, commit) for runs in series.values() for machine in runs.machines for commit in runs.halab}
    if len(series) < len(comparison.stacks) or len(origins) != 1 or any(runs.problems for runs in series.values()):
        return None
    ((machine, commit),) = origins
    outages = {
        stack: max(seconds or 0.0 for measure, seconds in runs.seconds.items() if measure != HEALTHY)
        for stack, runs in series.items()
    }
    scale, height = (_WIDTH - _LEFT - 70) / max(*outages.values(), 1.0), _TOP + _STEP * len(outages) + 26
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_WIDTH} {height}" font-family="sans-serif">',
        f'<rect width="{_WIDTH}" height="{height}" rx="8" fill="#fff" stroke="#cbd5e1"/>',
        _text(16, 28, 17, "A node is switched off: how long do clients notice?"),
        _text(16, 48, 12, "The node holds the database's VIP. The bar is the longest outage of any probe."),
        _text(16, height - 12, 12, f"{machine}, commit {commit[:7]}"),
    ]
    for row, (stack, seconds) in enumerate(outages.items()):
        top, width = _TOP + row * _STEP, round(seconds * scale)
        parts += [
            _text(16, top + 14, 14, stack),
            f'<rect x="{_LEFT}" y="{top}" width="{width}" height="18" rx="3" fill="#2563eb"/>',
            _text(_LEFT + width + 8, top + 14, 14, f"{seconds:.0f} s"),
        ]
    return "\n".join([*parts, "</svg>\n"])


def _text(x: int, y: int, size: int, words: str) -> str:
    return f'<text x="{x}" y="{y}" font-size="{size}" fill="#0f172a">{escape(words)}</text>'
