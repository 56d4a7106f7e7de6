"""From tempest's results to findings. Pure."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.screen.text import counted
from halab.verify.report import Finding, Status, TempestResult
from halab.verify.tempest.selection import INTEROP, Selection

#: The service that the tests of each area need.
AREAS = {service.facts.tempest_area: service for service in Service if service.facts.tempest_area}
_AREA = re.compile(r"tempest\.(?:serial_tests\.)?(?:api\.(\w+)|(scenario))")
_WORDS = {
    Status.SUCCESS: "passed",
    Status.SKIP: "skipped",
    Status.EXCLUDED: "excluded",
    Status.ABSENT: "not in this tempest",
    Status.FAIL: "failed",
}
#: The failures that a finding names; the log has all.
_NAMED = 10


def area(result: TempestResult) -> str:
    """A key of AREAS, or "scenario"."""
    found = _AREA.search(result.test)
    return next(filter(None, found.groups())) if found else "others"


def per_test(chosen: Sequence[str], reported: Iterable[TempestResult]) -> list[TempestResult]:
    """A result for each chosen test, and for each failed teardown of a class.

    tempest reports a class whose setup fails or skips only once, as `setUpClass (NAME)`.
    """
    by_name = {result.test: result for result in reported}

    def result(test: str) -> TempestResult:
        found = by_name.get(test) or by_name.get(f"setUpClass ({test.rpartition('.')[0]})")
        return replace(found, test=test) if found else TempestResult(test, Status.FAIL, 0.0, "it did not run")

    teardowns = (result for name, result in by_name.items() if name.startswith("tearDownClass"))
    return [*map(result, chosen), *teardowns]


def findings(topology: Topology, selection: Selection, results: Sequence[TempestResult], log: Path) -> list[Finding]:
    """A finding for each area. A whole suite has one for each service of the stack, and the guideline for all areas."""
    required = selection.suite == INTEROP
    there = [name for name, service in AREAS.items() if topology.running(service)]
    by_area: dict[str, list[TempestResult]] = {} if selection.pattern else {name: [] for name in there}
    for result in results:
        by_area.setdefault(area(result), []).append(result)
    ran = {area(result) for result in results if result.status in (Status.SUCCESS, Status.FAIL)}
    judged = {name: found for name, found in by_area.items() if required or name in there or name in ran}
    if not judged:
        evidence = f"no test of the suite {selection.suite} for this stack's services matches {selection.pattern!r}"
        return [Finding("tempest: tests are selected", False, evidence)]
    return [_finding(name, found, required, log) for name, found in judged.items()]


def _finding(name: str, results: Sequence[TempestResult], required: bool, log: Path) -> Finding:
    """`required`: a test that is skipped or excluded fails the finding too."""
    counts = Counter(result.status for result in results)
    always = (Status.SUCCESS, Status.SKIP)
    told = [", ".join(f"{counts[one]} {word}" for one, word in _WORDS.items() if counts[one] or one in always)]
    failing = (Status.FAIL, Status.SKIP, Status.EXCLUDED) if required else (Status.FAIL,)
    failed = [result for result in results if result.status in failing]
    told += [f"{result.test}: {result.why or result.status}" for result in failed[:_NAMED]]
    told += [f"and {len(failed) - _NAMED} more"] * (len(failed) > _NAMED)
    ok = bool(counts[Status.SUCCESS]) and not failed
    return Finding(f"tempest: {name}", ok, "; ".join(told if ok else [*told, f"log {log}"]))


def reasons(results: Iterable[TempestResult]) -> Iterator[str]:
    """A line for each reason for which tests did not run."""
    groups: dict[tuple[Status, str], list[str]] = {}
    for result in results:
        if result.status not in (Status.SUCCESS, Status.FAIL):
            why = re.sub(r"^(\w+|tempest\.\S+) (tests? )?(is )?skipped (as|because) ", "", result.why)
            groups.setdefault((result.status, why), []).append(result.test)
    for (status, why), tests in groups.items():
        which = tests[0] if len(tests) == 1 else counted(len(tests), "test")
        yield f"{_WORDS[status]}: {which}: {why}"
