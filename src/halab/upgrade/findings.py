"""What a rehearsal has found: the seconds that each probe lost in each phase, and the verdict. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from halab.fault.history import History, Outcome, Track
from halab.fault.measure import pressure
from halab.fault.measure.harm import Interval, harm
from halab.fault.verdict import Verdict
from halab.fault.workloads.resources import KINDS

#: Raised when the meaning of a key changes.
VERSION = 1
#: The seconds that a probe may lose in an upgrade without a fault.
GOAL = 1.0
#: The time before the first phase, in which the nodes get the new code, and that after the last.
STAGING, AFTERWARDS = "staging", "afterwards"


@dataclass(frozen=True, slots=True)
class PhaseResult:
    """One phase of a rehearsal. Times are seconds."""

    name: str
    #: Since the upgrade began.
    began: float
    seconds: float
    #: By probe, the service that it lost through failed and stalled requests.
    lost: Mapping[str, float]
    #: For "port", "volume" and "server": how many of those that were asked for in this phase were created.
    created: Mapping[str, int]
    #: For how long the host's processors were saturated. Lost service may then be the host's, and not the cloud's.
    saturated: float
    #: Whether the fault was injected in it, or the cloud had not yet recovered from it.
    under_fault: bool
    #: Why it failed, or "".
    problem: str


@dataclass(frozen=True, slots=True)
class Rehearsal:
    """The result of a rehearsal, as `--json` prints it and as it is stored."""

    stack: str
    began: str
    #: The builds: a release, with the digest of its lock unless it is Debian's.
    previous: str
    release: str
    #: "pass", "fail" or "unknown".
    verdict: str
    ok: bool
    #: The first phase that failed, or "".
    failed_phase: str
    problem: str
    #: The point at which it was told to stop, or "".
    until: str
    #: The fault's name and its point, or "".
    fault: str
    at: str
    seconds: float
    phases: tuple[PhaseResult, ...]
    #: By probe, over all phases.
    lost: Mapping[str, float]
    #: The probes that lost more than 1 s apart from the fault.
    missed: tuple[str, ...]
    checks: tuple[Mapping[str, Any], ...]
    #: For each core service, the releases that run at the end, each with its nodes.
    releases: Mapping[str, Mapping[str, Sequence[str]]]
    fenced: tuple[str, ...]
    #: The snapshot from before the upgrade, or "".
    snapshot: str
    history: str
    log: str
    host: Mapping[str, Any]
    version: int = VERSION


@dataclass(frozen=True, slots=True)
class Course:
    """What happened when, in the history's seconds."""

    #: The beginning of each phase, in their order. The last one lasts until the history ends.
    beginnings: Mapping[str, float]
    #: From the injection until the cloud had recovered.
    fault: Interval | None
    #: By phase, why a step failed.
    failures: Mapping[str, str]


def phases(history: History, course: Course) -> tuple[PhaseResult, ...]:
    times = [*course.beginnings.values(), history.ended]
    probes = [track for track in history.tracks.values() if track.probe]
    saturations = pressure.saturations(history)
    judged = [_unless_starved(_spared(track, course.fault), saturations) for track in probes]
    results = []
    for name, start, end in zip(course.beginnings, times, times[1:], strict=False):
        window = Interval(start, max(start, end))
        problems = [course.failures.get(name, ""), *_outages(judged, window)]
        results.append(
            PhaseResult(
                name=name,
                began=round(start - times[0], 1),
                seconds=round(window.seconds, 1),
                lost={track.name: round(_lost(track, window), 2) for track in probes if track.name not in KINDS},
                created={track.name: _created(track, window) for track in probes if track.name in KINDS},
                saturated=round(window.shared_with(saturations), 1),
                under_fault=course.fault is not None and window.shared_with([course.fault]) > 0,
                problem="; ".join(filter(None, problems)),
            )
        )
    return tuple(results)


def missed(history: History, course: Course) -> tuple[str, ...]:
    """The probes that lost more than GOAL while no fault acted."""
    whole = Interval(next(iter(course.beginnings.values())), history.ended)
    probes = [track for track in history.tracks.values() if track.probe and track.name not in KINDS]
    return tuple(track.name for track in probes if _lost(_spared(track, course.fault), whole) > GOAL)


def verdict(results: Sequence[PhaseResult]) -> Verdict:
    name = "every phase succeeds, and clients are served in it"
    failed = next((phase for phase in results if phase.problem), None)
    return Verdict(False, f"in the phase {failed.name}: {failed.problem}", name) if failed else Verdict(True, "", name)


def _lost(track: Track, window: Interval) -> float:
    return window.shared_with(harm(track.operations, usual=track.usual).intervals)


def _created(track: Track, window: Interval) -> int:
    return sum(window.start <= operation.start < window.end for operation in track.ok)


def _spared(track: Track, fault: Interval | None) -> Track:
    """The track as if the requests that met the fault had been answered at once."""
    if fault is None:
        return track
    operations = (
        replace(operation, end=operation.start, outcome=Outcome.OK)
        if operation.end > fault.start and operation.start < fault.end
        else operation
        for operation in track.operations
    )
    return replace(track, operations=tuple(operations))


def _unless_starved(track: Track, saturations: Sequence[Interval]) -> Track:
    """The track in which a request without an answer counts as a late one, if the host was saturated meanwhile.

    A port, a volume or a server has time enough even then.
    """
    if track.name in KINDS:
        return track
    operations = (
        replace(operation, outcome=Outcome.OK)
        if operation.outcome is Outcome.UNKNOWN and Interval(operation.start, operation.end).shared_with(saturations)
        else operation
        for operation in track.operations
    )
    return replace(track, operations=tuple(operations))


def _outages(probes: Sequence[Track], window: Interval) -> Iterator[str]:
    """Of the requests that were sent in the window. Late answers alone fail no phase."""
    for track in probes:
        operations = track.operations
        sent = [operation for operation in operations if window.start <= operation.start < window.end]
        failed = [operation for operation in sent if not operation.ok]
        if not failed:
            continue
        first = failed[0].error
        if track.name in KINDS:
            yield f"{len(failed)} of {len(sent)} {track.name}s failed ({first})"
        elif (seconds := window.shared_with(harm(operations, usual=math.inf).intervals)) > GOAL:
            yield f"{track.name} failed for {seconds:.1f} s ({first})"
