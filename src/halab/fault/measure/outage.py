"""The outages in a probe's operations. Pure; the operations are ordered by their start, and may overlap."""

from __future__ import annotations

import statistics
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from halab.fault.history import Operation
from halab.fault.measure.harm import harm

#: Failures belong to one outage unless this many successes, over this many seconds, lie between them.
SUCCESSES, QUIET = 3, 1.0


@dataclass(frozen=True, slots=True)
class Outage:
    """It starts when the first failed request was sent, but not before the fault. It ends with the first answer to a
    request that was sent after the last failed one; `end` is None without such an answer. `problem`: the first error.
    """

    start: float
    end: float | None
    failures: int
    problem: str

    def seconds(self, now: float) -> float:
        return (now if self.end is None else self.end) - self.start


def outages(operations: Iterable[Operation], since: float = 0.0) -> tuple[Outage, ...]:
    """In order of time. `since` is the time of the fault: requests that ended before it do not count."""
    found: list[Outage] = []
    successes: list[Operation] = []
    for operation in operations:
        if operation.ok:
            successes.append(operation)
        elif operation.end > since:
            separate = len(successes) >= SUCCESSES and successes[-1].start - successes[0].start >= QUIET
            if found and not separate:
                found[-1] = replace(found[-1], failures=found[-1].failures + 1)
            else:
                found[-1:] = [_ended(last, successes) for last in found[-1:]]
                found.append(Outage(max(operation.start, since), None, 1, operation.error))
            successes = []
    found[-1:] = [_ended(last, successes) for last in found[-1:]]
    return tuple(found)


def _ended(outage: Outage, successes: Sequence[Operation]) -> Outage:
    return replace(outage, end=min((max(success.end, outage.start) for success in successes), default=None))


@dataclass(frozen=True, slots=True)
class Latency:
    """Seconds of the successful requests; None if there was none."""

    median: float | None
    worst: float | None


def latency(operations: Iterable[Operation]) -> Latency:
    times = [operation.end - operation.start for operation in operations if operation.ok]
    return Latency(statistics.median(times), max(times)) if times else Latency(None, None)


@dataclass(frozen=True, slots=True)
class ProbeSummary:
    """A probe in a stored result; times count from the fault. `asked`: requests since the fault; `outage`: seconds of
    the longest outage; `total`: seconds of all; `over`: whether the last outage ended. `lost`, `span` and `stalls`
    are those of `Harm`."""

    asked: int
    failures: int
    outage: float
    total: float
    over: bool
    outages: tuple[Outage, ...]
    before: Latency
    during: Latency
    lost: float
    span: float
    stalls: int


def summary(operations: Iterable[Operation], fault: float, usual: float = 0.0) -> ProbeSummary:
    """An outage that is not over lasted until the last request ended."""
    shifted = [replace(one, start=one.start - fault, end=one.end - fault) for one in operations]
    found = outages(shifted)
    after = [operation for operation in shifted if operation.start >= 0]
    ended = max((operation.end for operation in shifted), default=0.0)
    lengths = [outage.seconds(ended) for outage in found]
    harmed = harm(shifted, usual=usual)
    return ProbeSummary(
        asked=len(after),
        failures=sum(outage.failures for outage in found),
        outage=max(lengths, default=0.0),
        total=sum(lengths),
        over=all(outage.end is not None for outage in found),
        outages=found,
        before=latency(operation for operation in shifted if operation.start < 0),
        during=latency(after),
        lost=harmed.lost,
        span=harmed.span,
        stalls=harmed.stalls,
    )
