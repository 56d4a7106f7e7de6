"""halab new"""

from __future__ import annotations

from typing import Annotated

import typer

from halab import project
from halab.cli import options
from halab.components.variant import Variant
from halab.components.variant.loading import example_files
from halab.errors import RefusedError

HELP = options.prose(
    """Create stacks/Pulumi.NAME.yaml as a copy of one of the five architectures, or of an example.

The name determines the stack's addresses, bridges and VRIDs. If its networks would overlap those of another stack, the
host's routes or libvirt, free ones are written into the file. An existing stack is never overwritten.
The file's first line points editors to stacks/halab.schema.json (see ./halab schema)."""
)

EPILOG = """Examples:

./halab new mine

./halab new mine --variant keepalived

./halab new mine --example full

./halab new small --set roles.controller.memory=2560 --set roles.compute.count=2

Git ignores new stack files; use `git add -f` to commit one."""


def new(
    context: typer.Context,
    name: Annotated[str, typer.Argument(metavar="NAME", help="The stack's name: a-z, 0-9 and -.")],
    variant: Annotated[Variant, typer.Option(help="Start from this architecture.")] = Variant.COLLAPSED,
    example: Annotated[
        str | None,
        typer.Option(metavar="NAME", help=f"Start from an example: {', '.join(example_files(project.ROOT))}."),
    ] = None,
    settings: Annotated[
        list[str] | None, typer.Option("--set", metavar="KEY=VALUE", help="Give a key another value; may be repeated.")
    ] = None,
) -> int:
    source = context.get_parameter_source("variant")
    if example is not None and source and source.name != "DEFAULT":
        raise RefusedError(f"--variant: {variant}: an example has its own architecture; give --variant or --example")
    from halab.admission.new import run

    return run(project.current(), name, variant, tuple(settings or ()), example)
