"""`halab fault explore`: sets up the search, runs it until its time is over, and reports what it has found."""

from __future__ import annotations

import hashlib
import json
import os
import time
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from halab import debug
from halab.admission import admission
from halab.api.cloud import Cloud
from halab.errors import DONE, FAILED, HalabError
from halab.fault import additions, result
from halab.fault.additions import Additions
from halab.fault.explore import changes, telling
from halab.fault.explore.journal import Journal
from halab.fault.explore.laboratory import Laboratory
from halab.fault.explore.plan import planned
from halab.fault.explore.results import REPORT, Results
from halab.fault.explore.search import Search
from halab.fault.explore.space import Agenda
from halab.fault.explore.trial import Attempt, TimeUpError, Trial, TrialVerdict
from halab.screen import text
from halab.screen.progress import Reporter
from halab.snapshot import golden
from halab.stack.workspace import Workspace
from halab.status.limits import limits

#: After so many trials in a row without a verdict, more of them would only waste the user's time.
_MOST_UNKNOWN = 5


@dataclass(frozen=True, slots=True)
class Options:
    #: The time after which no further trial begins.
    seconds: int
    #: Fixes the order of the schedules.
    seed: int
    #: The seconds of service that one fault may cost a probe.
    outage: int
    #: Where the report and the tests are written.
    folder: Path
    #: Whether the search ends with its first finding.
    first: bool = False


class _Trials:
    """Gives the search its trials: from the journal if an earlier exploration has run them, or else by running them."""

    def __init__(self, laboratory: Laboratory, journal: Journal, deadline: float, reporter: Reporter) -> None:
        self._laboratory = laboratory
        self._journal = journal
        self._deadline = deadline
        self._reporter = reporter
        self._unknown_in_a_row = 0

    def __call__(self, attempt: Attempt) -> Trial:
        if recalled := self._journal.recall(attempt):
            return recalled
        if time.monotonic() >= self._deadline:
            raise TimeUpError
        trial = self._laboratory.run(attempt)
        self._journal.add(trial)
        line = telling.progress(len(self._journal.trials), trial)
        self._reporter.say(line, "warning" if trial.outcome is TrialVerdict.FAIL else "info")
        self._require_verdicts(trial)
        return trial

    def _require_verdicts(self, latest: Trial) -> None:
        """Raises HalabError when too many trials in a row have had no verdict."""
        if latest.outcome is not TrialVerdict.UNKNOWN:
            self._unknown_in_a_row = 0
            return
        self._unknown_in_a_row += 1
        if self._unknown_in_a_row == _MOST_UNKNOWN:
            raise HalabError(
                f"waited for a trial with a verdict; saw {_MOST_UNKNOWN} in a row without one, the last with: "
                f"{latest.remark}; trials: {self._journal.path}; run ./halab doctor and ./halab status"
            )


def explore(workspace: Workspace, options: Options, *, as_json: bool) -> int:
    """Search, and return the exit code. A stack that is down is brought up. Results are written however it ends."""
    deadline = time.monotonic() + options.seconds
    reporter = Reporter(text.console(error=as_json))
    topology = workspace.topology
    users_changes = changes.of(topology.stack)
    changed_parts = {part for change in users_changes for part in change.parts}
    added = additions.of(workspace)
    named = [entry.name for entry in added.faults if not entry.lacking(topology)]
    agenda = Agenda(topology, changed_parts, options.seed, root=os.geteuid() == 0, named=named)
    with Cloud(workspace) as cloud, admission.under_fault(workspace):
        reporter.say(f"exploring {workspace.stack} for {text.duration(options.seconds)}; seed {options.seed}")
        laboratory = Laboratory(cloud, users_changes, options.seed, options.outage, reporter)
        laboratory.restore()
        journal = Journal(_journal_file(workspace, options, added))
        if journal.trials:
            reporter.say(f"      going on after {text.counted(len(journal.trials), 'earlier trial')}")
        kind = cloud.connection.kind
        search = Search(agenda, users_changes, limits(topology, kind))
        plan = partial(planned, topology=topology, kind=kind, outage=options.outage)
        results = Results(options.folder, workspace.stack, options.seed, plan, topology.stack.differs)
        try:
            with debug.ignoring(TimeUpError):
                search.run(_Trials(laboratory, journal, deadline, reporter), until_first_finding=options.first)
        finally:
            results.write(search, journal.trials)
            laboratory.remove_control()
        laboratory.tidy()
    _tell(search, results, journal, reporter, as_json=as_json)
    return FAILED if search.findings else DONE


def _journal_file(workspace: Workspace, options: Options, added: Additions) -> Path:
    """The file of this exploration's trials. Another stack file, image, faults.py, seed or `--outage` gives another."""
    identity = f"{golden.known_key(workspace)} {options.seed} {options.outage}"
    for file in added.files:
        identity += f" {hashlib.sha256(file.read_bytes()).hexdigest()}"
    name = f"explore-{hashlib.sha256(identity.encode()).hexdigest()[:12]}.trials"
    return result.folder(workspace.state, workspace.stack) / name


def _tell(search: Search, results: Results, journal: Journal, reporter: Reporter, *, as_json: bool) -> None:
    report = results.folder / REPORT
    if as_json:
        document = {
            "stack": results.stack,
            "seed": results.seed,
            "report": str(report),
            "findings": [results.document(finding) for finding in search.findings],
            **telling.document(search, journal.trials),
            "differs": results.differs,
        }
        print(json.dumps(document, indent=1))
    else:
        reporter.console.line()
        for line in results.lines(search):
            reporter.say(line)
    reporter.say(f"report, with all that was tried: {report}")
    reporter.say(f"explore: {telling.summary(search, journal.trials)}", "error" if search.findings else "info")
