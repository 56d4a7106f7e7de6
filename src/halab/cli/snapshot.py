"""halab snapshot"""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from halab import project
from halab.backend.hypervisor.paths import state_folder
from halab.cli import options
from halab.components.variant import StackError
from halab.errors import DONE, FAILED
from halab.screen.text import duration, size
from halab.snapshot import passphrase

if TYPE_CHECKING:
    from halab.stack.workspace import Workspace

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

./halab snapshot export before cloud.halab   then on another host: snapshot import cloud.halab

./halab snapshot list

More: docs/guides/stacks.md""",
    no_args_is_help=True,
    context_settings={"help_option_names": ["-h", "--help"]},
)
Name = Annotated[str, typer.Argument(metavar="NAME", help="The snapshot's name; golden ones are golden-<key>.")]
Overcommit = Annotated[bool, typer.Option("--overcommit", help="Continue even if memory or disk is short.")]
PassphraseFile = Annotated[
    Path | None,
    typer.Option(metavar="FILE", help=f"Read the passphrase from this file; default: ${passphrase.VARIABLE}, or ask."),
]


def _workspace(stack: str, name: str) -> Workspace:
    """A stack that came from Python or an import is described by its snapshot, also after `down`."""
    state = state_folder()
    if os.path.isdir(state / "snapshots" / stack / name):
        from halab.snapshot import command, store
        from halab.stack.record import refuse_newer

        if found := command.stack_of(store.named(state, stack, name), project.current(), state):
            refuse_newer(state, stack)
            return found
    return options.workspace(stack)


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
    overcommit: Overcommit = False,
    as_json: options.Json = False,
) -> None:
    """Restore a snapshot. The stack's running cloud is lost, unless the snapshot is refused as damaged."""
    with options.cloud(_workspace(stack, name), as_json) as cloud:
        from halab.snapshot import display

        display.result(cloud.restore(name, overcommit=overcommit), "is restored from", as_json)


@app.command("export")
def export(
    name: Name,
    file: Annotated[Path, typer.Argument(metavar="FILE", help="The file to create.")],
    stack: options.Stack = options.DEFAULT_STACK,
    passphrase_file: PassphraseFile = None,
    as_json: options.Json = False,
) -> None:
    """Write a snapshot, its images and its stack file into one encrypted file, for another host."""
    found = _workspace(stack, name)
    from halab.snapshot import command
    from halab.snapshot.transfer.export import require_new

    require_new(file)
    name = command.find(found, name).name
    done = options.cloud(found, as_json).export_snapshot(name, file, passphrase.obtain(passphrase_file, confirm=True))
    if as_json:
        document = {"stack": stack, "snapshot": name, "file": str(file), "bytes": done.bytes}
        print(json.dumps({**document, "seconds": round(done.seconds, 2)}, indent=1))
    else:
        rest = f" to {file} after {duration(done.seconds)} ({size(done.bytes)})"
        options.reporter().say(rest, "success", f"{name} is exported")


@app.command("import")
def import_(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="A file from ./halab snapshot export.")],
    stack: Annotated[
        str | None, typer.Option("--stack", "-s", metavar="NAME", help="The new stack's name; default: as exported.")
    ] = None,
    passphrase_file: PassphraseFile = None,
    start: Annotated[bool, typer.Option("--restore/--no-restore", help="Start the cloud too.")] = True,
    install: Annotated[
        bool, typer.Option("--install/--no-install", help="Set up halab's tools if they are missing, or refuse.")
    ] = True,
    overcommit: Overcommit = False,
    as_json: options.Json = False,
) -> None:
    """Check an exported file, keep it as a snapshot of a new stack, and restore it.

    The nodes run the sender's programs on this host, so import only from people you trust."""
    from halab.api import inputs
    from halab.snapshot import archive

    if stack is not None:
        inputs.folders(stack, None, None)
    archive.header(file)
    secret, reporter = passphrase.obtain(passphrase_file, confirm=False), options.reporter(as_json)
    from halab.api.cloud import Cloud
    from halab.snapshot import display

    done = Cloud.import_snapshot(
        file, secret, name=stack, restore=start, keep=True, overcommit=overcommit, install=install, progress=reporter
    ).source
    assert done is not None
    display.result(done, "is restored from" if start else "has the snapshot", as_json, file=str(file))
    reporter.say(
        f"next: ./halab {'status' if start else f'snapshot restore {done.snapshot.name}'} --stack {done.stack}"
    )


@app.command("list")
def listing(as_json: options.Json = False) -> None:
    """List all snapshots of this host, with their sizes."""
    from halab.snapshot import display

    display.listing(state_folder(), as_json=as_json)


@app.command("show")
def show(name: Name, stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> int:
    """Show a snapshot's contents, and verify its checksums."""
    found = _workspace(stack, name)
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
