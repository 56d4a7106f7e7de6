"""halab snapshot"""

from __future__ import annotations

import os
from typing import Annotated

import typer

from halab.cli import options
from halab.components.variant import StackError
from halab.embedded.hypervisor.paths import state_folder
from halab.errors import DONE, FAILED
from halab.screen.text import size

app = typer.Typer(
    help=options.prose(
        """Save a cloud (its disks, the engine's state, the RAM of VMs), and restore it.

All nodes are suspended together, so a snapshot is consistent across clusters, databases and queues. A verified
[bold]./halab up[/bold] saves a golden snapshot, which the next up of the same stack restores."""
    ),
    epilog="""Examples:

./halab snapshot save before                 the default stack; then break it

./halab snapshot restore before              also works after ./halab down

./halab snapshot restore golden              the unused cloud of the stack file

./halab snapshot list

More: docs/stacks.md""",
    no_args_is_help=True,
    context_settings={"help_option_names": ["-h", "--help"]},
)
Name = Annotated[str, typer.Argument(metavar="NAME", help="The snapshot's name; golden ones are golden-<key>.")]


@app.command("save")
def save(
    name: Annotated[str, typer.Argument(metavar="NAME", help="The snapshot's name: a-z, 0-9, '.', '_', '-'.")],
    stack: options.Stack = options.DEFAULT_STACK,
    as_it_is: Annotated[
        bool, typer.Option("--as-it-is", help="Save it even if it is not healthy, to study a fault later.")
    ] = False,
    as_json: options.Json = False,
) -> None:
    """Save the cloud of a stack; it keeps running."""
    with options.cloud(options.deployed(stack), as_json) as cloud:
        from halab.snapshot import display

        display.result(cloud.snapshot(name, as_it_is=as_it_is), "is saved as", as_json)


@app.command("restore")
def restore(
    name: Annotated[
        str,
        typer.Argument(metavar="NAME", help="A snapshot's name, or golden, which is built if it is missing."),
    ],
    stack: options.Stack = options.DEFAULT_STACK,
    overcommit: Annotated[bool, typer.Option("--overcommit", help="Continue even if memory or disk is short.")] = False,
    as_json: options.Json = False,
) -> None:
    """Restore a snapshot. The stack's running cloud is lost, unless the snapshot is refused as damaged."""
    with options.cloud(options.workspace(stack), as_json) as cloud:
        from halab.snapshot import display

        display.result(cloud.restore(name, overcommit=overcommit), "is restored from", as_json)


@app.command("list")
def listing(as_json: options.Json = False) -> None:
    """List all snapshots of this host, with their sizes."""
    from halab.snapshot import display

    display.listing(state_folder(), as_json=as_json)


@app.command("show")
def show(name: Name, stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> int:
    """Show a snapshot's contents, and verify its checksums."""
    found = options.workspace(stack)
    from halab.snapshot import command, display

    return DONE if display.show(command.find(found, name), as_json=as_json) else FAILED


@app.command("rm")
def remove(name: Name, stack: options.Stack = options.DEFAULT_STACK) -> None:
    """Remove a snapshot. A cloud that was restored from it keeps running."""
    try:
        freed = options.cloud(options.workspace(stack)).delete_snapshot(name)
    except StackError:  # snapshots outlive a stack that Python started without a file
        if not (name.startswith("golden-") or os.path.isdir(state_folder() / "snapshots" / stack / name)):
            raise
        from halab.snapshot import store

        freed = store.remove(store.find(state_folder(), stack, name))
    print(f"{name} is removed: {size(freed)} of disk freed")


@app.command("prune")
def prune(
    older_than: Annotated[
        str, typer.Option(metavar="AGE", help="Select snapshots unused for this long: 90m, 12h, 7d, 2w.")
    ] = "7d",
    named: Annotated[bool, typer.Option("--named", help="Select named snapshots too.")] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Remove what is shown.")] = False,
) -> None:
    """List unused golden snapshots and partial snapshots; with --yes, remove them."""
    from halab.snapshot import display

    display.prune(state_folder(), older_than, yes=yes, named=named)
