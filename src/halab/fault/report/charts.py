"""A run's charts, as figures for plotly.js. Pure; times count from the injection.

plotly.js reads some HTML in its labels, so every text of a run passes through `literal`.
"""

from __future__ import annotations

import html
import math
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from itertools import cycle
from typing import Any

from halab.fault.explain.patterns import TOPICS, Topic
from halab.fault.explain.phases import SATURATED, Phase
from halab.fault.history import History, Kind, NodeEvent, Operation, Track
from halab.fault.measure import pressure
from halab.fault.measure.harm import Interval, harm_of, merged, stalled

type Figure = dict[str, Any]

_SERVED, _STALLED, _FAILED, _FAULT, _UNEXPLAINED = "#2563eb", "#d97706", "#dc2626", "#64748b", "#cbd5e1"
_STARVED = "#94a3b8"
_PHASE_COLOURS = (
    *("#2563eb", "#0d9488", "#7c3aed", "#ea580c", "#16a34a", "#db2777", "#0891b2"),
    *("#a16207", "#1e3a8a", "#b91c1c", "#4d7c0f", "#86198f", "#134e4a", "#78350f"),
)
_MARKERS = {
    Topic.SUSPICION: ("#d97706", "triangle-up"),
    Topic.MEMBERSHIP: ("#7c3aed", "circle"),
    Topic.FENCING: ("#dc2626", "x"),
    Topic.ELECTION: ("#0d9488", "star"),
    Topic.BACKEND: ("#2563eb", "square"),
    Topic.VIP: ("#16a34a", "diamond"),
    Topic.DAEMON: ("#64748b", "line-ns-open"),
    Topic.ERROR: ("#0f172a", "line-ew-open"),
}
#: Pixels: a probe's row, a node's lane, the space between rows, and the margins above and below.
_ROW, _LANE, _GAP, _TOP, _BOTTOM = 52, 24, 8, 36, 64
#: With more requests than this, a row is drawn by WebGL.
_MOST_IN_SVG = 5000
#: Seconds of a phase from which its bar has room for a number.
_LABELLED = 0.25
#: Seconds around an outage that a zoom shows.
_AROUND = 2.0


def literal(text: str) -> str:
    """plotly.js also takes %{...} for a placeholder."""
    lines = (html.escape(line, quote=False).replace("%", "&#37;") for line in textwrap.wrap(text, 90))
    return "<br>".join(lines)


def layout(height: int, **more: Any) -> dict[str, Any]:
    """What all charts share."""
    return {
        "height": height,
        "font": {"family": "system-ui, sans-serif", "size": 12, "color": "#0f172a"},
        "margin": {"l": 130, "r": 20, "t": _TOP, "b": _BOTTOM},
        "legend": {"orientation": "h", "x": 0, "y": 1, "yanchor": "bottom", "traceorder": "normal"},
        "hovermode": "closest",
        "hoverlabel": {"align": "left"},
        **more,
    }


def phase_bars(explained: Mapping[str, Sequence[Phase]]) -> Figure:
    """A bar for each label, such as a probe's name, with the seconds of its phases end to end."""
    names = dict.fromkeys(phase.name for phases in explained.values() for phase in phases if phase.explained)
    colours = dict(zip(names, cycle(_PHASE_COLOURS))) | {SATURATED: _STARVED}
    in_legend: set[str] = set()
    bars = []
    for label, phases in explained.items():
        for phase in phases:
            setting = f" ({phase.setting} = {phase.value})" if phase.setting else ""
            bars.append(
                {
                    "type": "bar",
                    "orientation": "h",
                    "name": literal(phase.name),
                    "legendgroup": phase.name,
                    "showlegend": phase.name not in in_legend,
                    "x": [phase.seconds],
                    "y": [literal(label)],
                    "text": [f"{phase.seconds:.1f}" if phase.seconds >= _LABELLED else ""],
                    "textposition": "inside",
                    "insidetextanchor": "middle",
                    "textangle": 0,
                    "marker": {"color": colours.get(phase.name, _UNEXPLAINED), "line": {"color": "white", "width": 1}},
                    "hoverinfo": "text",
                    "hovertext": [literal(f"{phase.name}: {phase.seconds:.2f} s{setting}")],
                }
            )
            in_legend.add(phase.name)
    axes = {
        "xaxis": {"title": {"text": "seconds of lost service"}},
        "yaxis": {"autorange": "reversed", "automargin": True, "ticksuffix": " ", "type": "category"},
    }
    height = 170 + _LANE * len(explained)
    return {
        "data": bars,
        "layout": layout(height, barmode="stack", **axes),
    }


