"""halab plugin: what the scripts in plugins/ run for the Pulumi CLI; not for people."""

from __future__ import annotations

import typer


def register(app: typer.Typer) -> None:
    # Pulumi passes its logging options on, and its own address last.
    app.command(
        "plugin", hidden=True, context_settings={"ignore_unknown_options": True, "help_option_names": ["--help"]}
    )(plugin)


def plugin(package: str, arguments: list[str]) -> int:
    """Serve halab's provider of a package to the Pulumi CLI."""
    from halab.stack.plugins import serve

    return serve(package, arguments[-1])
