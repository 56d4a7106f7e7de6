"""The seconds in which a probe had no service. Pure; the operations are ordered by their start, and may overlap.

No rule here depends on how other requests fared, except that a success can end a wait. So a further failure, or a
later answer, can only add seconds.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from halab.fault.history import History, Operation

#: Seconds beyond a workload's usual time after which an answer is a stall.
STALL = 0.5


@dataclass(frozen=True, slots=True, order=True)
class Interval:
    start: float
    end: float

    @property
    def seconds(self) -> float:
        return self.end - self.start

    def shared_with(self, others: Iterable[Interval]) -> float:
        """Seconds of this interval that lie in the others, which must not overlap."""
        return sum(max(0.0, min(self.end, other.end) - max(self.start, other.start)) for other in others)


@dataclass(frozen=True, slots=True)
class Harm:
    """The `intervals` without service, in order and apart. `stalls` counts the successes that came late."""

    intervals: tuple[Interval, ...]
    stalls: int

    @property
    def lost(self) -> float:
        return sum(interval.seconds for interval in self.intervals)

    @property
    def span(self) -> float:
        """Seconds from the first harm to the last."""
        return self.intervals[-1].end - self.intervals[0].start if self.intervals else 0.0


def stalled(operation: Operation, usual: float) -> bool:
    return operation.ok and operation.end - operation.start > usual + STALL


def harm(operations: Sequence[Operation], since: float = 0.0, usual: float = 0.0) -> Harm:
    """`since` is the time of the fault. `usual`: the seconds that a request takes on a healthy cloud.

    A failed request stands for the time until the next request. A request that fails or stalls also stands for its
    wait, until a later request has been served. So each moment counts once, however many requests waited in it.
    """
    intervals = []
    next_start = max((operation.end for operation in operations), default=since)
    later_served = math.inf
    for operation in reversed(operations):
        served = max(operation.start, operation.end - usual)
        waited_until = min(served, later_served)
        if not operation.ok:
            intervals.append(Interval(max(operation.start, since), max(next_start, waited_until)))
        elif stalled(operation, usual):
            intervals.append(Interval(max(operation.start, since), waited_until))
        if operation.ok:
            later_served = min(later_served, served)
        next_start = operation.start
    stalls = sum(stalled(operation, usual) and operation.end > since for operation in operations)
    return Harm(merged(intervals), stalls)


def harm_of(history: History, workload: str) -> Harm:
    """Of one workload, from the first injection on."""
    track = history[workload]
    return harm(track.operations, history.injected, track.usual)


def merged(intervals: Iterable[Interval], gap: float = 0.0) -> tuple[Interval, ...]:
    """Joins the intervals that are at most `gap` seconds apart, and drops the empty ones."""
    joined: list[Interval] = []
    for interval in sorted(interval for interval in intervals if interval.seconds > 0):
        if joined and interval.start - joined[-1].end <= gap:
            joined[-1] = Interval(joined[-1].start, max(joined[-1].end, interval.end))
        else:
            joined.append(interval)
    return tuple(joined)
