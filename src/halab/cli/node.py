"""halab node"""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Annotated

import typer

from halab.cli import options
from halab.errors import RefusedError

if TYPE_CHECKING:
    from halab.api.node import Node
    from halab.fault.verbs import Verbs

HELP = options.prose(
    """Power nodes off and on, reboot or freeze them, or cut their network.

The effect lasts until the opposite verb, ./halab up or a restore. To measure it, use ./halab fault watch."""
)

EPILOG = """Examples:

./halab node off controller-1

./halab node cut controller-1 --from controller-2 --from controller-3

./halab fault watch --goal token=5 -- ./halab node freeze controller-2"""

app = typer.Typer(help=HELP, epilog=EPILOG, no_args_is_help=True)
Names = Annotated[list[str], typer.Argument(metavar="NODE", help="Names of nodes (./halab status lists them).")]
Wait = Annotated[bool, typer.Option("--wait/--no-wait", help="Wait until the nodes answer SSH; services start later.")]


@contextmanager
def _verbs(
    stack: str, as_json: bool, names: Sequence[str], others: Sequence[str] = ()
) -> Iterator[tuple[Verbs, list[Node], list[Node]]]:
    workspace = options.deployed(stack)
    from halab.access import ssh
    from halab.stack import connection

    near, far = (dict.fromkeys(ssh.node(workspace.topology, name).name for name in side) for side in (names, others))
    if both := sorted(near.keys() & far.keys()):
        raise RefusedError(f"--from: {', '.join(both)}: a node can be on only one side of a cut")
    connection.running(workspace)
    from halab.admission import admission
    from halab.fault.verbs import Verbs

    with admission.under_fault(workspace), options.cloud(workspace, as_json) as cloud:
        verbs = Verbs(cloud, options.reporter(as_json).say)
        yield verbs, list(map(cloud.node, near)), list(map(cloud.node, far))
        if as_json:
            print(json.dumps({"stack": stack, "nodes": verbs.states()}, indent=1))


@app.command()
def off(names: Names, stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> None:
    """Cut the power, without a shutdown. The nodes stay off, even when their cluster fences them."""
    with _verbs(stack, as_json, names) as (verbs, nodes, _):
        verbs.off(nodes)


@app.command()
def on(
    names: Names, stack: options.Stack = options.DEFAULT_STACK, wait: Wait = True, as_json: options.Json = False
) -> None:
    """Power the nodes on."""
    with _verbs(stack, as_json, names) as (verbs, nodes, _):
        verbs.on(nodes, wait=wait)


@app.command()
def reboot(
    names: Names, stack: options.Stack = options.DEFAULT_STACK, wait: Wait = True, as_json: options.Json = False
) -> None:
    """Run systemctl reboot on all of these nodes at once."""
    with _verbs(stack, as_json, names) as (verbs, nodes, _):
        verbs.reboot(nodes, wait=wait)


@app.command()
def freeze(names: Names, stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> None:
    """Pause the nodes, which keep their memory. A cluster fences and restarts a frozen member."""
    with _verbs(stack, as_json, names) as (verbs, nodes, _):
        verbs.freeze(nodes)


@app.command()
def thaw(names: Names, stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> None:
    """Resume frozen nodes."""
    with _verbs(stack, as_json, names) as (verbs, nodes, _):
        verbs.thaw(nodes)


@app.command()
def cut(
    names: Names,
    others: Annotated[
        list[str] | None,
        typer.Option(
            "--from", metavar="NODE", help="Cut only the traffic with this node; may be repeated. Needs root."
        ),
    ] = None,
    stack: options.Stack = options.DEFAULT_STACK,
    as_json: options.Json = False,
) -> None:
    """Cut the nodes off from all nodes and clients, or only from some nodes."""
    with _verbs(stack, as_json, names, others or ()) as (verbs, nodes, far):
        verbs.cut(nodes, far)


@app.command()
def join(names: Names, stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> None:
    """Remove every cut that has one of these nodes on either side."""
    with _verbs(stack, as_json, names) as (verbs, nodes, _):
        verbs.join(nodes)
