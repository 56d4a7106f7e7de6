"""halab image"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = """Build, list and update the nodes' images. They are built once per host from images/, and cached."""

app = typer.Typer(
    help=HELP,
    no_args_is_help=True,
    epilog="Examples: ./halab image build · ./halab image list · ./halab image build controller --rebuild · "
    "./halab image update",
)

Names = Annotated[
    list[str] | None, typer.Argument(metavar="NAME", help="Image names; the default is all of the stack's images.")
]


@app.command("build", epilog="Without --rebuild, an image is built again only if its sources changed.")
def build(
    names: Names = None,
    rebuild: Annotated[
        bool, typer.Option("--rebuild", help="Build cached images again, from today's packages.")
    ] = False,
    disks: Annotated[
        bool, typer.Option("--disks", help="Build disks for VMs, even if the nodes are containers.")
    ] = False,
    stack: options.Stack = options.DEFAULT_STACK,
) -> int:
    """Build the images that the cache lacks."""
    found = options.workspace(stack)
    from halab.stack.image import build as run

    return run(found, tuple(names or ()), rebuild=rebuild, disks=disks)


@app.command(
    "update",
    epilog="A stack keeps its images when the cache is rebuilt or cleaned. The next up rebuilds the nodes of the "
    "images that differ, and refuses where that would lose a quorum or data.",
)
def update(
    names: Names = None,
    undo: Annotated[bool, typer.Option("--undo", help="Cancel the update; keep the nodes' images.")] = False,
    stack: options.Stack = options.DEFAULT_STACK,
) -> int:
    """Switch a running stack to the current images at its next up."""
    found = options.workspace(stack)
    from halab.stack.image import update as run

    return run(found, tuple(names or ()), undo=undo)


@app.command("list")
def list_(stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> int:
    """List the stack's images with their key, path and size."""
    found = options.workspace(stack)
    from halab.stack.image import show

    return show(found, as_json=as_json)
