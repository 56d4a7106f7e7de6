"""halab doctor"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options
from halab.components.variant import StackError
from halab.errors import REFUSED

HELP = options.prose(
    """Check whether this host can run a stack, and say how to fix each problem.

Checks the host's programs, hypervisor, KVM, memory and disk. Then lists the stack's nodes, images, expected build time,
networks and ports, any conflict with other stacks, and the mistakes in its stack file.

On Debian 12, Debian 13 and Ubuntu 24.04, --install installs the missing packages. On other systems it sets up halab's
own tools in its cache."""
)

EPILOG = """Examples:

./halab doctor

./halab doctor --stack mine

./halab doctor --install            asks before it installs

./halab doctor --yes                installs without asking

./halab doctor --json

Exit code 2 when a check fails; warnings do not count."""


def doctor(
    stack: options.Stack = options.DEFAULT_STACK,
    install: Annotated[bool, typer.Option("--install", help="Install what is missing.")] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Install without asking.")] = False,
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
