"""halab host: what the program's resources host.attach and host.tunnels run; not for people."""

from __future__ import annotations

import sys
from typing import Literal

import typer

from halab.cli import options
from halab.errors import DONE, HalabError


def register(app: typer.Typer) -> None:
    app.command("host", hidden=True)(host)


def host(action: Literal["attach", "detach", "test"], stack: options.Stack = options.DEFAULT_STACK) -> int:
    """Attach or detach the lab host that stdin describes, or test the tunnels between all of them."""
    from halab.backend.hosts import attachment
    from halab.backend.hypervisor.paths import Paths

    paths = Paths.of(stack)
    if action == "test":
        attachment.require_tunnels(paths)
    elif action == "attach":
        attachment.attach(paths, attachment.parse(sys.stdin.read(), "stdin"))
    elif left := attachment.detach(paths, attachment.parse(sys.stdin.read(), "stdin")):
        raise HalabError(f"not removed: {', '.join(left)}; run ./halab down --stack {stack}")
    return DONE
