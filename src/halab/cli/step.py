"""halab step: the program's patient steps run it; not for people."""

from __future__ import annotations

import os
import sys
from typing import Annotated

import typer

from halab import project
from halab.cli import options

#: An upgrade starts dozens of these under any engine, and on a small host each start takes a core from its clients.
_NICENESS = 10


def register(app: typer.Typer) -> None:
    app.command("step", hidden=True)(step)


def step(
    name: str,
    command: Annotated[str, typer.Argument()] = "",
    stack: options.Stack = options.DEFAULT_STACK,
    build: str = "",
) -> int:
    """Run a command with the script on stdin on the step's node, or copy a build there."""
    os.nice(_NICENESS)
    from halab.access import patient
    from halab.stack.workspace import Workspace

    workspace = Workspace.deployed(project.ROOT, stack)
    return patient.upload(workspace, name) if build else patient.run(workspace, name, command, sys.stdin.read())
