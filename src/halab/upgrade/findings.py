"""What a rehearsal has found: the seconds that each probe lost in each phase, and the verdict. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Any

from halab.fault.history import History, Operation, Outcome, Track
from halab.fault.measure import pressure
from halab.fault.measure.harm import Interval, harm
from halab.fault.verdict import Verdict
from halab.fault.workloads.resources import KINDS

#: The version of the stored result. It grows when the meaning of a key changes.
VERSION = 1
#: The seconds that a probe may lose in an upgrade without a fault.
GOAL = 1.0
#: The name under which the time before the first phase is reported. The nodes get the new code in it.
STAGING = "staging"
#: The name under which the time after the last phase is reported.
AFTERWARDS = "afterwards"


@dataclass(frozen=True, slots=True)
class PhaseResult:
    """One phase of a rehearsal. Times are seconds."""

    name: str
    #: When it began, counted from the start of the upgrade.
    began: float
    seconds: float
    #: For each probe, the seconds of service that it lost through failed and stalled requests.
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
    #: The build that ran before: a release, with the digest of its lock unless it is Debian's.
    previous: str
    #: The build that the cloud was upgraded to, named in the same way.
    release: str
    #: "pass", "fail" or "unknown".
    verdict: str
    ok: bool
    #: The first phase that failed, or "".
    failed_phase: str
    problem: str
    #: The point at which it was told to stop, or "".
    until: str
    #: The name of the injected fault, or "".
    fault: str
    #: The point at which the fault was injected, or "".
    at: str
    seconds: float
    phases: tuple[PhaseResult, ...]
    #: For each probe, the seconds of service that it lost in all phases together.
    lost: Mapping[str, float]
    #: The probes that lost more than 1 s while no fault acted.
    missed: tuple[str, ...]
    checks: tuple[Mapping[str, Any], ...]
    #: For each core service, the releases that run at the end, each with its nodes.
    releases: Mapping[str, Mapping[str, Sequence[str]]]
    fenced: tuple[str, ...]
    #: The snapshot from before the upgrade, or "".
    snapshot: str
    #: The path of the file with every request and event.
    history: str
    #: The path of the log of the upgrade's steps.
    log: str
    host: Mapping[str, Any]
    version: int = VERSION


@dataclass(frozen=True, slots=True)
class Timeline:
    """When each phase began and the fault acted, on the history's clock, and which steps failed."""

    #: The beginning of each phase, in their order. The last one lasts until the history ends.
    beginnings: Mapping[str, float]
    #: From the injection until the cloud had recovered; None without a fault.
    fault: Interval | None
    #: By phase, why a step failed.
    failures: Mapping[str, str]

    @property
    def start(self) -> float:
        """When the upgrade began."""
        return next(iter(self.beginnings.values()))


def phases(history: History, timeline: Timeline) -> tuple[PhaseResult, ...]:
    """What the probes have seen in each phase, and whether that fails the phase."""
    probes = _probes(history)
    saturations = pressure.saturations(history)
    excused = [_excusing_saturation(_excusing_fault(track, timeline.fault), saturations) for track in probes]
    results = []
    for name, window in _windows(history, timeline).items():
        problems = list(_outages(excused, window))
        if failure := timeline.failures.get(name):
            problems.insert(0, failure)
        result = PhaseResult(
            name=name,
            began=round(window.start - timeline.start, 1),
            seconds=round(window.seconds, 1),
            lost={track.name: round(_lost(track, window), 2) for track in probes if not _creates_resources(track)},
            created={track.name: _created(track, window) for track in probes if _creates_resources(track)},
            saturated=round(window.shared_with(saturations), 1),
            under_fault=timeline.fault is not None and window.shared_with([timeline.fault]) > 0,
            problem="; ".join(problems),
        )
        results.append(result)
    return tuple(results)


