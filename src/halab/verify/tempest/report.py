"""Prints a JSON line with `test`, `status`, `seconds` and `why` as each test ends.

Runs in tempest's tree, reads subunit from stdin, and writes the output of failed tests to the file argv[1].
"""

# Both are in the tree only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import json
import sys
from typing import Any

import subunit
import testtools


def tell(test: dict[str, Any]) -> None:
    if test["status"] == "exists":  # it is only named
        return
    name = test["id"].partition("[")[0]
    said = {name: content.as_text().strip() for name, content in test["details"].items()}
    start, end = test["timestamps"]
    why = said.get("reason") or said.get("traceback", "")
    if test["status"] == "fail":
        with open(sys.argv[1], "a", encoding="utf-8") as log:
            log.write(f"FAILED {name}\n{why}\n")
    last = why.splitlines()[-1][:500] if why else ""
    seconds = (end - start).total_seconds() if start and end else 0.0
    print(json.dumps({"test": name, "status": test["status"], "seconds": seconds, "why": last}), flush=True)


def main() -> None:
    tests = testtools.StreamToDict(tell)
    tests.startTestRun()
    subunit.ByteStreamToStreamResult(sys.stdin.buffer, non_subunit_name="output").run(tests)
    tests.stopTestRun()


main()
