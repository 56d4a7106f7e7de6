"""halab doctor"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options
from halab.components.variant import StackError
from halab.errors import REFUSED

HELP = options.prose(
    """Check whether this host can run a stack, and say how to fix each problem.

Checks halab's tools, the kernel, the hypervisor, KVM, memory and disk. Then lists the stack's nodes, images, expected
build time, networks and ports, any conflict with other stacks, and the mistakes in its stack file.

--install sets up halab's tools in its cache, and offers to fetch the Pulumi CLI. It installs no package."""
)

EPILOG = """Examples:

./halab doctor

./halab doctor --stack mine

./halab doctor --install            asks before it fetches the CLI

./halab doctor --yes                does both without asking

./halab doctor --json

Exit code 2 when a check fails; warnings do not count."""


def doctor(
    stack: options.Stack = options.DEFAULT_STACK,
    install: Annotated[bool, typer.Option("--install", help="Set up what is missing.")] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Set it up without asking.")] = False,
    as_json: options.Json = False,
) -> int:
    try:
        found = options.workspace(stack)
    except StackError as error:
        from halab.cli.mistakes import show

        show(stack, error, as_json=as_json)
        return REFUSED
    from halab.admission.doctor import run

    return run(found, install=install, yes=yes, as_json=as_json)
