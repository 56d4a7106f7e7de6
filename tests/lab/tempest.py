"""tempest on a live cloud."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import Any

from tests.lab.cli import LIMIT, Cli


def passes(lab: Cli, suite: str, pattern: str = ".") -> dict[str, Any]:
    """No test may fail, and the run must leave nothing. Returns each test's status by its name."""
    options = ("--only", "tempest", "--tempest-suite", suite, "--tempest-tests", pattern)
    report = replace(lab, timeout=2 * LIMIT).json("verify", *options)
    statuses = {result["test"]: result["status"] for result in report["tempest"]}
    print(f"[lab] tempest {suite} {pattern}: {dict(Counter(statuses.values()))}")
    print(*(f"[lab] {check['check']}: {check['evidence']}" for check in report["checks"]), sep="\n")
    assert [check for check in report["checks"] if not check["ok"]] == []
    return statuses


def smoke_passes_with_logins(lab: Cli) -> None:
    statuses = passes(lab, "smoke")
    logins = [status for test, status in statuses.items() if test.endswith(("network_basic_ops", "server_basic_ops"))]
    assert logins == ["success", "success"]
