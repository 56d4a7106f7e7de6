"""A trial is one run of a schedule on a cloud. This module holds its record, and judges its history. Pure."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum, auto

from halab.fault.explain.phases import phases, totals
from halab.fault.explore.schedule import Schedule
from halab.fault.explore.space import MOMENTS
from halab.fault.history import History, Kind
from halab.fault.measure.harm import harm_of
from halab.fault.result import explanation
from halab.fault.verdict import Concern, Report, Verdict


class TrialVerdict(StrEnum):
    PASS = auto()
    FAIL = auto()
    #: The event at which a fault was to strike did not come, so the schedule has tested nothing.
    NOT_REACHED = "not reached"
    #: No check failed, but one could not decide, or the trial could not be run.
    UNKNOWN = auto()


#: The name by which tests/released writes and reads the trials of every release.
Outcome = TrialVerdict


@dataclass(frozen=True, slots=True)
class Attempt:
    """What a trial is to do: a schedule, and the cloud on which it runs."""

    schedule: Schedule
    #: Whether it is a replay, which needs a cloud that has had no fault since it was restored.
    restored: bool = False
    #: For a trial on a control cloud, the keys of those of the user's changes that are in force. None stands for all.
    only: tuple[str, ...] | None = None


@dataclass(frozen=True, slots=True)
class Trial:
    """What came of an attempt. The journal stores it under the names of these fields."""

    attempt: Attempt
    outcome: TrialVerdict
    #: The evidence of each check that failed, by the check's name.
    failed: Mapping[str, str] = field(default_factory=dict)
    #: Why it is neither a pass nor a failure.
    remark: str = ""
    #: After a pass, the kinds of events that followed the last fault, each with whether that fault was still in place.
    moments: tuple[tuple[str, bool], ...] = ()
    #: After a failure, what happened, as lines for the report.
    course: tuple[str, ...] = ()
    #: The path of the scenario's stored history.
    history: str = ""
    #: How long it took, including the restore or the build of its cloud.
    seconds: float = 0.0
    #: The checks that a replay's restored cloud had failed before the first fault.
    failed_before: tuple[str, ...] = ()
    #: What the failed checks are about, by their names. Those with `Concern.OTHER` are left out.
    concerns: Mapping[str, Concern] = field(default_factory=dict)

    def concern(self, check: str) -> Concern:
        return self.concerns.get(check, Concern.OTHER)

    def is_outage(self, check: str) -> bool:
        """Whether that failed check says only that a probe lost too much service."""
        return self.concern(check) is Concern.LOST_SERVICE


#: Runs a trial, or recalls it from an earlier exploration. Raises TimeUpError.
type Try = Callable[[Attempt], Trial]


class TimeUpError(Exception):
    """The time that the user gave the exploration is over, so no further trial may begin."""


def judged(attempt: Attempt, history: History, report: Report) -> Trial:
    """The trial of a scenario that has run to its end.

    If the host's CPUs were saturated, lost service says nothing about the cloud, and by itself is no failure.
    """
    failures = [verdict for verdict in report.verdicts if verdict.state == "fail"]
    doubts = [f"{verdict.name}: {verdict.evidence}" for verdict in report.verdicts if verdict.state == "unknown"]
    lost_only_service = {verdict.concern for verdict in failures} == {Concern.LOST_SERVICE}
    if lost_only_service and (starved := explanation(history)["starved"]):
        doubts = [starved]
    elif failures:
        return _failed(attempt, history, failures)
    if missed := history.of(Kind.MISSED):
        return Trial(attempt, TrialVerdict.NOT_REACHED, remark=missed[0].text)
    if doubts:
        return Trial(attempt, TrialVerdict.UNKNOWN, remark=doubts[0])
    return Trial(attempt, TrialVerdict.PASS, moments=moments(history))


def _failed(attempt: Attempt, history: History, failures: Sequence[Verdict]) -> Trial:
    evidence = {verdict.name: str(verdict.evidence) for verdict in failures}
    concerns = {verdict.name: verdict.concern for verdict in failures if verdict.concern is not Concern.OTHER}
    course = _course(history)
    if Concern.LOST_SERVICE in concerns.values():
        course += _worst_outage(history)
    return Trial(attempt, TrialVerdict.FAIL, evidence, course=tuple(course), concerns=concerns)


def moments(history: History) -> tuple[tuple[str, bool], ...]:
    """The kinds of events at which a further fault could strike, as the nodes logged them after the last injection.

    Each comes with whether the last fault was still in place when that kind was first logged.
    """
    injected = history.of(Kind.INJECT)[-1].at
    undone = next(event.at for event in history.of(Kind.UNDO) if event.at >= injected)
    during_the_fault: dict[str, bool] = {}
    for event in history.logged:
        if event.kind in MOMENTS and event.at >= injected:
            during_the_fault.setdefault(event.kind, event.at < undone)
    return tuple(sorted(during_the_fault.items()))


def _course(history: History) -> list[str]:
    """The scenario's own events, and each of Pacemaker's failed operations the first time that it was logged."""
    told = (Kind.INJECT, Kind.MOMENT, Kind.UNDO, Kind.RESTART, Kind.OPERATOR, Kind.RECOVERED, Kind.TIMEOUT)
    lines = [(event.at, event.text) for event in history.of(*told)]
    failures: dict[str, float] = {}
    for logged in history.logged:
        if logged.kind == "resource-failed":
            failures.setdefault(logged.text, logged.at)
    lines += [(at, text) for text, at in failures.items()]
    lines.sort(key=lambda line: line[0])
    return [f"{at - history.injected:5.1f} s  {text}" for at, text in lines]


def _worst_outage(history: History) -> list[str]:
    """Lines on the probe that lost the most service: its phases with their settings, and its first error."""
    probes = [name for name, track in history.tracks.items() if track.probe]
    worst = max(probes, key=lambda probe: harm_of(history, probe).lost)
    lines = []
    for phase in totals(phases(history, worst)):
        if phase.seconds < 1:
            continue
        line = f"{worst} lost {phase.seconds:.1f} s: {phase.name}"
        if phase.setting:
            line += f" ({phase.setting} = {phase.value})"
        lines.append(line)
    for request in history[worst].operations:
        if request.error and request.end > history.injected:
            lines.append(f"the first error of {worst}: {request.error}")
            break
    return lines
