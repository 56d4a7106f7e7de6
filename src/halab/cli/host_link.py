"""halab host-link: what the program's resource of that name runs; not for people."""

from __future__ import annotations

from typing import Literal

import typer

from halab.cli import options


def register(app: typer.Typer) -> None:
    app.command("host-link", hidden=True)(host_link)


def host_link(action: Literal["start", "stop"], stack: options.Stack = options.DEFAULT_STACK) -> None:
    """Connect this host to a cloud's network, or disconnect it."""
    from halab.backend.hypervisor import Hypervisor
    from halab.backend.network.host_link import connect

    if action == "start":
        connect(options.deployed(stack).topology, Hypervisor(stack))
    else:
        Hypervisor(stack).unlink_host()
