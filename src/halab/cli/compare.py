"""halab compare"""

from __future__ import annotations

import secrets
from pathlib import Path
from typing import Annotated, Literal

import typer

from halab.cli import options
from halab.errors import RefusedError

HELP = options.prose(
    """Compare the outages that each fault causes: of the architectures, or of two stacks side by side.

Shows the results that ./halab fault run has stored on this host, and those in docs/comparison.json. With --run, halab
first brings each stack up, runs the faults in random order, and takes the stack down. So none of the stacks may be up.
It restores a cloud only after a run has failed.

Given two stacks, it shows how their files differ, the median and range of each probe's lost service on this host,
whether the runs support a difference, and on which settings it lies. That takes five runs of each stack, with victims
of the same role. It also writes all that as one HTML file."""
)

EPILOG = """Examples:

./halab compare

./halab compare collapsed mine --run --fault node-lost --runs 5

./halab compare --run --write             takes hours

./halab compare --run --stack collapsed --fault node-lost --runs 12

./halab compare --run --fault proxy-kill --baseline docs/comparison.json

Exit code 1 when a stack did not come up or did not recover from a fault, and on a regression against --baseline. A
missed goal is only reported."""


def compare(
    pair: Annotated[
        list[str] | None, typer.Argument(metavar="STACK", help="Two stacks; verdicts are about the second.")
    ] = None,
    stack: Annotated[
        list[str] | None, typer.Option("--stack", "-s", metavar="NAME", help="Compare this stack; default: all five.")
    ] = None,
    fault: Annotated[
        list[str] | None, typer.Option(metavar="NAME", help="Run only this fault; may be repeated.")
    ] = None,
    carry_out: Annotated[bool, typer.Option("--run", help="Run the faults first.")] = False,
    runs: Annotated[
        int, typer.Option(min=1, max=1000, metavar="N", help="Runs of each fault; node-lost hits every node anyway.")
    ] = 1,
    seed: Annotated[
        int | None, typer.Option(metavar="N", help="Repeat or resume the runs of an earlier --run.")
    ] = None,
    profile: Annotated[
        Literal["fast", "upstream", "patient"] | None, typer.Option(help="Run under this timer profile.")
    ] = None,
    baseline: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Fail if this host's results are worse than those in FILE.")
    ] = None,
    report: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Write two stacks' HTML file here; default: beside the results.")
    ] = None,
    write: Annotated[
        bool, typer.Option("--write", help="Write comparison.json, comparison.md and headline.svg in docs/.")
    ] = False,
    as_json: options.Json = False,
) -> int:
    from halab.compare.campaign import Campaign
    from halab.compare.command import run, run_pair
    from halab.components.variant import Variant
    from halab.components.variant.problems import shown

    if not carry_out and (runs != 1 or seed is not None or profile):
        raise RefusedError("--runs, --seed and --profile need --run")
    campaign = Campaign(fault or [], runs, secrets.randbelow(10**6) if seed is None else seed, profile or "")
    if pair:
        if len(pair) != 2 or pair[0] == pair[1]:
            raise RefusedError(
                f"STACK: {shown(' '.join(pair))}: two different stacks are needed; --stack takes any number"
            )
        if stack or write or baseline:
            raise RefusedError("--stack, --write and --baseline do not apply to two stacks side by side")
        first, second = map(options.workspace, pair)
        return run_pair(first, second, campaign, carry_out=carry_out, as_json=as_json, report=report)
    if report:
        raise RefusedError("--report needs two stacks side by side, as in ./halab compare plain mine")
    chosen = stack or list(Variant)
    found = {name: options.workspace(name) for name in dict.fromkeys([*Variant, *chosen] if write else chosen)}
    written = list(found.values()) if write else []
    compared = [found[name] for name in chosen]
    return run(compared, campaign, carry_out=carry_out, written=written, as_json=as_json, against=baseline)
