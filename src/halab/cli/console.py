"""halab console"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = options.prose(
    """Open a root shell on a node's serial console, which works without the network, or print the console's log.

Enter gives a prompt; Ctrl-] leaves."""
)

EPILOG = """Examples:

./halab console controller-1

./halab console controller-1 --force        disconnects another user

./halab console controller-1 --log          its output so far; also works if the node is off"""


def console(
    node: Annotated[str, typer.Argument(metavar="NODE", help="A node's name (./halab status lists them).")],
    log: Annotated[bool, typer.Option("--log", help="Print the console's log instead.")] = False,
    lines: Annotated[
        int, typer.Option("--lines", "-n", metavar="N", min=1, help="Print this many lines of the log.")
    ] = 200,
    force: Annotated[bool, typer.Option("--force", help="Disconnect the console's current user.")] = False,
    stack: options.Stack = options.DEFAULT_STACK,
) -> int:
    found = options.deployed(stack)
    from halab.access.console import run

    return run(found, node, log=log, lines=lines, force=force)
