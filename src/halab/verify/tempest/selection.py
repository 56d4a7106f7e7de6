"""Which of tempest's tests run, and why the others of a suite do not. Pure, apart from reading interop.list."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.components.variant.problems import did_you_mean, shown
from halab.errors import RefusedError
from halab.image.spec import entries
from halab.verify.report import Status, TempestResult

SMOKE, INTEROP, ALL = SUITES = ("smoke", "interop", "all")
_GUIDELINE = Path(__file__).with_name("interop.list")


@dataclass(frozen=True, slots=True)
class Selection:
    """A suite's tests whose id, like `tempest.api.…test_get[id-…,smoke]`, matches `pattern`. Raises RefusedError."""

    suite: str = SMOKE
    pattern: str = ""

    def __post_init__(self) -> None:
        if self.suite not in SUITES:
            rule = f"{did_you_mean(self.suite, SUITES)}one of {', '.join(SUITES)} is needed"
            raise RefusedError(f"--tempest-suite: {shown(self.suite)}: {rule}")
        try:
            re.compile(self.pattern)
        except re.error as error:
            raise RefusedError(f"--tempest-tests: {self.pattern!r}: no regular expression: {error}") from None


def name(test: str) -> str:
    """A test's id without its attributes."""
    return test.partition("[")[0]


def _attributes(test: str) -> list[str]:
    return re.split(r"[\[\],]", test)[1:]


def _required(tests: Sequence[str]) -> Iterator[tuple[str, list[str]]]:
    """Each test of the guideline with its ids in this tempest. A test that was renamed has kept its idempotent id."""
    by_name = {name(test): test for test in tests}
    for identity, wanted in map(str.split, entries(_GUIDELINE.read_text())):
        yield wanted, [by_name[wanted]] if wanted in by_name else [t for t in tests if identity in _attributes(t)]


def exclusions(topology: Topology, *, serving: bool) -> dict[str, str]:
    """Why tests cannot pass, by a regular expression of their names. `serving`: glance can download from here."""
    found = {
        r"\.test_credentials_create_get_update_delete$": (
            "it moves a credential to another project, which keystone refuses since CVE-2026-90460"
        ),
        r"\.(test_image_web_download_import_with_bad_url|test_task_create_fake_image_location)$": (
            "it expects glance to accept a URL whose host does not resolve; Debian's glance refuses that with 400"
        ),
    }
    if not topology.running(Service.COMPUTE):
        found[r"\.volume\..*from_image"] = "it needs the guest's image, which only a cloud with instances has"
    if not serving:
        found[r"web_download|\.ImageTaskCreate\."] = "port 80 of this host is not available to serve an image to glance"
    return found


def choose(
    selection: Selection, tests: Sequence[str], reasons: Mapping[str, str]
) -> tuple[list[str], list[TempestResult]]:
    """The ids to run, and a result for each selected test that is excluded or that this tempest lacks."""
    absent: list[str] = []
    if selection.suite == INTEROP:
        required = dict(_required(tests))
        absent = [wanted for wanted, found in required.items() if not found]
        tests = list(dict.fromkeys(test for found in required.values() for test in found))
    elif selection.suite == SMOKE:
        tests = [test for test in tests if "smoke" in _attributes(test)]
    matches = re.compile(selection.pattern).search
    chosen = []
    others = [TempestResult(test, Status.ABSENT, 0.0, "tempest has removed it") for test in filter(matches, absent)]
    for test in filter(matches, tests):
        if why := next((why for pattern, why in reasons.items() if re.search(pattern, name(test))), ""):
            others.append(TempestResult(name(test), Status.EXCLUDED, 0.0, why))
        else:
            chosen.append(test)
    return chosen, others
