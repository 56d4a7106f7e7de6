"""Divides the seconds that a probe lost into phases. Pure.

Harm ends when the last thing that the probe needs has recovered. So the walk starts at the event nearest to that end,
and goes back from each event to the one that it waited for. What no such step covers is unexplained.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise

from halab.fault.explain.patterns import is_tenants
from halab.fault.explain.rules import RULES, UNDONE, Rule
from halab.fault.history import History, Kind, NodeEvent, Timer
from halab.fault.measure import pressure
from halab.fault.measure.harm import Interval, harm_of, merged

UNEXPLAINED = "unexplained"
SATURATED = "unexplained, while the host's CPUs were saturated"
#: Harm with pauses of at most so many seconds is one episode, with one chain of causes.
_PAUSE = 3.0
#: Seconds by which a log line may come later than its effect, and by which a cause may precede the episode.
_LATE, _EARLY = 0.5, 2.0
#: Harm in so many pieces is a partial outage. It goes on through pauses of so many seconds.
_PIECES, _LONGEST_PAUSE = 3, 10.0
#: A timer accounts for this multiple of its seconds, and for the seconds that an injection may take.
_SLACK, _INJECTION = 1.25, 3.0


@dataclass(frozen=True, slots=True)
class Phase:
    """The probe lost `seconds` between `start` and `end`, which count from the injection. An event on `node` ended
    the phase. `setting` is the stack file's key that governs it, with its `value`; both are "" if no setting does."""

    name: str
    seconds: float
    start: float
    end: float
    node: str = ""
    setting: str = ""
    value: str = ""

    @property
    def explained(self) -> bool:
        return self.name not in (UNEXPLAINED, SATURATED)


@dataclass(frozen=True, slots=True)
class _Step:
    """The wait for `event` began at `start`, with its `cause` if that is an event too."""

    rule: Rule
    event: NodeEvent
    start: float
    cause: NodeEvent | None


def phases(history: History, workload: str) -> tuple[Phase, ...]:
    """In order of time; their seconds add up to the workload's lost service."""
    lost = harm_of(history, workload).intervals
    timers = history.logs.timers if history.logs else {}
    saturations = pressure.saturations(history)
    if not lost:
        return ()
    explained: list[Phase] = []
    position, last = lost[0].start, lost[-1].end
    for step in reversed(list(_steps(history, workload, lost))):
        start = min(max(step.start, position), last)
        end = min(max(step.event.at, start), last)
        explained += _unexplained(Interval(position, start), lost, saturations)
        timer = timers.get(step.rule.timer, Timer("", ""))
        seconds = Interval(start, end).shared_with(lost)
        explained.append(Phase(step.rule.phase, seconds, start, end, step.event.node, timer.key, timer.value))
        position = end
    explained += _unexplained(Interval(position, last), lost, saturations)
    zero = history.injected
    return tuple(
        replace(
            phase, seconds=round(phase.seconds, 3), start=round(phase.start - zero, 3), end=round(phase.end - zero, 3)
        )
        for phase in _joined([phase for phase in explained if phase.seconds > 0])
    )


def totals(explained: Sequence[Phase]) -> list[Phase]:
    """One row for each name and setting, in the order of their first phases; the unexplained rest comes last."""
    rows: dict[tuple[str, str], Phase] = {}
    for phase in sorted(explained, key=lambda phase: not phase.explained):
        earlier = rows.get((phase.name, phase.setting))
        rows[phase.name, phase.setting] = _extended(earlier, phase) if earlier else phase
    return list(rows.values())


def _steps(history: History, workload: str, lost: Sequence[Interval]) -> Iterator[_Step]:
    """The last comes first. A step that began with the injection also covers the episodes before its own."""
    reached = lost[-1].end
    for episode in reversed(merged(lost, _PAUSE)):
        if episode.start < reached:
            for step in _Walk(history, workload, Interval(episode.start, min(episode.end, reached)), lost).steps():
                yield step
                reached = step.start


def _extended(earlier: Phase, later: Phase) -> Phase:
    return replace(earlier, seconds=earlier.seconds + later.seconds, end=later.end)


def _joined(explained: Sequence[Phase]) -> list[Phase]:
    joined: list[Phase] = []
    for phase in explained:
        if joined and joined[-1].name == phase.name and joined[-1].end == phase.start:
            joined[-1] = _extended(joined[-1], phase)
        else:
            joined.append(phase)
    return joined


def _unexplained(gap: Interval, lost: Sequence[Interval], saturations: Sequence[Interval]) -> list[Phase]:
    edges = (edge for saturation in saturations for edge in (saturation.start, saturation.end))
    cuts = [gap.start, *(edge for edge in edges if gap.start < edge < gap.end), gap.end]
    parts = (Interval(start, end) for start, end in pairwise(cuts))
    return [
        Phase(SATURATED if part.shared_with(saturations) else UNEXPLAINED, part.shared_with(lost), part.start, part.end)
        for part in parts
    ]


