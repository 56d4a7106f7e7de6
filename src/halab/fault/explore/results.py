"""The folder that an exploration leaves: its report, and for each finding a test and the chart of a failed run."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from halab import debug, project
from halab.errors import HalabError
from halab.fault import store
from halab.fault.explore import telling, writing
from halab.fault.explore.examining import Finding
from halab.fault.explore.plan import Plan
from halab.fault.explore.schedule import Schedule, described
from halab.fault.explore.search import Search
from halab.fault.explore.trial import Trial
from halab.fault.report import page
from halab.host import owner

REPORT = "report.txt"
#: Ends the docstring of a written test.
_REPLACED = "halab fault explore writes this file again. Move it to keep your edits."


@dataclass(frozen=True, slots=True)
class Results:
    """Writes the files of one exploration, and words the part of its report that names them."""

    folder: Path
    stack: str
    seed: int
    #: Gives a schedule the limits that its test has.
    plan: Callable[[Schedule], Plan]
    #: For an imported stack, where it differs from the user's real cloud.
    differs: Sequence[str] = ()

    def test_of(self, finding: Finding) -> Path:
        return self.folder / f"{writing.test_name(finding.schedule)}.py"

    def document(self, finding: Finding) -> dict[str, Any]:
        """A finding for `--json`, with its test and the command that runs it."""
        test = self.test_of(finding)
        return telling.finding_document(finding) | {"test": str(test), "replay": replay_command(test)}

    def lines(self, search: Search) -> Iterator[str]:
        """The report, without its list of all that was tried."""
        for number, finding in enumerate(search.findings, start=1):
            test = self.test_of(finding)
            yield f"finding {number}: {described(finding.schedule)}"
            for line in telling.finding_lines(finding, search.changes):
                yield f"  {line}"
            if (chart := test.with_suffix(".html")).exists():
                yield f"  chart: {chart}"
            yield f"  replay: {replay_command(test)}"
            yield ""
        yield from telling.other_lines(search)
        if self.differs:
            yield "Differs from your cloud, so the search says nothing about these:"
            for difference in self.differs:
                yield f"  {difference}"

    def write(self, search: Search, trials: Sequence[Trial]) -> None:
        """Write the report, and each finding's test and chart. Raises OSError."""
        for finding in search.findings:
            self._write_test(finding, search)
        lines = (*self.lines(search), "", "tried:", *telling.tried_lines(search), "", telling.summary(search, trials))
        owner.write(self.folder / REPORT, "\n".join(lines).strip() + "\n")

    def _write_test(self, finding: Finding, search: Search) -> None:
        remarks = (
            f"{self.stack} should survive this: {described(finding.schedule)}.",
            f"The check that failed: {telling.failures(finding.shown)[0]}",
            f"{telling.rate(finding)} {telling.cause(finding, search.changes)}",
            _REPLACED,
        )
        test = self.test_of(finding)
        owner.write(test, writing.test_file(self.stack, self.plan(finding.schedule), self.seed, remarks))
        with debug.ignoring(HalabError):  # The history may have been pruned since an earlier run.
            owner.write(test.with_suffix(".html"), page.run_page(store.load(finding.shown.history)))


def replay_command(test: Path) -> str:
    """The shell command that runs a written test.

    In a checkout it must also name halab's modules and its pytest plugin, and lift the time limit of halab's own tests.
    """
    command = [sys.executable, "-m", "pytest"]
    if not project.INSTALLED:
        path = os.pathsep.join(map(str, project.MODULES))
        command = ["env", f"PYTHONPATH={path}", *command, "-p", "halab.pytest_plugin", "--timeout=0"]
    return shlex.join((*command, str(test)))
