"""From a failed trial to a finding: confirm it, reduce it, name the setting, and measure its rate. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum, auto

from halab.fault.explore.changes import Change
from halab.fault.explore.schedule import NODE, Role, Schedule
from halab.fault.explore.trial import Attempt, Trial, TrialVerdict, Try
from halab.fault.verdict import Concern

#: How often a failure is replayed. One that shows in half of all runs escapes three replays once in eight.
REPLAYS = 3


class Stage(IntEnum):
    """How far the examination of a finding has come: what is done next, or how it has ended."""

    #: Replay the schedule on a restored cloud, until it fails again.
    CONFIRM = auto()
    #: Look for a simpler schedule that fails too.
    REDUCE = auto()
    #: Look for those of the user's changes without which it passes.
    BLAME = auto()
    #: Run the remaining replays, to tell how often it fails.
    MEASURE = auto()
    DONE = auto()
    #: No replay has failed.
    UNCONFIRMED = auto()


@dataclass(frozen=True, slots=True)
class Finding:
    """A failed trial, and all that further trials have shown about it so far."""

    #: The trial that the report shows: the failed one with the simplest schedule, with all of the user's changes.
    shown: Trial
    stage: Stage = Stage.CONFIRM
    #: The trials of that schedule on restored clouds.
    replays: tuple[Trial, ...] = ()
    #: The trials of that schedule without any of the user's changes.
    controls: tuple[Trial, ...] = ()
    #: The fewest of the user's changes with which it has failed. It has none unless the controls passed.
    culprits: tuple[Change, ...] = ()
    #: The other schedules that failed in the same way.
    also: tuple[Schedule, ...] = ()

    @property
    def schedule(self) -> Schedule:
        return self.shown.attempt.schedule

    @property
    def symptoms(self) -> set[str]:
        """The symptoms by which it is recognised in other trials. Lost service counts only if it is the only one."""
        worse = _symptoms(self.shown) - {Concern.LOST_SERVICE}
        return worse or {Concern.LOST_SERVICE}

    @property
    def needs_changes(self) -> bool:
        """Whether it was seen to pass, and never to fail, without the user's changes."""
        has_passed = any(trial.outcome is TrialVerdict.PASS for trial in self.controls)
        return has_passed and not self.count(self.controls)

    @property
    def failed_before(self) -> int:
        """The number of replays in which one of its failed checks had already failed before the first fault."""
        return sum(not self.shown.failed.keys().isdisjoint(trial.failed_before) for trial in self.replays)

    def recurs(self, trial: Trial) -> bool:
        """Whether that trial shows one of this finding's symptoms."""
        return not self.symptoms.isdisjoint(_symptoms(trial))

    def count(self, trials: Sequence[Trial]) -> int:
        """How many of these trials show this finding."""
        return sum(map(self.recurs, trials))

    def explains(self, trial: Trial) -> bool:
        """Whether a failed trial is this finding again: it shows no other symptom, and it harms the same part."""
        its_parts = {step.part for step in trial.attempt.schedule}
        own_parts = {step.part for step in self.schedule}
        harms_same_part = not its_parts.isdisjoint(own_parts)
        # The loss of a node harms every part, and the loss of its corosync gets a node fenced.
        harms_whole_node = not {NODE, "corosync"}.isdisjoint(its_parts | own_parts)
        other_symptoms = _symptoms(trial) - {Concern.LOST_SERVICE} - self.symptoms
        return (harms_same_part or harms_whole_node) and not other_symptoms and self.recurs(trial)


def _symptoms(trial: Trial) -> set[str]:
    """The topics of the trial's failed checks, such as lost writes. A check without a topic counts by its name.

    Names alone would not do, because one weakness fails different checks or probes from run to run.
    """
    return {trial.concerns.get(check, check) for check in trial.failed}


