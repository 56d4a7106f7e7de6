"""halab bench"""

from __future__ import annotations

from typing import Annotated, Literal

import typer

from halab.cli import options

HELP = options.prose(
    """Time halab's commands on this host, and compare them with a baseline from the same run.

WHAT is any of preview, graph, cluster, up, restore, fork, requests, evacuation; the default is preview and graph. A
benchmark that needs a cloud builds a private stack, bench-STACK, and takes it down again. It does not touch your
stacks, and is refused if the host lacks the memory."""
)

EPILOG = """Examples:

./halab bench                                 preview and graph, against computing the plan alone

./halab bench up                              a cold up, against running its steps one at a time

./halab bench up --baseline emulated          up, preview, fork, a fault, down and up again, against emulated VMs

./halab bench up --baseline computed          against the sum of its step times, without a second run

./halab bench up --baseline core -s trial     time and memory, against the control plane alone

./halab bench restore fork                    against a cold up

./halab bench cluster                         corosync, Pacemaker and the CIB on three new nodes; no baseline

./halab bench requests -s instances           a port, a volume and a server after a node's loss, against no loss

./halab bench evacuation -s instances         an instance's outage after its compute's loss; no baseline

./halab bench preview --repeat 20 --json | jq '.results[].figure.median'

Results and logs are saved in $HALAB_STATE/bench. docs/reference/measured.md explains the figures."""


def bench(
    what: Annotated[list[str] | None, typer.Argument(metavar="WHAT", help="The benchmarks to run.")] = None,
    repeat: Annotated[
        int | None, typer.Option(min=1, max=1000, metavar="N", help="Measure N times and report the median.")
    ] = None,
    baseline: Annotated[
        Literal["serial", "computed", "core", "emulated", "none"],
        typer.Option(
            help="Compare `up` with a serial run, the sum of its steps, or the control plane alone. With emulated or "
            "none, time each command of a cloud's life cycle, against emulated VMs or without a baseline."
        ),
    ] = "serial",
    stack: options.Stack = options.DEFAULT_STACK,
    as_json: options.Json = False,
) -> int:
    found = options.workspace(stack)
    from halab.bench.command import run

    return run(found, tuple(what or ()), repeat, baseline, as_json=as_json)
