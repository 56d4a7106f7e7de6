"""The search: tries the agenda's schedules, and examines each failure that is new. Pure, given the trials."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from halab.fault.explore import known
from halab.fault.explore.changes import Change
from halab.fault.explore.examining import Finding, Stage, examine
from halab.fault.explore.space import Agenda
from halab.fault.explore.trial import Attempt, Trial, TrialVerdict, Try
from halab.status.limits import Limit

_NOT_CONFIRMED = (Stage.CONFIRM, Stage.UNCONFIRMED)


class Search:
    """One exploration's progress. Its attributes are complete at any moment, also after `run` has raised."""

    def __init__(self, agenda: Agenda, changes: Sequence[Change], limits: Sequence[Limit]) -> None:
        """`changes` are all of the user's, and `limits` are the known limitations of the stack's architecture."""
        self.agenda = agenda
        self.changes = changes
        self._limits = limits
        #: The first trial of each schedule.
        self.tried: list[Trial] = []
        #: Every failure that was examined, including those that did not recur.
        self.examined: list[Finding] = []
        #: The failed trials that each known limitation accounts for.
        self.known: dict[Limit, list[Trial]] = {}

    @property
    def findings(self) -> list[Finding]:
        """The failures that have recurred on a restored cloud."""
        return [finding for finding in self.examined if finding.stage not in _NOT_CONFIRMED]

    @property
    def unconfirmed(self) -> list[Finding]:
        """The failures that have not recurred on a restored cloud, or not yet."""
        return [finding for finding in self.examined if finding.stage in _NOT_CONFIRMED]

    def run(self, run: Try, *, until_first_finding: bool = False) -> None:
        """Try the agenda's schedules until none is left. An error of `run`, such as TimeUpError, ends it too."""
        while schedule := self.agenda.take():
            trial = run(Attempt(schedule))
            self.tried.append(trial)
            if trial.outcome is TrialVerdict.PASS:
                self.agenda.extend(schedule, trial.moments)
            elif trial.outcome is TrialVerdict.FAIL:
                self._take_up(trial, run)
            if until_first_finding and self.findings:
                return

    def _take_up(self, failed: Trial, run: Try) -> None:
        """File a failed trial under a known limitation or an earlier finding, or else examine it."""
        if limit := known.limitation(failed, self._limits):
            self.known.setdefault(limit, []).append(failed)
            return
        for earlier in self.findings:
            if earlier.explains(failed):
                self._merge(earlier, failed)
                return
        position = len(self.examined)
        for finding in examine(failed, self.changes, run):
            # Each state of the finding takes the place of the one before.
            self.examined[position:] = [finding]
        self._merge_by_cause()

    def _merge_by_cause(self) -> None:
        """Merge the latest finding into an earlier one, if it has turned out to have the same symptom and culprits."""
        latest = self.examined[-1]
        if not latest.culprits:
            return
        for earlier in self.findings[:-1]:
            if earlier.culprits == latest.culprits and earlier.recurs(latest.shown):
                self.examined.pop()
                self._merge(earlier, latest.shown)
                return

    def _merge(self, earlier: Finding, trial: Trial) -> None:
        position = self.examined.index(earlier)
        self.examined[position] = replace(earlier, also=(*earlier.also, trial.attempt.schedule))