def missed(history: History, timeline: Timeline) -> tuple[str, ...]:
    """The names of the probes that lost more than GOAL while no fault acted."""
    whole_upgrade = Interval(timeline.start, history.ended)
    names = []
    for track in _probes(history):
        if _creates_resources(track):
            continue
        if _lost(_excusing_fault(track, timeline.fault), whole_upgrade) > GOAL:
            names.append(track.name)
    return tuple(names)


def first_failed(results: Sequence[PhaseResult]) -> PhaseResult | None:
    return next((phase for phase in results if phase.problem), None)


def total_lost(results: Sequence[PhaseResult]) -> dict[str, float]:
    """For each probe, the seconds of service that it lost in all phases together."""
    totals = {}
    for probe in results[0].lost:
        seconds = sum(phase.lost[probe] for phase in results)
        totals[probe] = round(seconds, 2)
    return totals


def verdict(results: Sequence[PhaseResult]) -> Verdict:
    """It fails with the problem of the first phase that has one."""
    name = "every phase succeeds, and clients are served in it"
    if failed := first_failed(results):
        return Verdict(False, f"in the phase {failed.name}: {failed.problem}", name)
    return Verdict(True, "", name)


def _windows(history: History, timeline: Timeline) -> dict[str, Interval]:
    """The time that each phase lasted."""
    boundaries = [*timeline.beginnings.values(), history.ended]
    windows = {}
    for name, (start, end) in zip(timeline.beginnings, pairwise(boundaries), strict=True):
        windows[name] = Interval(start, max(start, end))
    return windows


def _probes(history: History) -> list[Track]:
    return [track for track in history.tracks.values() if track.probe]


def _creates_resources(track: Track) -> bool:
    """Whether the probe creates ports, volumes or servers. Its results are counted, and not timed."""
    return track.name in KINDS


def _lost(track: Track, window: Interval) -> float:
    """The seconds of the window in which the probe's requests failed or stalled."""
    harmed = harm(track.operations, usual=track.usual)
    return window.shared_with(harmed.intervals)


def _created(track: Track, window: Interval) -> int:
    """How many of the resources that were asked for in the window were created."""
    return len(_sent_in(window, track.ok))


def _sent_in(window: Interval, operations: Iterable[Operation]) -> list[Operation]:
    return [operation for operation in operations if window.start <= operation.start < window.end]


def _excusing_fault(track: Track, fault: Interval | None) -> Track:
    """The track as if the requests that met the fault had been answered at once."""
    if fault is None:
        return track

    def excused(operation: Operation) -> Operation:
        if operation.end > fault.start and operation.start < fault.end:
            return replace(operation, end=operation.start, outcome=Outcome.OK)
        return operation

    return replace(track, operations=tuple(map(excused, track.operations)))


def _excusing_saturation(track: Track, saturations: Sequence[Interval]) -> Track:
    """The track as if the requests that timed out while the host's processors were saturated had been answered late.

    Ports, volumes and servers get no such excuse, because their timeouts are long enough even then.
    """
    if _creates_resources(track):
        return track

    def excused(operation: Operation) -> Operation:
        duration = Interval(operation.start, operation.end)
        if operation.outcome is Outcome.UNKNOWN and duration.shared_with(saturations):
            return replace(operation, outcome=Outcome.OK)
        return operation

    return replace(track, operations=tuple(map(excused, track.operations)))


def _outages(probes: Sequence[Track], window: Interval) -> Iterator[str]:
    """A line for each probe that fails the phase: it could not create a resource, or failed for longer than GOAL.

    Late answers alone fail no phase.
    """
    for track in probes:
        sent = _sent_in(window, track.operations)
        failed = [operation for operation in sent if not operation.ok]
        if not failed:
            continue
        first_error = failed[0].error
        if _creates_resources(track):
            yield f"{len(failed)} of {len(sent)} {track.name}s failed ({first_error})"
            continue
        only_failures = harm(track.operations, usual=math.inf)
        seconds = window.shared_with(only_failures.intervals)
        if seconds > GOAL:
            yield f"{track.name} failed for {seconds:.1f} s ({first_error})"
