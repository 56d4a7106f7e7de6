"""halab release"""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from halab.cli import options

app = typer.Typer(
    help="List the releases of OpenStack, and renew the locks from which they are installed.",
    no_args_is_help=True,
    epilog="Examples: ./halab release list · ./halab release lock 2026.2 · docs: docs/guides/releases.md",
)


@app.command("list")
def list_(as_json: options.Json = False) -> int:
    """List the values of the stack file's key release, with their projects' versions."""
    from halab.image.renewal import show

    return show(as_json=as_json)


@app.command(
    "lock",
    epilog="Example: ./halab release lock 2026.2 --pin oslo.messaging==18.2.0 --output my.lock, and then "
    "release_lock: my.lock in the stack file. A running cloud takes a changed lock at its next up, node by node.",
)
def lock(
    release: Annotated[str, typer.Argument(metavar="RELEASE", help="A release that comes from wheels.")],
    output: Annotated[Path | None, options.output("Write a lock of your own, and leave halab's as it is.")] = None,
    pin: Annotated[
        list[str] | None, typer.Option(metavar="NAME==VERSION", help="Take this version; may be repeated.")
    ] = None,
) -> int:
    """Lock the newest versions of the release's projects, with the libraries of its release day and their hashes."""
    from halab.image.renewal import renew

    return renew(release, output, tuple(pin or ()))
