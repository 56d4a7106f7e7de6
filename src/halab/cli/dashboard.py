"""halab dashboard, and the hidden dashboard-feed, which prints the same data."""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = options.prose(
    """A page in your browser: the cloud's health, what its clients notice, and a button for each fault.

Only this host can open it, and only by the address that is printed. A fault starts only after you confirm its victim.
Ctrl-C ends it."""
)

EPILOG = """Examples:

./halab dashboard

./halab dashboard --stack mine --port 8600

ssh -L 8600:localhost:8600 HOST            then the same address in the browser here"""


def register(app: typer.Typer) -> None:
    app.command("dashboard", help=HELP, epilog=EPILOG)(dashboard)
    app.command("dashboard-feed", hidden=True)(feed)


def dashboard(
    port: Annotated[
        int,
        typer.Option(metavar="PORT", min=0, max=65535, help="Listen on this port of 127.0.0.1; 0 takes a free one."),
    ] = 0,
    stack: options.Stack = options.DEFAULT_STACK,
) -> int:
    found = options.deployed(stack)
    from halab.dashboard.command import run

    return run(found, port)


def feed(stack: options.Stack = options.DEFAULT_STACK) -> int:
    """What a dashboard shows, as lines of JSON on stdout."""
    found = options.deployed(stack)
    from halab.dashboard.feed import run

    return run(found)
