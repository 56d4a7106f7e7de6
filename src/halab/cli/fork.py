"""halab fork"""

from __future__ import annotations

from typing import Annotated

import typer

from halab import project
from halab.cli import options
from halab.components.variant import stack_file

HELP = options.prose(
    """Restore a stack's golden snapshot, or a named one, as a second stack beside the first.

The two clouds are independent. They have the same names and addresses inside, so a fork always runs on the embedded
hypervisor, in its own network namespace."""
)

EPILOG = """Examples:

./halab fork collapsed mine                      the golden snapshot of collapsed as stack mine

./halab fork collapsed mine --snapshot before    the same from a snapshot

./halab down --stack mine                        removes only the fork

It writes stacks/Pulumi.mine.yaml; ./halab new makes a stack with its own addresses."""


def fork(
    origin: Annotated[str, typer.Argument(metavar="STACK", help="The stack to copy.")],
    name: Annotated[str, typer.Argument(metavar="NAME", help="The name of the new stack.")],
    snapshot: Annotated[
        str | None, typer.Option(metavar="NAME", help="Copy this snapshot instead of the golden one.")
    ] = None,
    overcommit: Annotated[bool, typer.Option("--overcommit", help="Continue even if memory or disk is short.")] = False,
    as_json: options.Json = False,
) -> None:
    with options.cloud(options.workspace(origin), as_json) as cloud:
        from halab.snapshot import display

        forked = cloud.fork(name, snapshot or "golden", overcommit=overcommit, keep=True, file=True)
    assert forked.source, "a fork has a source"
    file = stack_file(project.current(), name)
    display.result(forked.source, "is up from", as_json, of=origin, file=str(file))
    if not as_json:
        print(
            f"  its file: {file.relative_to(project.current())}; next: ./halab status · ./halab down   (--stack {name})"
        )