class _Walk:
    """From the end of one episode back to its start. `lost` has all of the workload's harm."""

    def __init__(self, history: History, workload: str, episode: Interval, lost: Sequence[Interval]) -> None:
        self._episode, self._lost = episode, lost
        self._restarts = history.of(Kind.RESTART)
        self._needs = set(history[workload].needs)
        self._injections = [event.at for event in history.of(Kind.INJECT)]
        self._timers: Mapping[str, Timer] = history.logs.timers if history.logs else {}
        # A partial outage may end a whole pause before its cause does.
        partial = sum(interval.start < episode.end for interval in lost) >= _PIECES
        earliest = max(history.injected, episode.start - _EARLY)
        latest = episode.end + (_LONGEST_PAUSE if partial else _LATE)
        logged = [event for event in (history.logs.events if history.logs else ()) if not self._is_of_others(event)]
        undone = (
            NodeEvent(undo.at, "", UNDONE, undo.text)
            for undo in history.of(Kind.UNDO)
            if not self._took_over(logged, undo.at)
        )
        since = (event for event in (*logged, *undone) if earliest <= event.at)
        nearby = (event for event in since if event.at <= latest or self._ends_sporadic_harm(event))
        self._events = sorted(nearby, key=lambda event: event.at)

    def steps(self) -> Iterator[_Step]:
        """The last comes first."""
        step = self._nearest(self._episode.end, self._events)
        while step:
            yield step
            if step.start <= self._episode.start:
                return
            start = step.start
            earlier = [event for event in self._events if event.at <= start and event.at < step.event.at]
            step = (step.cause and self._step(step.cause)) or self._nearest(start, earlier)

    def _is_of_others(self, event: NodeEvent) -> bool:
        """Whether it is about an instance or a router that the workload does not use."""
        return any(map(is_tenants, event.services)) and self._needs.isdisjoint(event.services)

    def _concerns(self, event: NodeEvent) -> bool:
        """Whether the workload's service can return with it. An instance does not wait for the control plane."""
        if self._needs.intersection(event.services) or event.kind == UNDONE:
            return True
        return not any(map(is_tenants, self._needs)) and not (self._needs and event.services)

    def _took_over(self, events: Sequence[NodeEvent], until: float) -> bool:
        """Whether the cloud has acted on the fault by then. If so, it is wrong to say that nothing took over."""
        injected = max((at for at in self._injections if at < until), default=0.0)
        reactions = (event.at for event in events if event.kind == "fenced" or any(map(is_tenants, event.services)))
        return any(injected < at < until - _LATE for at in (*reactions, *(restart.at for restart in self._restarts)))

    def _nearest(self, moment: float, events: Sequence[NodeEvent]) -> _Step | None:
        """The step to the event nearest to that moment, of those that can end a wait of this workload."""
        for event in sorted(events, key=lambda event: abs(event.at - moment)):
            step = self._step(event) if self._concerns(event) and event.at > self._episode.start else None
            if step and step.rule.restores and step.start < moment:
                return step
        return None

    def _step(self, event: NodeEvent) -> _Step | None:
        """From the latest event that it can have waited for; failing that from the injection, if a timer ran since."""
        rules = RULES.get(event.kind, ())
        for cause in reversed([earlier for earlier in self._events if earlier.at < event.at]):
            linking = (rule for rule in rules if rule.links(cause, event) and not self._is_settled(cause, rule, event))
            if rule := next((rule for rule in linking if event.at - cause.at <= self._longest(rule) + _LATE), None):
                return _Step(rule, event, cause.at, cause)
        rule = next((rule for rule in rules if not rule.after), None)
        injected = max((at for at in self._injections if at < event.at), default=None)
        if rule is None or injected is None or not self._waited_since(injected, rule, event):
            return None
        return _Step(rule, event, injected, None)

    def _is_settled(self, cause: NodeEvent, rule: Rule, event: NodeEvent) -> bool:
        """Whether the wait that the cause began had ended well before the event."""
        ends = (end.at for end in self._events if (end.kind, end.node) == (rule.settled_by, cause.node))
        return any(cause.at <= at < event.at - _LATE for at in ends)

    def _longest(self, rule: Rule) -> float:
        """The seconds for which the rule's timer can account."""
        at_most = self._timers[rule.timer].at_most if rule.timer in self._timers else None
        return math.inf if at_most is None else _SLACK * at_most

    def _ends_sporadic_harm(self, event: NodeEvent) -> bool:
        """Only a known timer ties such an event to the fault, since the harm does not."""
        return any(rule.sporadic and self._longest(rule) < math.inf for rule in RULES.get(event.kind, ()))

    def _waited_since(self, injected: float, rule: Rule, event: NodeEvent) -> bool:
        """Whether its timer can run so long, its node has run all that time, and the harm has gone on meanwhile."""
        if event.at - injected > self._longest(rule) + _INJECTION:
            return False
        if any(restart.node == event.node and injected < restart.at < event.at for restart in self._restarts):
            return False
        if self._ends_sporadic_harm(event):
            return True
        harm = (interval for interval in self._lost if interval.end > injected and interval.start < event.at)
        edges = [injected, *(edge for interval in harm for edge in (interval.start, interval.end)), event.at]
        return all(end - start <= _LONGEST_PAUSE for start, end in zip(edges[::2], edges[1::2], strict=True))
