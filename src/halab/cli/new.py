"""halab new"""

from __future__ import annotations

from typing import Annotated

import typer

from halab import project
from halab.cli import options
from halab.components.variant import Variant

HELP = options.prose(
    """Create stacks/Pulumi.NAME.yaml as a copy of one of the five architectures.

The name determines the stack's addresses, bridges and VRIDs. If its networks would overlap those of another stack, the
host's routes or libvirt, free ones are written into the file. An existing stack is never overwritten."""
)

EPILOG = """Examples:

./halab new mine

./halab new mine --variant keepalived

./halab new small --set roles.controller.memory=2560 --set roles.compute.count=2

Git ignores new stack files; use `git add -f` to commit one."""


def new(
    name: Annotated[str, typer.Argument(metavar="NAME", help="The stack's name: a-z, 0-9 and -.")],
    variant: Annotated[Variant, typer.Option(help="Start from this architecture.")] = Variant.COLLAPSED,
    settings: Annotated[
        list[str] | None, typer.Option("--set", metavar="KEY=VALUE", help="Give a key another value; may be repeated.")
    ] = None,
) -> int:
    from halab.admission.new import run

    return run(project.current(), name, variant, tuple(settings or ()))
