"""halab image"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = """The nodes' images: one per package set, built from images/ once per host and cached by content."""

app = typer.Typer(
    help=HELP,
    no_args_is_help=True,
    epilog="Examples: ./halab image build · ./halab image list · ./halab image build controller --rebuild · "
    "./halab image update",
)

Names = Annotated[list[str] | None, typer.Argument(metavar="NAME", help="Images; all that the stack uses if none.")]


@app.command("build", epilog="An image whose lists and scripts have not changed is not built again; --rebuild does.")
def build(
    names: Names = None,
    rebuild: Annotated[
        bool, typer.Option("--rebuild", help="Build cached images again, from today's packages.")
    ] = False,
    disks: Annotated[
        bool, typer.Option("--disks", help="Build what VMs boot, also where nodes are containers.")
    ] = False,
    stack: options.Stack = options.DEFAULT_STACK,
) -> int:
    """Build what is missing, with a progress bar."""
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
    undo: Annotated[bool, typer.Option("--undo", help="Keep the images that the nodes run on after all.")] = False,
    stack: options.Stack = options.DEFAULT_STACK,
) -> int:
    """Have a running stack take today's images at its next up."""
    found = options.workspace(stack)
    from halab.stack.image import update as run

    return run(found, tuple(names or ()), undo=undo)


@app.command("list")
def list_(stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> int:
    """The images the stack uses: key, path, size, whether built."""
    found = options.workspace(stack)
    from halab.stack.image import show

    return show(found, as_json=as_json)
