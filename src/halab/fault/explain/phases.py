"""Divides the seconds that a probe lost into phases, such as "corosync waits for the token" and "fencing". Pure.

A probe is served again when the last thing that it needs has recovered. So the explanation starts at the logged event
nearest to that moment, and walks back from each event to the one that it waited for, by the rules of rules.py. The
seconds that no such wait covers are unexplained.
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
#: Seconds by which a log line may come later than its effect.
_LATE = 0.5
#: Seconds by which a cause may precede its episode.
_EARLY = 2.0
#: Harm in at least this many pieces is a partial outage.
_PIECES = 3
#: Seconds for which a partial outage may pause without being over.
_LONGEST_PAUSE = 10.0
#: A timer can account for a wait of this multiple of its seconds.
_SLACK = 1.25
#: Seconds that the injection of a fault may take.
_INJECTION = 3.0


@dataclass(frozen=True, slots=True)
class Phase:
    """A stretch of time in which a probe lost service for one reason."""

    #: What the cloud was waiting for.
    name: str
    #: The service that the probe lost between `start` and `end`.
    seconds: float
    #: Seconds since the injection.
    start: float
    end: float
    #: The node whose event ended the phase.
    node: str = ""
    #: The stack file's key that governs the phase, or "" if none does.
    setting: str = ""
    #: That key's value.
    value: str = ""

    @property
    def explained(self) -> bool:
        return self.name not in (UNEXPLAINED, SATURATED)


@dataclass(frozen=True, slots=True)
class _Step:
    """One wait of the cloud, and so one step of the walk back."""

    rule: Rule
    #: The event that ended the wait.
    event: NodeEvent
    start: float
    #: The event that began the wait, or None if the injection did.
    cause: NodeEvent | None


def phases(history: History, workload: str) -> tuple[Phase, ...]:
    """The phases of a workload's lost service, in order of time. Their seconds add up to all that it lost."""
    lost = harm_of(history, workload).intervals
    if not lost:
        return ()
    timers = history.logs.timers if history.logs else {}
    saturations = pressure.saturations(history)
    explained: list[Phase] = []
    position = lost[0].start
    last = lost[-1].end
    for step in reversed(list(_steps(history, workload, lost))):
        start = min(max(step.start, position), last)
        end = min(max(step.event.at, start), last)
        explained += _unexplained(Interval(position, start), lost, saturations)
        timer = timers.get(step.rule.timer, Timer("", ""))
        seconds = Interval(start, end).shared_with(lost)
        explained.append(Phase(step.rule.phase, seconds, start, end, step.event.node, timer.key, timer.value))
        position = end
    explained += _unexplained(Interval(position, last), lost, saturations)
    harmful = [phase for phase in explained if phase.seconds > 0]
    return tuple(_counted_from(history.injected, phase) for phase in _joined(harmful))


def _counted_from(zero: float, phase: Phase) -> Phase:
    """The phase with its times counted from `zero`, and rounded to milliseconds."""
    start = round(phase.start - zero, 3)
    end = round(phase.end - zero, 3)
    return replace(phase, seconds=round(phase.seconds, 3), start=start, end=end)


def totals(explained: Sequence[Phase]) -> list[Phase]:
    """Add up the phases that have the same name and setting. They keep their order, with the unexplained last."""
    rows: dict[tuple[str, str], Phase] = {}
    for phase in sorted(explained, key=lambda phase: not phase.explained):
        key = (phase.name, phase.setting)
        rows[key] = _extended(rows[key], phase) if key in rows else phase
    return list(rows.values())


def _steps(history: History, workload: str, lost: Sequence[Interval]) -> Iterator[_Step]:
    """The waits that explain all of a workload's `lost` intervals, the last one first.

    Each episode of harm gets a walk of its own, unless a wait of a later episode reaches back over it.
    """
    reached = lost[-1].end
    for episode in reversed(merged(lost, _PAUSE)):
        if episode.start >= reached:
            continue
        uncovered = Interval(episode.start, min(episode.end, reached))
        for step in _Walk(history, workload, uncovered, lost).steps():
            yield step
            reached = step.start


