"""The texts of an exploration: its progress lines, its report and its JSON document. Pure."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from halab.fault.explore.changes import Change
from halab.fault.explore.examining import Finding, Stage
from halab.fault.explore.schedule import described
from halab.fault.explore.search import Search
from halab.fault.explore.trial import Trial, TrialVerdict
from halab.screen.text import counted, duration, listed

_LONGEST_LINE = 300
_STILL_TO_DO = {
    Stage.CONFIRM: "it was not replayed to the end",
    Stage.REDUCE: "it is not yet reduced to its fewest steps",
    Stage.BLAME: "the search for its setting is not finished",
    Stage.MEASURE: "some of its replays are still to run",
}


def progress(number: int, trial: Trial) -> str:
    """The line that is shown when a trial has ended."""
    attempt = trial.attempt
    what = described(attempt.schedule)
    if attempt.only is not None:
        what = f"control: {what}"
    if attempt.restored:
        what = f"replay: {what}"
    line = f"{number:4}  {what} ({duration(trial.seconds)}): {trial.outcome}"
    if trial.failed:
        line += f": {failures(trial)[0]}"
    elif trial.remark:
        line += f": {trial.remark}"
    return _short(line)


def failures(trial: Trial) -> list[str]:
    """A line for each check that failed, with its evidence. Those about lost service come last."""
    return [_short(f"{check}: {trial.failed[check]}") for check in sorted(trial.failed, key=trial.is_outage)]


def rate(finding: Finding) -> str:
    """A sentence on how often the finding's replays have failed."""
    if not finding.replays:
        return "This schedule has not been replayed on a restored cloud."
    failed = finding.count(finding.replays)
    replays = counted(len(finding.replays), "replay")
    measured = f"It failed in {failed} of {replays} on a restored cloud."
    if not finding.failed_before:
        return measured
    before = f"That check had failed before the first fault in {counted(finding.failed_before, 'replay')}"
    return f"{measured} {before}, so a restore is enough for it, and the schedule may be needless."


def cause(finding: Finding, changes: Sequence[Change]) -> str:
    """A sentence on which of the user's changes is at fault. It claims no more than the trials have shown."""
    failed = finding.count(finding.controls)
    tried = len(finding.controls)
    if not changes:
        return "The stack has no settings or timers of yours."
    if not tried:
        return "It has not been tried without your settings and timers."
    without = f"Without your settings and timers it failed in {failed} of {counted(tried, 'trial')}"
    if failed:
        return f"{without}, so they are not needed for it."
    if not finding.culprits:
        return f"{without}, but none of those passed either."
    keys = listed(f"{change.key} = {json.dumps(change.value)}" for change in finding.culprits)
    if len(finding.culprits) == 1:
        return f"At fault: {keys}. {without}."
    if finding.stage > Stage.BLAME:
        return f"At fault together, since neither half of them failed alone: {keys}. {without}."
    return f"At fault is among: {keys}. {without}."


def finding_lines(finding: Finding, changes: Sequence[Change]) -> Iterator[str]:
    """A finding's paragraph in the report: what failed, how often, which setting is at fault, and what happened."""
    for failure in failures(finding.shown):
        yield f"failed: {failure}"
    yield rate(finding)
    yield cause(finding, changes)
    if finding.stage in _STILL_TO_DO:
        yield f"The search ended early: {_STILL_TO_DO[finding.stage]}."
    for schedule in finding.also:
        yield f"the same after: {described(schedule)}"
    yield "course:"
    for line in finding.shown.course:
        yield f"  {_short(line)}"


def other_lines(search: Search) -> Iterator[str]:
    """The report's lines on the failures that are no findings: known limitations, and those that did not recur."""
    for limit, trials in search.known.items():
        yield f'known limitation "{limit.name}" of this architecture: {limit.text}'
        for trial in trials:
            yield f"  after: {described(trial.attempt.schedule)}"
    for finding in search.unconfirmed:
        replayed = f"it did not recur in {counted(len(finding.replays), 'replay')}"
        why = _STILL_TO_DO.get(finding.stage, replayed)
        yield f"not confirmed, since {why}: {described(finding.schedule)}"
        yield f"  failed: {failures(finding.shown)[0]}"
        yield f"  history: {finding.shown.history}"


def tried_lines(search: Search) -> Iterator[str]:
    return (f"{trial.outcome:11}  {described(trial.attempt.schedule)}" for trial in search.tried)


def summary(search: Search, trials: Sequence[Trial]) -> str:
    """The last line of an exploration. Its time is that of all `trials`, which include replays and controls."""
    outcomes = Counter(trial.outcome for trial in search.tried)
    counts = (
        ", ".join(f"{outcomes[outcome]} {outcome}" for outcome in TrialVerdict if outcomes[outcome]) or "none ended"
    )
    findings = counted(len(search.findings), "finding") if search.findings else "no finding"
    seconds = duration(sum(trial.seconds for trial in trials))
    remaining = f"{search.agenda.remaining} more are listed and untried" if search.agenda.remaining else "none is left"
    return f"{findings} in {counted(len(search.tried), 'schedule')} ({counts}) after {seconds}; {remaining}"


def finding_document(finding: Finding) -> dict[str, Any]:
    return {
        "schedule": described(finding.schedule),
        "steps": len(finding.schedule),
        "failed": dict(finding.shown.failed),
        "replays": len(finding.replays),
        "failed_replays": finding.count(finding.replays),
        "failed_before": finding.failed_before,
        "controls": len(finding.controls),
        "failed_controls": finding.count(finding.controls),
        "settings": {change.key: change.value for change in finding.culprits},
        "finished": finding.stage is Stage.DONE,
        "also": [described(schedule) for schedule in finding.also],
        "history": finding.shown.history,
    }


def document(search: Search, trials: Sequence[Trial]) -> dict[str, Any]:
    """The keys of `--json` other than the findings, which also need to name their files."""
    known = {}
    for limit, its_trials in search.known.items():
        known[limit.name] = [described(trial.attempt.schedule) for trial in its_trials]
    return {
        "unconfirmed": [finding_document(finding) for finding in search.unconfirmed],
        "known": known,
        "trials": [_trial_document(trial) for trial in trials],
        "remaining": search.agenda.remaining,
    }


def _trial_document(trial: Trial) -> dict[str, Any]:
    return {
        "schedule": described(trial.attempt.schedule),
        "replay": trial.attempt.restored,
        "only": trial.attempt.only,
        "outcome": trial.outcome,
        "seconds": trial.seconds,
    }


def _short(line: str) -> str:
    return line if len(line) <= _LONGEST_LINE else f"{line[: _LONGEST_LINE - 1]}…"
