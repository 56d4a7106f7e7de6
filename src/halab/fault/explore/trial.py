"""One run of a schedule, and what came of it. Pure."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum, auto

from halab.fault.explain.phases import phases, totals
from halab.fault.explore.schedule import Schedule
from halab.fault.explore.space import MOMENTS
from halab.fault.history import History, Kind
from halab.fault.measure.harm import harm_of
from halab.fault.result import explanation
from halab.fault.verdict import Concern, Report


class Outcome(StrEnum):
    PASS = auto()
    FAIL = auto()
    NOT_REACHED = "not reached"
    UNKNOWN = auto()


@dataclass(frozen=True, slots=True)
class Attempt:
    """`restored`: whether the cloud must be unused. `only`: the keys of the user's changes in force; None for all."""

    schedule: Schedule
    restored: bool = False
    only: tuple[str, ...] | None = None


@dataclass(frozen=True, slots=True)
class Trial:
    """`failed`: the evidence of each check that failed. `remark`: why it is neither a pass nor a failure.

    `moments`: as `space.extensions` takes them. `course`: what happened, a line each. `history`: its file.
    `failed_before`: the checks that a replay's restored cloud had failed before the first fault.
    """

    attempt: Attempt
    outcome: Outcome
    failed: Mapping[str, str] = field(default_factory=dict)
    remark: str = ""
    moments: tuple[tuple[str, bool], ...] = ()
    course: tuple[str, ...] = ()
    history: str = ""
    seconds: float = 0.0
    failed_before: tuple[str, ...] = ()
    #: What the failed checks are about, by their names. Those with `Concern.OTHER` are left out.
    concerns: Mapping[str, Concern] = field(default_factory=dict)

    def concern(self, check: str) -> Concern:
        return self.concerns.get(check, Concern.OTHER)

    def is_outage(self, check: str) -> bool:
        return self.concern(check) is Concern.LOST_SERVICE


#: Runs a trial, or recalls it from an earlier exploration. Raises TimeUpError.
type Try = Callable[[Attempt], Trial]


class TimeUpError(Exception):
    """No further trial may begin."""


def judged(attempt: Attempt, history: History, report: Report) -> Trial:
    """Lost service is no failure if the host was starved."""
    failures = [verdict for verdict in report.verdicts if verdict.state == "fail"]
    concerns = {verdict.concern for verdict in failures}
    doubts = [f"{verdict.name}: {verdict.evidence}" for verdict in report.verdicts if verdict.state == "unknown"]
    if concerns == {Concern.LOST_SERVICE} and (starved := explanation(history)["starved"]):
        doubts = [starved]
    elif failures:
        course = _course(history)
        if Concern.LOST_SERVICE in concerns:
            course += _worst_outage(history)
        return Trial(
            attempt,
            Outcome.FAIL,
            failed={verdict.name: str(verdict.evidence) for verdict in failures},
            concerns={verdict.name: verdict.concern for verdict in failures if verdict.concern is not Concern.OTHER},
            course=tuple(course),
        )
    if missed := history.of(Kind.MISSED):
        return Trial(attempt, Outcome.NOT_REACHED, remark=missed[0].text)
    if doubts:
        return Trial(attempt, Outcome.UNKNOWN, remark=doubts[0])
    return Trial(attempt, Outcome.PASS, moments=moments(history))


def moments(history: History) -> tuple[tuple[str, bool], ...]:
    """The first event of each kind after the last injection, with whether it came before that fault was undone."""
    injected = history.of(Kind.INJECT)[-1].at
    undone = next(event.at for event in history.of(Kind.UNDO) if event.at >= injected)
    first: dict[str, bool] = {}
    for event in history.logs.events if history.logs else ():
        if event.kind in MOMENTS and event.at >= injected:
            first.setdefault(event.kind, event.at < undone)
    return tuple(sorted(first.items()))


def _course(history: History) -> list[str]:
    """The scenario's own events, and each of Pacemaker's failed operations the first time that it was logged."""
    told = (Kind.INJECT, Kind.MOMENT, Kind.UNDO, Kind.RESTART, Kind.OPERATOR, Kind.RECOVERED, Kind.TIMEOUT)
    lines = [(event.at, event.text) for event in history.of(*told)]
    failures: dict[str, float] = {}
    for logged in history.logs.events if history.logs else ():
        if logged.kind == "resource-failed":
            failures.setdefault(logged.text, logged.at)
    lines += [(at, text) for text, at in failures.items()]
    return [f"{at - history.injected:5.1f} s  {text}" for at, text in sorted(lines, key=lambda line: line[0])]


def _worst_outage(history: History) -> list[str]:
    """The phases of the probe that lost most, with the settings that govern them."""
    probes = [name for name, track in history.tracks.items() if track.probe]
    worst = max(probes, key=lambda probe: harm_of(history, probe).lost)
    lines = []
    for phase in totals(phases(history, worst)):
        governed = f" ({phase.setting} = {phase.value})" if phase.setting else ""
        lines += [f"{worst} lost {phase.seconds:.1f} s: {phase.name}{governed}"] if phase.seconds >= 1 else []
    errors = [
        request.error for request in history[worst].operations if request.error and request.end > history.injected
    ]
    return [*lines, *(f"the first error of {worst}: {error}" for error in errors[:1])]
