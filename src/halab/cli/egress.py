"""halab egress: what the program's resource egress-router runs; not for people."""

from __future__ import annotations

from typing import Literal

import typer

from halab.cli import options


def register(app: typer.Typer) -> None:
    app.command("egress", hidden=True)(egress)


def egress(action: Literal["start", "stop"], stack: options.Stack = options.DEFAULT_STACK) -> int:
    """Start or stop a stack's egress router."""
    from halab.backend.network.egress import start, stop

    return start(stack) if action == "start" else stop(stack)
