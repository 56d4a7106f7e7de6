"""halab down"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

import typer

from halab.cli import options
from halab.errors import DONE, FAILED

if TYPE_CHECKING:
    from halab.stack.workspace import Workspace
    from halab.up.down import DownResult

HELP = options.prose(
    """Delete a stack's cloud with all its data, and check that nothing is left.

It does not ask first. To keep the data, use ./halab stop or ./halab snapshot save instead.

Works on a stack that is up, half up, already down, or whose state is lost. Images and snapshots stay, as do the logs
and times of runs."""
)

EPILOG = """Examples:

./halab down

./halab down --stack mine --json

The last lines list the checks for leftovers: domains, volumes, pools, networks, bridges, namespaces, mounts, leases,
processes, keys. Anything left is listed and the exit code is 1."""


def down(
    stack: options.Stack = options.DEFAULT_STACK,
    verbose: options.Verbose = False,
    forget: Annotated[
        list[str] | None, typer.Option(metavar="HOST", help="Finish without this lab host, which will not return.")
    ] = None,
    as_json: options.Json = False,
) -> int:
    result = take_down(options.deployed(stack), verbose=verbose, as_json=as_json, forget=forget or ())
    if as_json:
        kept = [snapshot.name for snapshot in result.kept]
        document = {"stack": stack, "left": result.left, "not_ours": result.not_ours, "kept": kept}
        print(json.dumps({**document, "seconds": round(result.seconds, 1)}, indent=1))
    return FAILED if result.left else DONE


def take_down(
    workspace: Workspace, *, verbose: bool = False, as_json: bool = False, forget: Sequence[str] = ()
) -> DownResult:
    from halab.up.down import DownError, show

    try:
        result = options.cloud(workspace, as_json).down(verbose=verbose, forget=forget)
    except DownError as error:
        result = error.result
    if not as_json:
        show(result, options.reporter())
    return result