def timeline(history: History) -> Figure:
    """A row of latencies for each probe, the host's CPU pressure, and a lane for each node, on one axis of time."""
    zero = history.injected
    probes = [track for track in history.tracks.values() if track.probe]
    events = history.logs.events if history.logs else ()
    power = history.tracks["power"].ok if "power" in history.tracks else ()
    nodes = sorted({*(event.node for event in events), *(power[0].value if power else ())})
    heights = [*(_ROW for _ in probes), _ROW * 2 // 3, _LANE * max(len(nodes), 1)]
    domains = _domains(heights)
    axis_names = [f"y{number}" for number in range(2, len(heights) + 2)]
    *probe_axes, pressure_axis, node_axis = axis_names

    traces: list[Figure] = []
    shapes = [_band(fault, zero, "paper", _FAULT, 0.12) for fault in _faults(history)]
    axes: dict[str, Figure] = {}
    for track, axis in zip(probes, probe_axes, strict=True):
        traces += _requests(track, zero, axis)
        lost = harm_of(history, track.name).intervals
        shapes += [_band(interval, zero, f"{axis} domain", _FAILED, 0.18) for interval in lost]
        axes[axis] = {"type": "log", "tickvals": [1, 30, 1000], "ticktext": ["1 ms", "30 ms", "1 s"]}
        slowest = max((operation.end - operation.start for operation in track.operations), default=0.0)
        axes[axis]["range"] = [-1.2, math.log10(1000 * max(slowest, 2.0)) + 0.4]
    traces += [_pressure(history, pressure_axis), *_node_events(events, zero, node_axis)]
    axes[pressure_axis] = {"range": [0, 1.05], "tickvals": [1], "tickformat": ".0%"}
    lanes = [literal(node) for node in nodes]
    axes[node_axis] = {"type": "category", "categoryarray": lanes, "range": [len(nodes) - 0.5, -0.5]}
    axes[node_axis] |= {"tickvals": lanes, "tickfont": {"size": 12}, "ticksuffix": " "}
    _show_each_name_once(traces)

    titles = [*(track.name for track in probes), "CPU pressure"]
    labels = [_row_label(title, domain) for title, domain in zip(titles, domains, strict=False)]
    common = {"fixedrange": True, "zeroline": False, "tickfont": {"size": 9}, "gridcolor": "#e2e8f0"}
    rows = {
        f"yaxis{axis[1:]}": common | axes[axis] | {"domain": domain}
        for axis, domain in zip(axis_names, domains, strict=True)
    }
    whole = [-zero, history.ended - zero]
    time_axis = {"title": {"text": "seconds since the fault (shaded)"}, "anchor": node_axis, "range": whole}
    height = sum(heights) + _GAP * len(heights) + _TOP + _BOTTOM
    menus = [_zoom_buttons(history, probes, whole)]
    return {
        "data": traces,
        "layout": layout(height, xaxis=time_axis, shapes=shapes, annotations=labels, updatemenus=menus, **rows),
    }


def _domains(heights: Sequence[int]) -> list[list[float]]:
    """The share of the height that each row has, from the top down."""
    total = sum(heights) + _GAP * len(heights)
    domains, top = [], total - _GAP
    for height in heights:
        domains.append([(top - height) / total, top / total])
        top -= height + _GAP
    return domains


def _row_label(text: str, domain: Sequence[float]) -> Figure:
    place = {"xref": "paper", "x": 0, "xanchor": "left", "xshift": -125, "yref": "paper", "y": sum(domain) / 2}
    return {"text": literal(text), "showarrow": False, "yanchor": "middle", **place}


def _faults(history: History) -> Iterator[Interval]:
    """Faults are undone in reverse order. One that was never undone lasts to the end."""
    active: list[float] = []
    for event in history.of(Kind.INJECT, Kind.UNDO):
        if event.kind is Kind.INJECT:
            active.append(event.at)
        elif active:
            yield Interval(active.pop(), event.at)
    yield from (Interval(start, history.ended) for start in active)


def _band(interval: Interval, zero: float, row: str, colour: str, opacity: float) -> Figure:
    across = {"x0": interval.start - zero, "x1": interval.end - zero, "yref": row, "y0": 0, "y1": 1}
    return {"type": "rect", "fillcolor": colour, "opacity": opacity, "line": {"width": 0}, "layer": "below", **across}


def _requests(track: Track, zero: float, axis: str) -> Iterator[Figure]:
    by_fate: dict[tuple[str, str], list[Operation]] = {}
    first_answer = min((operation.end for operation in track.ok), default=zero)
    for operation in track.operations:
        is_warming_up = operation.start < min(first_answer, zero)
        by_fate.setdefault(_fate(operation, track.usual, is_warming_up=is_warming_up), []).append(operation)
    for (fate, colour), operations in by_fate.items():
        milliseconds = [round(max(1000 * (operation.end - operation.start), 0.1), 1) for operation in operations]
        yield {
            "type": "scatter" if len(operations) <= _MOST_IN_SVG else "scattergl",
            "mode": "markers",
            "name": fate,
            "yaxis": axis,
            "x": [round(operation.start - zero, 3) for operation in operations],
            "y": milliseconds,
            "text": [literal(operation.error) for operation in operations],
            "marker": {"color": colour, "size": 5 if colour in (_FAILED, _STALLED) else 3},
            "hovertemplate": "sent at %{x} s, " + fate + " after %{y} ms<br>%{text}<extra></extra>",
        }


def _fate(operation: Operation, usual: float, *, is_warming_up: bool) -> tuple[str, str]:
    """Its name and colour. Until a probe's first answer, a failure or a stall is the probe's, and not the cloud's."""
    if operation.ok and not stalled(operation, usual):
        return "served", _SERVED
    if is_warming_up:
        return "warm-up", _UNEXPLAINED
    return ("stalled", _STALLED) if operation.ok else ("failed", _FAILED)


def _pressure(history: History, axis: str) -> Figure:
    samples = pressure.samples(history)
    return {
        "type": "scatter",
        "mode": "lines",
        "name": "CPU pressure",
        "showlegend": False,
        "yaxis": axis,
        "x": [round(interval.end - history.injected, 2) for interval, _ in samples],
        "y": [share for _, share in samples],
        "fill": "tozeroy",
        "line": {"color": _FAULT, "width": 1, "shape": "vh"},
    }


def _node_events(events: Sequence[NodeEvent], zero: float, axis: str) -> Iterator[Figure]:
    for topic, (colour, symbol) in _MARKERS.items():
        if chosen := [event for event in events if TOPICS.get(event.kind) is topic]:
            yield {
                "type": "scatter",
                "mode": "markers",
                "name": "VIP" if topic is Topic.VIP else str(topic),
                "visible": "legendonly" if topic is Topic.ERROR else True,
                "yaxis": axis,
                "x": [round(event.at - zero, 3) for event in chosen],
                "y": [literal(event.node) for event in chosen],
                "text": [literal(event.text) for event in chosen],
                "marker": {"color": colour, "symbol": symbol, "size": 9, "opacity": 0.85},
                "hovertemplate": "%{x} s on %{y}<br>%{text}<extra></extra>",
            }


def _show_each_name_once(traces: Sequence[Figure]) -> None:
    shown = set()
    for trace in traces:
        trace.setdefault("showlegend", trace["name"] not in shown)
        trace["legendgroup"] = trace["name"]
        shown.add(trace["name"])


def _zoom_buttons(history: History, probes: Sequence[Track], whole: Sequence[float]) -> Figure:
    ranges = {"whole run": whole}
    lost = (interval for track in probes for interval in harm_of(history, track.name).intervals)
    if outages := merged(lost, _AROUND):
        first, zero = outages[0], history.injected
        ranges["first outage"] = [first.start - zero - _AROUND, first.end - zero + _AROUND]
    buttons = [
        {"label": name, "method": "relayout", "args": [{"xaxis.range": shown}]} for name, shown in ranges.items()
    ]
    place = {"x": 1, "xanchor": "right", "y": 0, "yanchor": "top", "pad": {"t": 24}}
    return {"type": "buttons", "direction": "right", "buttons": buttons, **place}
