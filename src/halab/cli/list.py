"""halab list"""

from __future__ import annotations

import typer

from halab import project
from halab.cli import options

HELP = options.prose(
    """List every stack on this host with its state, owner, age, nodes, memory, disk and hypervisor.

States: verified, up (running, but not verified), busy (a command is changing it), stopped (no node runs; up starts it),
interrupted (up continues it, down removes it), destroyed (by `pulumi destroy`; down removes its keys and logs), down.
The list includes stacks whose file is gone, and the running stacks of other users."""
)

EPILOG = """Examples:

./halab list

./halab list --json | jq -r '.stacks[] | select(.condition != "down") | .name'

RAM is the stack's current use. The last line gives the most that all nodes together may use."""


def register(app: typer.Typer) -> None:
    app.command("list", help=HELP, epilog=EPILOG)(list_)


def list_(as_json: options.Json = False) -> int:
    from halab.admission.listing import run

    return run(project.current(), as_json=as_json)
