"""halab test"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options
from halab.errors import RefusedError
from halab.project import INSTALLED

HELP = options.prose(
    """Run halab's own tests: the linters, the quick tests, and the default cloud through up, a fault and down.

There are four levels: --fast, this default, --all and --long. Each says at its start what it builds and how long it
takes. Tests with clouds need the host that `up` needs, and leave your own stacks alone. As root, the tests run in a
Debian root in halab's cache, which has the programs that they use. Nothing is installed on the host."""
)

EPILOG = """Examples:

./halab test --fast             no cloud, and nothing is compiled

./halab test --all              what CI runs

./halab test --tier recipe      one tier of --all: lint, pure, recipe, program, engine or lab; may be repeated

./halab test --part faults      one part of --long; may be repeated

./halab test --long --resume    only the parts that have not passed yet

./halab test --benchmark hung   a measurement that no level has

./halab test --long --tier lab --match stock_export

./halab test --all-variants     every architecture: up, verify, a fault, verify, down

HALAB_TEST_VARIANT=keepalived ./halab test --tier lab

docs/internals/tests.md lists the parts and the benchmarks.

The last line counts the tests of all tiers; the exit code is 1 if a test failed."""


def register(app: typer.Typer) -> None:
    app.command("test", help=HELP, epilog=EPILOG)(run_tests)


def run_tests(
    fast: Annotated[bool, typer.Option("--fast", help="Run the linters and the quick tests; no cloud.")] = False,
    every: Annotated[bool, typer.Option("--all", help="Run what CI runs. A skipped test fails the run.")] = False,
    long: Annotated[bool, typer.Option("--long", help="Run --all, and then each part of the slowest tests.")] = False,
    install: Annotated[
        bool, typer.Option("--install/--no-install", help="Build the root with the tests' programs, or skip tests.")
    ] = True,
    _yes: Annotated[bool, typer.Option("--yes", "-y", help="Ignored; kept for compatibility.")] = False,
    all_variants: Annotated[
        bool, typer.Option("--all-variants", help="Run only the five architectures: up, a fault, verify, down.")
    ] = False,
    tier: Annotated[list[str] | None, typer.Option(metavar="TIER", help="Run only this tier.")] = None,
    match: Annotated[str, typer.Option(metavar="WORDS", help="Run only the tests that pytest's -k selects.")] = "",
    part: Annotated[
        list[str] | None,
        typer.Option("--part", "--benchmark", metavar="NAME", help="Run only this part of --long, or this benchmark."),
    ] = None,
    resume: Annotated[bool, typer.Option("--resume", help="Leave out the parts that have passed here.")] = False,
) -> int:
    if INSTALLED:
        raise RefusedError("test: the package has no tests; run ./halab test in a checkout")
    workspace = options.workspace(options.DEFAULT_STACK)
    from halab.selftest import levels
    from halab.selftest.command import Asked, run

    named = tuple(level for level, given in ((levels.FAST, fast), (levels.ALL, every), (levels.LONG, long)) if given)
    return run(workspace, Asked(named, tuple(tier or ()), match, all_variants, install, tuple(part or ()), resume))
