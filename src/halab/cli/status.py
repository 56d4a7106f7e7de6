"""halab status"""

from __future__ import annotations

import json
from typing import Annotated

import typer

from halab.cli import options
from halab.errors import DONE, FAILED

HELP = options.prose(
    """Show the cloud's health: nodes, VIP owners, services, fence devices, gateway.

Polls all nodes at once with a user's requests, and shows the last error and the drift of failed members.
./halab verify is the thorough check.

With --drift it lists instead how the nodes differ from the stack file of the last up: generated files, units, the CIB
and package versions. ./halab up --repair undoes that."""
)

EPILOG = """Examples:

./halab status

watch --color -n 5 ./halab status

./halab status --json | jq '.nodes[] | select(.state != "running")'

./halab status --drift

Exit code 1 when the cloud is not healthy; with --drift, when something differs or a node cannot be compared."""


def status(
    stack: options.Stack = options.DEFAULT_STACK,
    drift: Annotated[bool, typer.Option("--drift", help="List what was changed on the nodes since up.")] = False,
    as_json: options.Json = False,
) -> int:
    found = options.deployed(stack)
    if drift:
        from halab.status.drift.command import run

        return run(found, as_json=as_json)
    from halab import overlay
    from halab.screen import text
    from halab.stack import hypervisors
    from halab.status import advice, display, document
    from halab.status.assessment import instances

    with options.cloud(found) as cloud:
        report = cloud.status()
    command = advice.next_command(found.topology, report)
    fetched = overlay.fetched(found.topology.stack)
    if as_json:
        domain_type = hypervisors.expected_kind(found).value
        commits = {code.source: code.commit for code in fetched}
        more = {"domain_type": domain_type, "commits": commits, "next": command}
        print(json.dumps({**document.document(report), **more}, indent=1))
    else:
        for code in fetched:
            print(f"{code.key}: commit {code.commit[:12]} of {code.source}")
        text.console().print(
            f"nodes: {hypervisors.nodes_in_words(found)}", *instances.summary(report.virtualization), "", sep="\n"
        )
        text.console().print(display.screen(report))
        if command:
            options.reporter().say(f"next: {command}")
    return DONE if report.healthy else FAILED
