"""halab fork"""

from __future__ import annotations

from typing import Annotated

import typer

from halab import project
from halab.cli import options
from halab.components.variant import stack_file

HELP = options.prose(
    """Have the same cloud a second time, beside the first: its golden cloud, or a snapshot, as a stack of its own.

Both live, and what happens to one does not happen to the other. Names and addresses inside are the same, which is why
the second one is always under the embedded hypervisor, in a network of its own."""
)

EPILOG = """Examples:

./halab fork collapsed mine                      the golden cloud of collapsed as stack mine

./halab fork collapsed mine --snapshot before    the same from a snapshot

./halab down --stack mine                        it goes, collapsed stays

It writes stacks/Pulumi.mine.yaml; a stack with addresses of its own is made by ./halab new."""


def register(app: typer.Typer) -> None:
    app.command("fork", help=HELP, epilog=EPILOG)(fork)


def fork(
    origin: Annotated[str, typer.Argument(metavar="STACK", help="The stack to copy.")],
    name: Annotated[str, typer.Argument(metavar="NAME", help="What the second stack is called.")],
    snapshot: Annotated[
        str | None, typer.Option(metavar="NAME", help="Copy this snapshot instead of the golden cloud.")
    ] = None,
    overcommit: Annotated[bool, typer.Option("--overcommit", help="Go on even if memory or disk is short.")] = False,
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
