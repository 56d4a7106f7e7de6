"""The search: tries the agenda's schedules, and examines each failure that is new. Pure, given the trials."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from halab.fault.explore import known
from halab.fault.explore.changes import Change
from halab.fault.explore.examining import Finding, Stage, examine
from halab.fault.explore.space import Agenda
from halab.fault.explore.trial import Attempt, Outcome, Trial, Try
from halab.status.limits import Limit


class Search:
    """Its attributes are complete at any moment, also after `run` has raised.

    `tried`: the first trial of each schedule. `examined`: also the failures that were not confirmed. `known`: the
    failed trials of each of the architecture's limitations.
    """

    def __init__(self, agenda: Agenda, changes: Sequence[Change], limits: Sequence[Limit]) -> None:
        self.agenda, self.changes, self._limits = agenda, changes, limits
        self.tried: list[Trial] = []
        self.examined: list[Finding] = []
        self.known: dict[Limit, list[Trial]] = {}

    @property
    def findings(self) -> list[Finding]:
        """The failures that have recurred on a restored cloud."""
        return [finding for finding in self.examined if finding.stage not in (Stage.CONFIRM, Stage.UNCONFIRMED)]

    def run(self, run: Try, is_enough: Callable[[Search], bool] = lambda search: False) -> None:
        """Until the agenda is empty, or `is_enough`. Raises what `run` raises."""
        while not is_enough(self) and (schedule := self.agenda.take()):
            trial = run(Attempt(schedule))
            self.tried.append(trial)
            if trial.outcome is Outcome.PASS:
                self.agenda.extend(schedule, trial.moments)
            elif trial.outcome is Outcome.FAIL:
                self._take_up(trial, run)

    def _take_up(self, trial: Trial, run: Try) -> None:
        if limit := known.limitation(trial, self._limits):
            self.known.setdefault(limit, []).append(trial)
        elif earlier := next((finding for finding in self.findings if finding.explains(trial)), None):
            self._merge(earlier, trial)
        else:
            position = len(self.examined)
            for finding in examine(trial, self.changes, run):
                self.examined[position:] = [finding]
            self._merge_by_cause()

    def _merge_by_cause(self) -> None:
        """Only its examination shows that a finding has the symptom and the culprits of an earlier one."""
        latest = self.examined[-1]
        for earlier in self.findings[:-1] if latest.culprits else ():
            if earlier.culprits == latest.culprits and earlier.recurs(latest.shown):
                self.examined.pop()
                self._merge(earlier, latest.shown)
                return

    def _merge(self, earlier: Finding, trial: Trial) -> None:
        self.examined[self.examined.index(earlier)] = replace(earlier, also=(*earlier.also, trial.attempt.schedule))
