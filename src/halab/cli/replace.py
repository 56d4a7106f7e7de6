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
    """Replace nodes by new ones with the same names and addresses, one at a time, while the cloud keeps serving.

The node goes into standby, leaves its clusters and is deleted. A new node with an empty disk joins them, and replace
waits until it is in sync. It first lists the affected members, votes and VIPs, and refuses if a quorum would be lost,
or data that only this node holds, such as a classic queue or a MyISAM table. A new node gets its role's current size
(memory, vcpus, disk), so replacing all nodes of a role resizes it."""
)

EPILOG = """Examples:

./halab replace controller-2

./halab replace compute-1 --yes --no-verify

./halab replace controller-1 controller-2 controller-3 --yes

Exit code 2 when a quorum or data would be lost; nothing was done then. ./halab up continues an interrupted replace."""


def replace(
    node: Annotated[list[str], typer.Argument(metavar="NODE", help="Names of nodes (./halab status lists them).")],
    stack: options.Stack = options.DEFAULT_STACK,
    engine: Annotated[Literal["auto", "cli", "embedded"], typer.Option(help="Use this engine, as up does.")] = "auto",
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do it without asking.")] = False,
    verify: Annotated[bool, typer.Option("--verify/--no-verify", help="Verify the cloud afterwards.")] = True,
    discard: Annotated[
        bool,
        typer.Option(
            "--discard-data",
            help="Continue even if the node alone holds data, or has servers that cannot move. Destroys that data, "
            "and stops those servers.",
        ),
    ] = False,
    as_json: options.Json = False,
) -> int:
    found = options.workspace(stack)
    from halab.access import ssh
    from halab.up import report

    for name in node:
        ssh.node(found.topology, name)
    several, documents, code = len(node) > 1, [], DONE
    if several and not yes and not _confirmed(", ".join(node)):
        raise RefusedError(f"replace {', '.join(node)}: not confirmed; nothing was done")
    with options.cloud(found, as_json) as cloud:
        for done, name in enumerate(node):
            confirm = None if yes or several else partial(_confirmed, name)
            try:
                result = cloud.replace(name, engine=engine, verify=verify, discard_data=discard, confirm=confirm)
            except (report.UpError, report.UpInterrupt) as error:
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
    return options.confirmed(f"replace {nodes}", f"replace {nodes}?")
