"""halab recover"""

from __future__ import annotations

import json
from dataclasses import asdict
from typing import Annotated

import typer

from halab.cli import options
from halab.errors import DONE, FAILED

HELP = options.prose(
    """Restart the database and the message queue after all their members stopped.

Reads each member's position (Galera: its seqno; RabbitMQ: the members that still ran when it stopped), starts the most
recent member, lets the others rejoin, and explains its choice.

If the positions do not decide it (different histories, several last members, a member that does not answer), it does
nothing until --trust names a member. It lists the data that the other members lose.

Under Pacemaker its agents choose the first member, so --trust is refused. There recover clears the records of failed
actions, waits for the services, and names the members that the agents still wait for.

A lab host that does not answer cannot confirm the fencing of its nodes, so nothing that they held moves. When you have
made sure that the host is off, --confirm-off tells the clusters. If its nodes still run, that can corrupt data."""
)

EPILOG = """Examples:

./halab recover --stack keepalived --dry-run     the positions, the decision and its reasons

./halab recover --stack keepalived

./halab recover --stack keepalived --trust controller-2

./halab recover --stack three-hosts --confirm-off lab-2

Exit code 1 when a member did not start, nothing could be decided, or the cloud does not serve afterwards."""


def recover(
    stack: options.Stack = options.DEFAULT_STACK,
    trust: Annotated[
        str, typer.Option(metavar="NODE", help="Keep this member's data, and lose newer data elsewhere.")
    ] = "",
    dry_run: Annotated[
        bool, typer.Option("--dry-run", help="Show the positions and the decision; change nothing.")
    ] = False,
    confirm_off: Annotated[
        str, typer.Option(metavar="HOST", help="Confirm that this lab host is off, so that its nodes count as fenced.")
    ] = "",
    as_json: options.Json = False,
) -> int:
    with options.cloud(options.deployed(stack), as_json) as cloud:
        done = cloud.recover(trust=trust, dry_run=dry_run, confirm_off=confirm_off)
    if as_json:
        document = {
            "stack": stack,
            "seen": {"galera": [*map(asdict, done.databases)], "rabbitmq": [*map(asdict, done.queues)]},
            "decisions": {service: asdict(decision) for service, decision in done.decisions.items()},
            "carried_out": not dry_run,
            "problem": done.problem,
            "health": done.health.health,
        }
        print(json.dumps(document, indent=1, default=sorted))
    return DONE if done.ok else FAILED
