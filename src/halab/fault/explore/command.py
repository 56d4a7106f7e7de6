"""`halab fault explore`"""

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
from halab.fault import result
from halab.fault.explore import changes, telling
from halab.fault.explore.journal import Journal
from halab.fault.explore.laboratory import Laboratory
from halab.fault.explore.plan import planned
from halab.fault.explore.results import REPORT, Results
from halab.fault.explore.search import Search
from halab.fault.explore.space import Agenda
from halab.fault.explore.trial import Attempt, Outcome, TimeUpError, Trial
from halab.screen import text
from halab.screen.progress import Reporter
from halab.snapshot import golden
from halab.stack.workspace import Workspace
from halab.status.limits import limits

#: After so many trials in a row without a verdict, more of them would only waste the user's time.
_MOST_UNKNOWN = 5


@dataclass(frozen=True, slots=True)
class Options:
    """`seconds`: after which no trial begins. `outage`: the seconds of service that one fault may cost a probe.

    `first`: whether the search ends with its first finding.
    """

    seconds: int
    seed: int
    outage: int
    folder: Path
    first: bool = False


class _Trials:
    """Recalls a trial from the journal, or else runs it and adds it there."""

    def __init__(self, laboratory: Laboratory, journal: Journal, deadline: float, reporter: Reporter) -> None:
        self._laboratory, self._journal, self._deadline, self._reporter = laboratory, journal, deadline, reporter
        self._unknown = 0

    def __call__(self, attempt: Attempt) -> Trial:
        if recalled := self._journal.recall(attempt):
            return recalled
        if time.monotonic() >= self._deadline:
            raise TimeUpError
        trial = self._laboratory.run(attempt)
        self._journal.add(trial)
        line = telling.progress(len(self._journal.trials), trial)
        self._reporter.say(line, "warning" if trial.outcome is Outcome.FAIL else "info")
        self._unknown = self._unknown + 1 if trial.outcome is Outcome.UNKNOWN else 0
        if self._unknown == _MOST_UNKNOWN:
            raise HalabError(
                f"waited for a trial with a verdict; saw {_MOST_UNKNOWN} in a row without one, the last with: "
                f"{trial.remark}; trials: {self._journal.path}; run ./halab doctor and ./halab status"
            )
        return trial


def explore(workspace: Workspace, options: Options, *, as_json: bool) -> int:
    """A stack that is down is brought up. The results are written however the search ends."""
    deadline, reporter = time.monotonic() + options.seconds, Reporter(text.console(error=as_json))
    topology, stack = workspace.topology, workspace.stack
    given = changes.of(topology.stack)
    with Cloud(workspace) as cloud:
        laboratory = Laboratory(cloud, given, options.seed, options.outage, reporter)
        with admission.under_fault(workspace):
            reporter.say(f"exploring {stack} for {text.duration(options.seconds)}; seed {options.seed}")
            laboratory.restore()
            kind, journal = cloud.connection.kind, Journal(_journal_file(workspace, options))
            if journal.trials:
                reporter.say(f"      going on after {text.counted(len(journal.trials), 'earlier trial')}")
            changed = {part for change in given for part in change.parts}
            agenda = Agenda(topology, changed, options.seed, root=os.geteuid() == 0)
            search = Search(agenda, given, limits(topology, kind))
            plan = partial(planned, topology=topology, kind=kind, outage=options.outage)
            results = Results(options.folder, stack, options.seed, plan, topology.stack.differs)
            try:
                with debug.ignoring(TimeUpError):
                    trials = _Trials(laboratory, journal, deadline, reporter)
                    search.run(trials, lambda so_far: options.first and bool(so_far.findings))
            finally:
                results.write(search, journal.trials)
                laboratory.remove_control()
            laboratory.tidy()
    _tell(search, results, journal, reporter, as_json=as_json)
    return FAILED if search.findings else DONE


def _journal_file(workspace: Workspace, options: Options) -> Path:
    """Another stack file, other images, another seed or another limit begin another exploration."""
    identity = f"{golden.known_key(workspace)} {options.seed} {options.outage}"
    name = f"explore-{hashlib.sha256(identity.encode()).hexdigest()[:12]}.trials"
    return result.folder(workspace.state, workspace.stack) / name


def _tell(search: Search, results: Results, journal: Journal, reporter: Reporter, *, as_json: bool) -> None:
    report = results.folder / REPORT
    if as_json:
        findings = [results.document(finding) for finding in search.findings]
        head = {"stack": results.stack, "seed": results.seed, "report": str(report), "findings": findings}
        print(json.dumps(head | telling.document(search, journal.trials) | {"differs": results.differs}, indent=1))
    else:
        reporter.console.line()
        for line in results.lines(search):
            reporter.say(line)
    reporter.say(f"report, with all that was tried: {report}")
    reporter.say(f"explore: {telling.summary(search, journal.trials)}", "error" if search.findings else "info")
