"""halab env"""

from __future__ import annotations

from typing import Annotated, Literal

import typer

from halab.cli import options

HELP = options.prose(
    """Use OpenStack's clients on this host, as admin of the cloud or as its demo user.

Runs a command in the cloud's network, with its host names, the OS_* login and its CA. Without a command, prints shell
commands that point openstack at the cloud."""
)

EPILOG = """Examples:

eval "$(./halab env)"; openstack catalog list

./halab env -- openstack catalog list          the same, in one step

./halab env --stack mine -- bash               every program reaches the cloud there

./halab env --demo -- openstack server list    as a member of the project demo

./halab env --format clouds.yaml               for another machine; shows the password

./halab env --format ssh-config >ssh.conf      for ssh -F, scp, rsync and Ansible

The exit code is that of the command."""


def register(app: typer.Typer) -> None:
    app.command("env", help=HELP, epilog=EPILOG, context_settings={"allow_interspersed_args": False})(env)


def env(
    command: Annotated[
        list[str] | None, typer.Argument(metavar="COMMAND", help="Run it in the cloud's network.")
    ] = None,
    format_: Annotated[
        Literal["clouds.yaml", "openrc", "ssh-config"] | None,
        typer.Option("--format", help="Print this document instead."),
    ] = None,
    demo: Annotated[bool, typer.Option("--demo", help="Log in as demo, in a cloud with instances.")] = False,
    stack: options.Stack = options.DEFAULT_STACK,
) -> int:
    if command and format_:
        raise typer.BadParameter("prints a document, and runs no COMMAND", param_hint="--format")
    found = options.deployed(stack)
    from halab.access.env import run

    return run(found, format_, tuple(command or ()), demo=demo)
