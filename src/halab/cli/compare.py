"""halab compare"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options

HELP = options.prose(
    """Compare the architectures: the outages that each fault causes, and the time to build each cloud.

Shows the results that ./halab fault run has stored on this host, and those in docs/comparison.json. With --run, halab
first brings each stack up, runs every fault from a restored cloud, and takes the stack down."""
)

EPILOG = """Examples:

./halab compare

./halab compare --run --write             takes hours

./halab compare --run --stack collapsed --stack keepalived --fault vip-owner-off

Exit code 1 when a stack did not come up or did not recover from a fault. A missed goal is only reported."""


def compare(
    stack: Annotated[
        list[str] | None, typer.Option("--stack", "-s", metavar="NAME", help="Compare this stack; default: all five.")
    ] = None,
    fault: Annotated[
        list[str] | None, typer.Option(metavar="NAME", help="Run only this fault; may be repeated.")
    ] = None,
    carry_out: Annotated[bool, typer.Option("--run", help="Run the faults first.")] = False,
    write: Annotated[
        bool, typer.Option("--write", help="Write comparison.json, comparison.md and headline.svg in docs/.")
    ] = False,
    as_json: options.Json = False,
) -> int:
    from halab.compare.command import run
    from halab.components.variant import Variant

    chosen = stack or list(Variant)
    found = {name: options.workspace(name) for name in dict.fromkeys([*Variant, *chosen] if write else chosen)}
    written = list(found.values()) if write else []
    return run([found[name] for name in chosen], fault or [], carry_out=carry_out, written=written, as_json=as_json)
