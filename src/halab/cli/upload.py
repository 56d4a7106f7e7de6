"""halab upload: the program's step `own.upload` runs it; not for people."""

from __future__ import annotations

import typer

from halab import project


def register(app: typer.Typer) -> None:
    app.command("upload", hidden=True)(upload)


def upload(stack: str, node: str, digests: list[str]) -> None:
    """Copy bundles from the cache to a node."""
    from halab.access.upload import run
    from halab.stack.workspace import Workspace

    run(Workspace.deployed(project.ROOT, stack), node, digests)
