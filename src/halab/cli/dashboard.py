"""halab dashboard, and dashboard-feed: what it runs in the stack's network; not for people."""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = options.prose(
    """A page in your browser: how the cloud is, what its clients notice, and faults to begin by a button.

Only this host can open it, and only by the address that is printed. Nothing is changed before you confirm what is hit.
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
        int, typer.Option(min=0, max=65535, help="Listen on this port of 127.0.0.1; 0 takes a free one.")
    ] = 0,
    stack: options.Stack = options.DEFAULT_STACK,
) -> int:
    found = options.standing(stack)
    from halab.dashboard.command import run

    return run(found, port)


def feed(stack: options.Stack = options.DEFAULT_STACK) -> int:
    """What a dashboard shows, as lines of JSON on stdout."""
    found = options.standing(stack)
    from halab.dashboard.feed import run

    return run(found)
