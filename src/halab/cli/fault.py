"""halab fault"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = options.prose(
    """Break a cloud on purpose and measure, from outside, what its clients notice.

Probes send requests all the time: a ping of the database's VIP, a GET of keystone's API, a new token, a login by
password, a row written and read, a message through RabbitMQ, a page of an instance where there are any. An outage lasts
from the first failed request to the first of three successful ones."""
)

app = typer.Typer(
    help=HELP,
    no_args_is_help=True,
    epilog="Examples: ./halab fault list · ./halab fault run vip-owner-off · "
    "./halab fault run all-reset --seed 7 --no-restore · docs: docs/faults.md",
)


@app.command("list")
def list_(stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> int:
    """The faults: what each does, what is to come of it, and its goals for this stack."""
    found = options.workspace(stack)
    from halab.fault.command import show

    return show(found, as_json=as_json)


@app.command(
    "run",
    epilog="Exit code 1 when the cloud is not healthy in time, loses a write or a message, or repeats a message.",
)
def run(
    names: Annotated[list[str], typer.Argument(metavar="NAME", help="Fault names; see ./halab fault list.")],
    stack: options.Stack = options.DEFAULT_STACK,
    restore: Annotated[
        bool, typer.Option("--restore/--no-restore", help="Restore a snapshot first; later changes are lost.")
    ] = True,
    snapshot: Annotated[str, typer.Option("--from", metavar="NAME", help="Restore this snapshot first.")] = "golden",
    seed: Annotated[int | None, typer.Option(help="Repeat the random order of an earlier run.")] = None,
    limit: Annotated[
        int, typer.Option(min=60, metavar="SECONDS", help="Fail if the cloud is not healthy by then.")
    ] = 1800,
    as_json: options.Json = False,
    confirmed: Annotated[str, typer.Option(hidden=True, help="The blow that the dashboard asked about.")] = "",
) -> int:
    """Inject a fault and measure until the cloud is healthy again; the result is kept for ./halab compare.

    Several follow one another on the same cloud, until the first that fails."""
    found = options.standing(stack)
    from halab.fault.command import FaultOptions, run

    return run(found, names, FaultOptions(snapshot if restore else "", seed, limit, as_json, confirmed))


@app.command(
    "watch",
    epilog="Example: ./halab fault watch -- ./halab replace controller-2 --yes",
    context_settings={"ignore_unknown_options": True},
)
def watch(
    command: Annotated[list[str], typer.Argument(metavar="COMMAND", help="What is to be watched.")],
    stack: options.Stack = options.DEFAULT_STACK,
    limit: Annotated[
        int, typer.Option(min=60, metavar="SECONDS", help="Fail if the cloud is not healthy by then.")
    ] = 3600,
    as_json: options.Json = False,
) -> int:
    """What clients notice of any command: of a replacement, an up after an edit, one of your own."""
    from halab.fault.command import FaultOptions, watch

    return watch(options.standing(stack), command, FaultOptions(limit=limit, json=as_json))
