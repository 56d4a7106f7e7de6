"""halab ssh"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = options.prose(
    """Open a root shell on a node, or run a command there. Host keys are verified; no key of yours is needed."""
)

EPILOG = """Examples:

./halab ssh                                   the first controller

./halab ssh controller-2

./halab ssh controller-2 -- crm_mon -1

./halab ssh --stack mine gateway-1

The exit code is that of the command."""


def ssh(
    node: Annotated[
        str | None, typer.Argument(metavar="NODE", help="A node's name (./halab status lists them).")
    ] = None,
    command: Annotated[list[str] | None, typer.Argument(metavar="COMMAND", help="Run this instead of a shell.")] = None,
    stack: options.Stack = options.DEFAULT_STACK,
) -> None:
    found = options.deployed(stack)
    from halab.access.ssh import run

    run(found, node, tuple(command or ()))
