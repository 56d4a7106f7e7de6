"""halab test"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = options.prose(
    """Run halab's own tests, tier by tier: lint, pure, recipe, program, engine, and the lab itself.

The lab tier brings up real clouds: all five architectures, each verified and hit by a fault; one with instances, which
loses a compute; and a small one of emulated VMs. It needs the host that `up` needs, and leaves your own stacks alone.
As root, the command first installs the programs that the tests use."""
)

EPILOG = """Examples:

./halab test --fast             without the lab tier

./halab test                    all, as CI does

./halab test --tier recipe      one tier; may be repeated

./halab test --all-variants     every architecture: up, verify, a fault, verify, down

HALAB_TEST_VARIANT=keepalived ./halab test --tier lab

The last line counts the tests of all tiers; exit code 1 when one failed."""


def register(app: typer.Typer) -> None:
    app.command("test", help=HELP, epilog=EPILOG)(run_tests)


def run_tests(
    fast: Annotated[bool, typer.Option("--fast", help="Skip the lab tier.")] = False,
    install: Annotated[
        bool, typer.Option("--install/--no-install", help="Install the programs that tests need, or skip those tests.")
    ] = True,
    _yes: Annotated[bool, typer.Option("--yes", "-y", help="Change nothing: test asks no question.")] = False,
    all_variants: Annotated[
        bool, typer.Option("--all-variants", help="Run only the five architectures: up, a fault, verify, down.")
    ] = False,
    tier: Annotated[list[str] | None, typer.Option(metavar="TIER", help="Run only this tier.")] = None,
) -> int:
    found = options.workspace(options.DEFAULT_STACK)
    from halab.selftest import run

    return run(found, fast=fast, install=install, only=tuple(tier or ()), all_variants=all_variants)
