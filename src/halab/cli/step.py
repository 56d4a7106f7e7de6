"""halab step: the program's patient steps run it; not for people."""

from __future__ import annotations

import sys
from typing import Annotated

import typer

from halab import project
from halab.cli import options


def register(app: typer.Typer) -> None:
    app.command("step", hidden=True)(step)


def step(
    name: str,
    command: Annotated[str, typer.Argument()] = "",
    stack: options.Stack = options.DEFAULT_STACK,
    build: str = "",
) -> int:
    """Run a command with the script on stdin on the step's node, or copy a build there."""
    from halab.access import patient
    from halab.stack.workspace import Workspace

    workspace = Workspace.deployed(project.ROOT, stack)
    return patient.upload(workspace, name) if build else patient.run(workspace, name, command, sys.stdin.read())
