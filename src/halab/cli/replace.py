"""halab replace"""

from __future__ import annotations

import json
import sys
import textwrap
from functools import partial
from typing import Annotated, Literal

import typer

from halab.cli import options
from halab.errors import DONE, FAILED, HalabError, RefusedError

HELP = options.prose(
    """Replace a node by a new VM of the same name and address, while the cloud works on; several one after the other.

The node stands by until nothing runs on it, leaves every cluster it is a member of, goes; a new VM with an empty disk
comes, joins again, and is waited for until it is in sync. Says first which members, votes and VIPs that touches, and
refuses where a quorum would be lost, or where the node alone holds data, such as a classic queue or a MyISAM table.
A changed size of a role (memory, vcpus, disk) is taken over: with all of them
named, a role is brought to its new size, each node when the one before is in sync."""
)

EPILOG = """Examples:

./halab replace controller-2

./halab replace compute-1 --yes --no-verify

./halab replace controller-1 controller-2 controller-3 --yes

Exit code 2 when a quorum or data would be lost; nothing was done then. Interrupted or failed: ./halab up goes on."""


def register(app: typer.Typer) -> None:
    app.command("replace", help=HELP, epilog=EPILOG)(replace)


def replace(
    node: Annotated[list[str], typer.Argument(metavar="NODE", help="Names of nodes (./halab status lists them).")],
    stack: options.Stack = options.DEFAULT_STACK,
    engine: Annotated[Literal["auto", "cli", "embedded"], typer.Option(help="Use this engine, as up does.")] = "auto",
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do it without asking.")] = False,
    verify: Annotated[bool, typer.Option("--verify/--no-verify", help="Verify the cloud afterwards.")] = True,
    discard: Annotated[
        bool, typer.Option("--discard-data", help="Go on even if the node alone holds data. Destroys that data.")
    ] = False,
    as_json: options.Json = False,
) -> int:
    found = options.workspace(stack)
    from halab.stack import ssh
    from halab.up import report

    for name in node:
        ssh.node(found, name)
    several, documents, code = len(node) > 1, [], DONE
    if several and not yes and not _confirmed(", ".join(node)):
        raise RefusedError(f"replace {', '.join(node)}: not confirmed; nothing was done")
    with options.cloud(found, as_json) as cloud:
        for done, name in enumerate(node):
            confirm = None if yes or several else partial(_confirmed, name)
            try:
                result = cloud.replace(name, engine=engine, verify=verify, discard_data=discard, confirm=confirm)
            except report.UpError as error:
                result, code = error.result, FAILED
            except HalabError as error:
                if not several:
                    raise
                result, code = None, error.code
                print(textwrap.indent(str(error), "halab: "), file=sys.stderr)
            if result:
                report.show(result, options.reporter(as_json).console, advice=not as_json)
                documents.append(report.document(result))
            if code and several:
                left = " ".join(node[done:])
                print(f"not replaced: {left}; to continue: ./halab replace {left} --stack {stack}", file=sys.stderr)
                break
    if as_json and documents:
        print(json.dumps({**documents[-1], "ok": not code, **({"results": documents} if several else {})}, indent=1))
    return code


def _confirmed(nodes: str) -> bool:
    if not sys.stdin.isatty():
        raise RefusedError(f"replace {nodes}: needs a confirmation, and there is no terminal: use --yes")
    return typer.confirm(f"replace {nodes}?", err=True)
