"""The findings of a verification, each with its evidence."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum, auto
from pathlib import Path

from lxml import etree

from halab.screen.text import counted


class Topic(StrEnum):
    """What a finding is about. Code that acts on a finding goes by this, so that a check's name can be reworded."""

    #: Nothing acts on such a finding. Most checks have this topic.
    OTHER = auto()
    #: Whether clients can use every service. If they cannot, the checks that create resources are not started.
    AVAILABILITY = auto()
    #: Whether every node, member and backend is healthy. If one is not, slow checks are neither awaited nor repeated.
    HEALTH = auto()
    DATABASE = auto()
    MESSAGING = auto()


@dataclass(frozen=True, slots=True)
class Finding:
    """The result of the check named `check`, with what it observed (`evidence`).

    `by_design` cites the source of a known limitation, which is reported but does not fail. `advice` is the command to
    run after a failure, with a short reason. `topic` is for halab's own use, and a check need not set it.
    """

    check: str
    ok: bool
    evidence: str
    seconds: float = 0.0
    by_design: str = ""
    advice: str = ""
    topic: Topic = Topic.OTHER


class Status(StrEnum):
    """`excluded`: halab did not run the test. `absent`: the guideline names it, but this tempest lacks it."""

    SUCCESS = auto()
    FAIL = auto()
    SKIP = auto()
    EXCLUDED = auto()
    ABSENT = auto()


@dataclass(frozen=True, slots=True)
class TempestResult:
    """One of tempest's tests. `why` is the reason why it did not run, or the last line of its failure."""

    test: str
    status: Status
    seconds: float
    why: str


@dataclass(frozen=True, slots=True)
class Report:
    """All findings of one verification, in the order of the checks. A report without findings is not ok.

    `complete` is false if a failure made the remaining checks pointless. `tempest` has its tests, if it ran.
    """

    stack: str
    findings: tuple[Finding, ...]
    complete: bool = True
    tempest: tuple[TempestResult, ...] = ()

    @property
    def ok(self) -> bool:
        return bool(self.findings) and all(finding.ok for finding in self.findings)

    @property
    def failed(self) -> tuple[Finding, ...]:
        return tuple(finding for finding in self.findings if not finding.ok)

    @property
    def summary(self) -> str:
        """For example "23 passed, 2 known limitations". A limitation is not a check that passed."""
        limitations = sum(bool(finding.by_design) for finding in self.findings)
        parts = [f"{len(self.findings) - len(self.failed) - limitations} passed"]
        parts += [f"{len(self.failed)} failed"] if self.failed else []
        parts += [counted(limitations, "known limitation")] if limitations else []
        return ", ".join(parts) + ("" if self.complete else "; the other checks did not run")

    @property
    def next_commands(self) -> tuple[str, ...]:
        """The commands that help, each with a short why; none where nothing failed."""
        known = tuple(dict.fromkeys(finding.advice for finding in self.failed if finding.advice))
        if known or not self.failed:
            return known
        return (f"./halab logs --stack {self.stack} --bundle logs.tar.gz (collects the logs of every node)",)

    def junit(self) -> bytes:
        """JUnit XML with a testcase for each finding and each of tempest's tests. A known limitation is skipped."""
        suite = etree.Element("testsuite", name=f"verify {self.stack}")
        for finding in self.findings:
            case = etree.SubElement(
                suite, "testcase", classname=self.stack, name=finding.check, time=f"{finding.seconds:.3f}"
            )
            if finding.by_design:
                etree.SubElement(case, "skipped", message=_printable(f"by design: {finding.by_design}"))
            kind = "system-out" if finding.ok else "failure"
            etree.SubElement(case, kind).text = _printable(finding.evidence)
        for result in self.tempest:
            group, _, name = result.test.rpartition(".")
            if " " in result.test:  # tearDownClass (GROUP)
                name, group = result.test.replace("(", "").replace(")", "").split(maxsplit=1)
            case = etree.SubElement(suite, "testcase", classname=group, name=name, time=f"{result.seconds:.3f}")
            if result.status is not Status.SUCCESS:
                kind = "failure" if result.status is Status.FAIL else "skipped"
                etree.SubElement(case, kind, message=_printable(result.why))
        for key, path in (("tests", "testcase"), ("failures", "*/failure"), ("skipped", "*/skipped")):
            suite.set(key, str(len(suite.findall(path))))
        return etree.tostring(suite, xml_declaration=True, encoding="UTF-8", pretty_print=True)

    def write_junit(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(self.junit())


def _printable(text: str) -> str:
    """XML 1.0 has no control characters other than tab and newline."""
    return "".join(char for char in text if char in "\t\n" or ord(char) >= 32)


def all_of(check: str, problems: Iterable[str], evidence: str, advice: str = "", topic: Topic = Topic.OTHER) -> Finding:
    """A finding that passes with the evidence if there are no problems, and otherwise fails with the problems."""
    if found := tuple(problems):
        return Finding(check, False, "; ".join(found), advice=advice, topic=topic)
    return Finding(check, True, evidence, topic=topic)


def cleaned_up(check: str, left: Iterable[str]) -> Finding:
    """Whether a check removed all the resources that it created."""
    return all_of(check, left, "all removed")


def reason(error: BaseException) -> str:
    """The error's text. Timeouts and some others have none."""
    return str(error) or ("timed out" if isinstance(error, TimeoutError) else type(error).__name__)
