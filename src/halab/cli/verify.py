"""halab verify"""

from __future__ import annotations

import json
from dataclasses import asdict
from pathlib import Path
from typing import Annotated, Literal

import typer

from halab.cli import options
from halab.errors import DONE, FAILED
from halab.host import owner

HELP = options.prose(
    """Check that everything in the cloud works, and print the evidence.

The health of every node, member and backend; fencing; the same rows, accounts and schemas on Galera's members, and that
one of them takes all writes; a queue through each RabbitMQ; the same keys on every keystone; tokens and images through
every backend; the gateway's ports; an instance with a volume where the stack runs instances; and no secret in the
clear.

--only takes a subject such as health, apis, database, messaging or instances, or the name of an extension. An unknown
subject is answered with the list of all.

With --tempest it then runs tempest's smoke tests. Its suite interop has the tests that the interoperability guideline
2020.06 requires, and fails if one is skipped. --only tempest leaves the checks out."""
)

EPILOG = """Examples:

./halab verify

./halab verify --only instances --only gateway

./halab verify --junit results.xml      for CI

./halab verify --json

./halab verify --tempest                with OpenStack's own smoke tests

./halab verify --tempest-tests 'api.(identity|compute)'

./halab verify --only tempest --tempest-suite all --tempest-tests api.volume --junit volume.xml

Exit code 1 when a check fails; the evidence says what was seen, and the last lines name the next command."""


def verify(
    stack: options.Stack = options.DEFAULT_STACK,
    only: Annotated[
        list[str] | None, typer.Option(metavar="SUBJECT", help="Check only this subject; may be repeated.")
    ] = None,
    junit: Annotated[Path | None, options.output("Write JUnit XML there.")] = None,
    tempest: Annotated[bool, typer.Option("--tempest", help="Run tempest's smoke tests too.")] = False,
    tests: Annotated[
        str | None, typer.Option("--tempest-tests", metavar="REGEX", help="Run the suite's tests that match REGEX.")
    ] = None,
    suite: Annotated[
        Literal["smoke", "interop", "all"] | None,
        typer.Option("--tempest-suite", help="Run this suite of tempest's tests instead of smoke."),
    ] = None,
    as_json: options.Json = False,
) -> int:
    with options.cloud(options.deployed(stack), as_json) as cloud:
        report = cloud.verify(only=only or (), tempest=tests or tempest, tempest_suite=suite or "")
    if junit:
        report.write_junit(junit)
        owner.hand_back(junit)
    if as_json:
        checks = [asdict(finding) for finding in report.findings]
        for check in checks:
            del check["topic"]
        document = {"stack": stack, "ok": report.ok, "checks": checks, "next": report.next_commands}
        print(json.dumps(document | {"tempest": [asdict(result) for result in report.tempest]}, indent=1))
    return DONE if report.ok else FAILED