def _extended(earlier: Phase, later: Phase) -> Phase:
    return replace(earlier, seconds=earlier.seconds + later.seconds, end=later.end)


def _joined(explained: Sequence[Phase]) -> list[Phase]:
    """The phases, with each run of adjoining ones of the same name made into one."""
    joined: list[Phase] = []
    for phase in explained:
        if joined and joined[-1].name == phase.name and joined[-1].end == phase.start:
            joined[-1] = _extended(joined[-1], phase)
        else:
            joined.append(phase)
    return joined


def _unexplained(gap: Interval, lost: Sequence[Interval], saturations: Sequence[Interval]) -> list[Phase]:
    """The phases for a `gap` that no wait covers. It is cut wherever a saturation of the host begins or ends."""
    edges = (edge for saturation in saturations for edge in (saturation.start, saturation.end))
    cuts = [gap.start, *(edge for edge in edges if gap.start < edge < gap.end), gap.end]
    unexplained = []
    for start, end in pairwise(cuts):
        part = Interval(start, end)
        name = SATURATED if part.shared_with(saturations) else UNEXPLAINED
        unexplained.append(Phase(name, part.shared_with(lost), start, end))
    return unexplained


class _Walk:
    """Explains one episode of a workload's harm, from its end back to its start."""

    def __init__(self, history: History, workload: str, episode: Interval, lost: Sequence[Interval]) -> None:
        """`lost` has all of the workload's harm, also that outside this episode."""
        self._episode = episode
        self._lost = lost
        self._restarts = history.of(Kind.RESTART)
        self._needs = set(history[workload].needs)
        self._injections = [event.at for event in history.of(Kind.INJECT)]
        self._timers: Mapping[str, Timer] = history.logs.timers if history.logs else {}
        self._events = self._candidates(history)

    def steps(self) -> Iterator[_Step]:
        """The chain of waits that explains the episode, the last one first."""
        step = self._nearest(self._episode.end, self._events)
        while step:
            yield step
            if step.start <= self._episode.start:
                return
            step = self._before(step)

    def _candidates(self, history: History) -> list[NodeEvent]:
        """The events that can have a part in this episode, in order of time."""
        logged = [event for event in history.logged if not self._is_of_others(event)]
        undone = []
        for undo in history.of(Kind.UNDO):
            if not self._took_over(logged, undo.at):
                undone.append(NodeEvent(undo.at, "", UNDONE, undo.text))
        # A partial outage may end a whole pause before its cause does.
        is_partial = sum(interval.start < self._episode.end for interval in self._lost) >= _PIECES
        earliest = max(history.injected, self._episode.start - _EARLY)
        latest = self._episode.end + (_LONGEST_PAUSE if is_partial else _LATE)
        candidates = []
        for event in logged + undone:
            if earliest <= event.at and (event.at <= latest or self._ends_sporadic_harm(event)):
                candidates.append(event)
        return sorted(candidates, key=lambda event: event.at)

    def _before(self, step: _Step) -> _Step | None:
        """The wait that preceded this one: the one that its cause ended, or else the one that ended nearest to it."""
        if step.cause and (of_the_cause := self._step(step.cause)):
            return of_the_cause
        earlier = [event for event in self._events if event.at <= step.start and event.at < step.event.at]
        return self._nearest(step.start, earlier)

    def _is_of_others(self, event: NodeEvent) -> bool:
        """Whether the event is about an instance or a router that the workload does not use."""
        return any(map(is_tenants, event.services)) and self._needs.isdisjoint(event.services)

    def _concerns(self, event: NodeEvent) -> bool:
        """Whether the workload's service can return with that event."""
        if event.kind == UNDONE or self._needs.intersection(event.services):
            return True
        if any(map(is_tenants, self._needs)):
            return False  # An instance does not wait for the control plane.
        # A workload that lists no needs may need anything, and an event that lists no services may concern all.
        return not self._needs or not event.services

    def _took_over(self, events: Sequence[NodeEvent], undone: float) -> bool:
        """Whether the cloud acted on a fault before it was undone. If so, the undo explains no recovery."""
        injected = max((at for at in self._injections if at < undone), default=0.0)
        reactions = [event.at for event in events if event.kind == "fenced" or any(map(is_tenants, event.services))]
        reactions += [restart.at for restart in self._restarts]
        return any(injected < at < undone - _LATE for at in reactions)

    def _nearest(self, moment: float, events: Sequence[NodeEvent]) -> _Step | None:
        """Of the waits whose end can have restored the workload's service, the one that ended nearest to `moment`."""
        for event in sorted(events, key=lambda event: abs(event.at - moment)):
            if event.at <= self._episode.start or not self._concerns(event):
                continue
            step = self._step(event)
            if step and step.rule.restores and step.start < moment:
                return step
        return None

    def _step(self, event: NodeEvent) -> _Step | None:
        """The wait that this event ended, if a rule fits."""
        return self._since_a_cause(event) or self._since_the_injection(event)

    def _since_a_cause(self, event: NodeEvent) -> _Step | None:
        """The wait from the latest earlier event that this one can have waited for."""
        earlier = [cause for cause in self._events if cause.at < event.at]
        for cause in reversed(earlier):
            for rule in RULES.get(event.kind, ()):
                if not rule.links(cause, event) or self._is_settled(cause, rule, event):
                    continue
                if event.at - cause.at <= self._longest(rule) + _LATE:
                    return _Step(rule, event, cause.at, cause)
        return None

    def _since_the_injection(self, event: NodeEvent) -> _Step | None:
        """The wait from the latest injection before the event, if the event can have taken that long."""
        rule = next((rule for rule in RULES.get(event.kind, ()) if not rule.after), None)
        injected = max((at for at in self._injections if at < event.at), default=None)
        if rule is None or injected is None or not self._waited_since(injected, rule, event):
            return None
        return _Step(rule, event, injected, None)

    def _is_settled(self, cause: NodeEvent, rule: Rule, event: NodeEvent) -> bool:
        """Whether the wait that the cause began had ended well before the event."""
        ends = (end.at for end in self._events if end.kind == rule.settled_by and end.node == cause.node)
        return any(cause.at <= at < event.at - _LATE for at in ends)

    def _longest(self, rule: Rule) -> float:
        """The most seconds that the rule's wait can last; infinite if its timer does not tell."""
        timer = self._timers.get(rule.timer)
        if timer is None or timer.at_most is None:
            return math.inf
        return _SLACK * timer.at_most

    def _ends_sporadic_harm(self, event: NodeEvent) -> bool:
        """Whether the event ends a wait of known length during which only some requests fail.

        It may come long after the last of those failures, so only the known length ties it to the fault.
        """
        return any(rule.sporadic and self._longest(rule) < math.inf for rule in RULES.get(event.kind, ()))

    def _waited_since(self, injected: float, rule: Rule, event: NodeEvent) -> bool:
        """Whether the cloud can have waited for the event ever since the injection.

        The rule's timer must allow so long a wait, the event's node must have run all that time, and the workload's
        harm must have gone on without a long pause.
        """
        if event.at - injected > self._longest(rule) + _INJECTION:
            return False
        if any(restart.node == event.node and injected < restart.at < event.at for restart in self._restarts):
            return False
        return self._ends_sporadic_harm(event) or self._longest_pause(injected, event.at) <= _LONGEST_PAUSE

    def _longest_pause(self, start: float, end: float) -> float:
        """The most seconds in a row between these two times in which the workload lost no service."""
        pauses = []
        served_since = start
        for interval in self._lost:
            if interval.end > start and interval.start < end:
                pauses.append(interval.start - served_since)
                served_since = interval.end
        pauses.append(end - served_since)
        return max(pauses)