def examine(failed: Trial, changes: Sequence[Change], run: Try) -> Iterator[Finding]:
    """Take a failed trial through all stages. `changes` are all of the user's.

    It yields the finding whenever more is known of it, since any trial may be the last for which there is time.
    """
    finding = Finding(failed)
    yield finding
    while not finding.count(finding.replays):
        if len(finding.replays) == REPLAYS:
            yield replace(finding, stage=Stage.UNCONFIRMED)
            return
        finding = _replayed(finding, run)
        yield finding

    finding = replace(finding, stage=Stage.REDUCE)
    yield finding
    while reduced := _reduced(finding, run):
        finding = replace(finding, shown=reduced, replays=())
        yield finding

    finding = replace(finding, stage=Stage.BLAME)
    yield finding
    if changes:
        finding = replace(finding, controls=tuple(_control(finding, (), run)))
        yield finding
    suspects = changes if finding.needs_changes else None
    while suspects:
        finding = replace(finding, culprits=tuple(suspects))
        yield finding
        suspects = _failing_half(finding, run)

    finding = replace(finding, stage=Stage.MEASURE)
    yield finding
    while len(finding.replays) < REPLAYS:
        finding = _replayed(finding, run)
        yield finding
    yield replace(finding, stage=Stage.DONE)


def _replayed(finding: Finding, run: Try) -> Finding:
    replay = run(Attempt(finding.schedule, restored=True))
    return replace(finding, replays=(*finding.replays, replay))


def simpler(schedule: Schedule) -> Iterator[Schedule]:
    """The schedules that are one change simpler: first those that lack a step, then those that await one event less."""
    if len(schedule) > 1:
        for index in reversed(range(len(schedule))):
            remaining = (*schedule[:index], *schedule[index + 1 :])
            # Events follow faults, so the first step has none to wait for.
            yield _without_event(remaining, 0)
    for index, step in enumerate(schedule):
        if step.event:
            yield _without_event(schedule, index)


def _without_event(schedule: Schedule, index: int) -> Schedule:
    """The schedule in which that step strikes at once. No event then names its victim, so a bystander is hit."""
    step = schedule[index]
    role = Role.BYSTANDER if step.role is Role.REPORTER else step.role
    untimed = replace(step, event="", role=role, overlaps=step.overlaps and index > 0)
    return (*schedule[:index], untimed, *schedule[index + 1 :])


def _tries(finding: Finding) -> int:
    """How often a variation of the finding must pass to count as harmless: less often if every replay has failed."""
    always_fails = bool(finding.replays) and all(map(finding.recurs, finding.replays))
    return REPLAYS - 1 if always_fails else REPLAYS


def _until_it_fails(finding: Finding, attempt: Attempt, run: Try) -> list[Trial]:
    trials: list[Trial] = []
    while len(trials) < _tries(finding) and not finding.count(trials):
        trials.append(run(attempt))
    return trials


def _reduced(finding: Finding, run: Try) -> Trial | None:
    """A trial in which a simpler schedule shows the finding too, if there is such a schedule."""
    for schedule in simpler(finding.schedule):
        if schedule == finding.schedule[:-1]:
            continue  # The search has added the last step only because this had passed.
        trials = _until_it_fails(finding, Attempt(schedule), run)
        if finding.count(trials):
            return trials[-1]
    return None


def _control(finding: Finding, kept: Sequence[Change], run: Try) -> list[Trial]:
    """The trials of the finding's schedule on a cloud that has only the `kept` ones of the user's changes."""
    keys = tuple(change.key for change in kept)
    return _until_it_fails(finding, Attempt(finding.schedule, only=keys), run)


def _failing_half(finding: Finding, run: Try) -> Sequence[Change] | None:
    """Try each half of the suspected settings alone, and return the half with which the failure recurs, if any."""
    for half in _halves(finding.culprits, finding.schedule):
        if finding.count(_control(finding, half, run)):
            return half
    return None


def _halves(suspects: Sequence[Change], schedule: Schedule) -> list[Sequence[Change]]:
    """Divide the suspects in two: if possible, into those that act on a part that the schedule harms, and the rest."""
    if len(suspects) == 1:
        return []
    harmed = {step.part for step in schedule}
    near = [change for change in suspects if harmed & set(change.parts)]
    if 0 < len(near) < len(suspects):
        return [near, [change for change in suspects if change not in near]]
    middle = len(suspects) // 2
    return [suspects[:middle], suspects[middle:]]
