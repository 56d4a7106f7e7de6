"""halab recover"""

from __future__ import annotations

import json
from dataclasses import asdict
from typing import Annotated

import typer

from halab.cli import options
from halab.errors import DONE, FAILED

HELP = options.prose(
    """Bring database and queue back after all their members stopped.

Asks every member how far its data goes (Galera: grastate.dat, or what MariaDB finds in its files; RabbitMQ: who still
ran when it stopped), starts the one that has everything, lets the others follow, and says why it chose as it did.

Where the members alone cannot tell (different histories, several that claim to have been the last, one that cannot be
asked), nothing is done until you say whose data to trust; what the others have beyond it is named, and lost.

Under Pacemaker its agents choose the first member, so --trust is refused. There recover clears the records of failed
actions, waits for the services, and names the members that the agents still wait for."""
)

EPILOG = """Examples:

./halab recover --stack keepalived --dry-run     what is seen, what would be done, and why

./halab recover --stack keepalived

./halab recover --stack keepalived --trust controller-2

Exit code 1 when a member did not come, nothing could be decided, or the cloud does not serve afterwards."""


def register(app: typer.Typer) -> None:
    app.command("recover", help=HELP, epilog=EPILOG)(recover)


def recover(
    stack: options.Stack = options.DEFAULT_STACK,
    trust: Annotated[
        str, typer.Option(metavar="NODE", help="Keep this member's data, and lose newer data elsewhere.")
    ] = "",
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show what is seen and decided; change nothing.")] = False,
    as_json: options.Json = False,
) -> int:
    with options.cloud(options.standing(stack), as_json) as cloud:
        done = cloud.recover(trust=trust, dry_run=dry_run)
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
