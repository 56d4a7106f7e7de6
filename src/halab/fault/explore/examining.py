"""From a failed trial to a finding: confirm it, reduce it, name the setting, and measure its rate. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum, auto

from halab.fault.explore.changes import Change
from halab.fault.explore.schedule import NODE, Role, Schedule
from halab.fault.explore.trial import Attempt, Outcome, Trial, Try
from halab.fault.verdict import Concern

#: The replays on a restored cloud. As many tries miss a fault that shows half of the time once in eight.
REPLAYS = 3


class Stage(IntEnum):
    """What is done next for a finding."""

    CONFIRM = auto()
    REDUCE = auto()
    BLAME = auto()
    MEASURE = auto()
    DONE = auto()
    UNCONFIRMED = auto()


@dataclass(frozen=True, slots=True)
class Finding:
    """`shown`: its latest failed trial with all of the user's changes. `replays`: of its schedule, on restored clouds.

    `controls`: the trials without any of the user's changes. `culprits`: the fewest of those changes with which it
    failed, if the controls passed. `also`: the other schedules that failed in the same way.
    """

    shown: Trial
    stage: Stage = Stage.CONFIRM
    replays: tuple[Trial, ...] = ()
    controls: tuple[Trial, ...] = ()
    culprits: tuple[Change, ...] = ()
    also: tuple[Schedule, ...] = ()

    @property
    def schedule(self) -> Schedule:
        return self.shown.attempt.schedule

    @property
    def symptoms(self) -> set[str]:
        """Lost service counts only if nothing worse has happened."""
        return _symptoms(self.shown) - {Concern.LOST_SERVICE} or {Concern.LOST_SERVICE}

    @property
    def needs_changes(self) -> bool:
        """Whether it was seen to pass, and never to fail, without the user's changes."""
        return not self.count(self.controls) and any(trial.outcome is Outcome.PASS for trial in self.controls)

    @property
    def failed_before(self) -> int:
        """The replays in which one of its checks had failed before the first fault."""
        return sum(bool(set(trial.failed_before) & set(self.shown.failed)) for trial in self.replays)

    def recurs(self, trial: Trial) -> bool:
        return bool(self.symptoms & _symptoms(trial))

    def count(self, trials: Sequence[Trial]) -> int:
        """How many of them show this finding."""
        return sum(map(self.recurs, trials))

    def explains(self, trial: Trial) -> bool:
        """Whether a failed trial is this finding again: it shows no other symptom, and it harms the same part."""
        harmed = {step.part for step in trial.attempt.schedule}
        own = {step.part for step in self.schedule}
        is_related = bool(harmed & own) or bool({NODE, "corosync"} & (harmed | own))
        worse = _symptoms(trial) - {Concern.LOST_SERVICE} - self.symptoms
        return is_related and not worse and self.recurs(trial)


def _symptoms(trial: Trial) -> set[str]:
    """One weakness shows now in this check of a service and now in that, and costs now this probe and now that."""
    return {trial.concerns.get(check, check) for check in trial.failed}


def examine(failed: Trial, changes: Sequence[Change], run: Try) -> Iterator[Finding]:
    """Yields the finding whenever more is known of it, since any trial may be the last for which there is time."""
    yield (finding := Finding(failed))
    while len(finding.replays) < REPLAYS and not finding.count(finding.replays):
        yield (finding := _replayed(finding, run))
    if not finding.count(finding.replays):
        yield replace(finding, stage=Stage.UNCONFIRMED)
        return
    yield (finding := replace(finding, stage=Stage.REDUCE))
    while shorter := _reduced(finding, run):
        yield (finding := replace(finding, shown=shorter, replays=()))
    yield (finding := replace(finding, stage=Stage.BLAME))
    yield (finding := replace(finding, controls=tuple(_control(finding, (), run)) if changes else ()))
    suspects = changes if finding.needs_changes else None
    while suspects:
        yield (finding := replace(finding, culprits=tuple(suspects)))
        suspects = _failing_half(finding, run)
    yield (finding := replace(finding, stage=Stage.MEASURE))
    while len(finding.replays) < REPLAYS:
        yield (finding := _replayed(finding, run))
    yield replace(finding, stage=Stage.DONE)


def _replayed(finding: Finding, run: Try) -> Finding:
    return replace(finding, replays=(*finding.replays, run(Attempt(finding.schedule, restored=True))))


def simpler(schedule: Schedule) -> Iterator[Schedule]:
    """The schedule without one of its steps, and then without one of its events."""
    for index in reversed(range(len(schedule)) if len(schedule) > 1 else ()):
        remaining = (*schedule[:index], *schedule[index + 1 :])
        yield _without_event(remaining, 0)
    for index, step in enumerate(schedule):
        if step.event:
            yield _without_event(schedule, index)


def _without_event(schedule: Schedule, index: int) -> Schedule:
    step = schedule[index]
    role = Role.BYSTANDER if step.role is Role.REPORTER else step.role
    untimed = replace(step, event="", role=role, overlaps=step.overlaps and index > 0)
    return (*schedule[:index], untimed, *schedule[index + 1 :])


def _tries(finding: Finding) -> int:
    """A fault that has shown every time needs fewer tries to be ruled out."""
    return REPLAYS - 1 if finding.count(finding.replays) == len(finding.replays) > 0 else REPLAYS


def _until_it_fails(finding: Finding, attempt: Attempt, run: Try) -> list[Trial]:
    trials: list[Trial] = []
    while len(trials) < _tries(finding) and not finding.count(trials):
        trials.append(run(attempt))
    return trials


def _reduced(finding: Finding, run: Try) -> Trial | None:
    """The failed trial of a simpler schedule. The search has seen the schedule pass without its last step."""
    for schedule in simpler(finding.schedule):
        if schedule != finding.schedule[:-1]:
            trials = _until_it_fails(finding, Attempt(schedule), run)
            if finding.count(trials):
                return trials[-1]
    return None


def _control(finding: Finding, kept: Sequence[Change], run: Try) -> list[Trial]:
    return _until_it_fails(finding, Attempt(finding.schedule, only=tuple(change.key for change in kept)), run)


def _failing_half(finding: Finding, run: Try) -> Sequence[Change] | None:
    """The half of its culprits that fails by itself, if there is one."""
    halves = _halves(finding.culprits, finding.schedule)
    return next((half for half in halves if finding.count(_control(finding, half, run))), None)


def _halves(suspects: Sequence[Change], schedule: Schedule) -> list[Sequence[Change]]:
    """The changes that concern a harmed part are parted from the others first."""
    if len(suspects) == 1:
        return []
    harmed = {step.part for step in schedule}
    near = [change for change in suspects if harmed & set(change.parts)]
    if 0 < len(near) < len(suspects):
        return [near, [change for change in suspects if change not in near]]
    middle = len(suspects) // 2
    return [suspects[:middle], suspects[middle:]]
