"""halab plugin: what the scripts in plugins/ run for the Pulumi CLI; not for people."""

from __future__ import annotations

import typer


def register(app: typer.Typer) -> None:
    app.command("plugin", hidden=True)(plugin)


def plugin(package: str, arguments: list[str]) -> int:
    """Serve halab's provider of a package to the Pulumi CLI, which passes logging options, and its address last."""
    from halab.backend.plugins import serve

    return serve(package, arguments[-1])
