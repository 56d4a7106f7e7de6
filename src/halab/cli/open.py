"""halab open"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = options.prose(
    """Open Horizon, the APIs and the instances' consoles to your browser.

Listens on one port of 127.0.0.1, and prints each service's address and the SSH command that brings that port to your
own machine. The browser needs no certificate and no proxy setting. Ctrl-C ends it."""
)

EPILOG = """Examples:

./halab open

./halab open --stack mine --port 8700"""


def register(app: typer.Typer) -> None:
    app.command("open", help=HELP, epilog=EPILOG)(open_)


def open_(
    port: Annotated[
        int,
        typer.Option(metavar="PORT", min=0, max=65535, help="Listen on this port of 127.0.0.1; 0 takes a free one."),
    ] = 0,
    stack: options.Stack = options.DEFAULT_STACK,
) -> int:
    found = options.deployed(stack)
    from halab.access.portal.command import run

    return run(found, port)
