"""Runs in tempest's tree, with a line of JSON for each message. argv: the configuration, the log, the concurrency.

It prints the ids of all tests, reads those that it is to run, and then prints each result as its test ends.
"""

# They are in the tree only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import subunit
import testtools

CONFIG, LOG, CONCURRENCY = sys.argv[1:]
RUN = ("tempest", "run", "--config-file", CONFIG)


def tell(test: dict[str, Any]) -> None:
    if test["status"] == "exists":  # it is only named
        return
    name = test["id"].partition("[")[0]
    said = {
        key: content.as_text().strip() for key, content in test["details"].items() if key in ("reason", "traceback")
    }
    start, end = test["timestamps"]
    why = said.get("reason") or said.get("traceback", "")
    if test["status"] == "fail":
        with open(LOG, "a", encoding="utf-8") as log:
            log.write(f"FAILED {name}\n{why}\n")
    last = why.splitlines()[-1][:500] if why else ""
    seconds = (end - start).total_seconds() if start and end else 0.0
    print(json.dumps({"test": name, "status": test["status"], "seconds": seconds, "why": last}), flush=True)


def main() -> int:
    subprocess.run(["stestr", "init"], stdin=subprocess.DEVNULL, check=True)
    listed = subprocess.run([*RUN, "--list-tests"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=True)
    print(json.dumps([line for line in listed.stdout.decode().splitlines() if line.startswith("tempest.")]), flush=True)
    if not (chosen := json.loads(sys.stdin.readline())):
        return 0
    Path("chosen").write_text("".join(f"{test}\n" for test in chosen))
    command = [*RUN, "--subunit", "--concurrency", CONCURRENCY, "--load-list", "chosen"]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as tempest:
        tests = testtools.StreamToDict(tell)
        tests.startTestRun()
        subunit.ByteStreamToStreamResult(tempest.stdout, non_subunit_name="output").run(tests)
        tests.stopTestRun()
    return tempest.returncode


sys.exit(main())
