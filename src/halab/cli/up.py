"""halab up"""

from __future__ import annotations

import json
from typing import Annotated, Literal

import typer

from halab.cli import options
from halab.errors import DONE, FAILED

HELP = options.prose(
    """Bring a stack up, or apply the changes in its file, and verify it.

Checks the host (as root it installs missing packages), builds missing images, starts the hypervisor, creates the nodes,
runs their steps, verifies the cloud and saves a golden snapshot for later ups. The first time, it fences each node
once. After a failure or an interrupt, run it again to continue. On a healthy cloud it changes nothing.

A step that runs again resets halab's own configuration, and up first lists the affected CIB edits. Your own resources,
constraints and properties stay. It refuses to push the CIB during maintenance mode. --repair undoes all edits that
./halab status --drift lists, except changed packages.

It refuses a change that would lose a quorum, or data that only one node holds, and names the alternatives
(./halab replace, --at-once)."""
)

EPILOG = """Examples:

./halab up                                    the default stack, collapsed

./halab up --no-verify --no-fence-proof       only build

./halab up --until pacemaker.ready            stop after a step (see ./halab graph --kind steps)

./halab up --repair                           also undo edits of files, units and the CIB

./halab up --json > up.json                   the result and every step's time, for a program

./halab graph --kind times --format svg > up.svg     afterwards: where the time went, as a picture

Ctrl-C once lets running steps finish and stops; twice aborts them. Logs: ./halab logs."""


def up(
    stack: options.Stack = options.DEFAULT_STACK,
    engine: Annotated[
        Literal["auto", "cli", "embedded"],
        typer.Option(help="Use the Pulumi CLI or halab's own engine; auto takes an installed CLI for VMs."),
    ] = "auto",
    until: Annotated[
        list[str] | None, typer.Option(metavar="STEP", help="Run only this step and what it needs; may be repeated.")
    ] = None,
    verify: Annotated[bool, typer.Option("--verify/--no-verify", help="Check that the cloud works.")] = True,
    fence_proof: Annotated[
        bool, typer.Option("--fence-proof/--no-fence-proof", help="Fence each node once, on the first up.")
    ] = True,
    install: Annotated[
        bool, typer.Option("--install/--no-install", help="Set up halab's tools if they are missing, or refuse.")
    ] = True,
    _yes: Annotated[bool, typer.Option("--yes", "-y", help="Ignored; kept for compatibility.")] = False,
    checks: Annotated[bool, typer.Option("--doctor/--no-doctor", help="Check the host first.")] = True,
    refresh: Annotated[
        bool, typer.Option("--refresh", help="Compare the state with libvirt first, and repair what differs.")
    ] = False,
    repair: Annotated[
        bool,
        typer.Option(
            "--repair",
            help="Undo edits of files, units and the CIB, and restart their services. Forget former nodes.",
        ),
    ] = False,
    times: Annotated[
        bool, typer.Option("--times", help="End with the times of the stages, the slowest steps and the critical path.")
    ] = False,
    every_step: Annotated[bool, typer.Option("--all-times", help="Like --times, with every step.")] = False,
    parallel: Annotated[int, typer.Option(min=1, metavar="N", help="Run this many operations at once.")] = 64,
    overcommit: Annotated[bool, typer.Option("--overcommit", help="Continue even if memory or disk is short.")] = False,
    at_once: Annotated[
        bool,
        typer.Option(
            "--at-once",
            help="Rebuild nodes even if a quorum is lost, or servers cannot move. Destroys the nodes' data, and stops "
            "those servers.",
        ),
    ] = False,
    keep: Annotated[bool, typer.Option("--golden/--no-golden", help="Save a golden snapshot for later ups.")] = True,
    fresh: Annotated[
        bool, typer.Option("--fresh", help="Build from scratch even if a golden snapshot exists.")
    ] = False,
    verbose: options.Verbose = False,
    as_json: options.Json = False,
) -> int:
    cloud = options.cloud(options.workspace(stack), as_json)
    from halab.up import report

    try:
        result = cloud.update(
            engine=engine,
            until=tuple(until or ()),
            verify=verify,
            fence_proof=fence_proof,
            doctor=checks,
            install=install,
            refresh=refresh,
            repair=repair,
            verbose=verbose,
            parallel=parallel,
            overcommit=overcommit,
            at_once=at_once,
            golden=keep,
            fresh=fresh,
        )
    except (report.UpError, report.UpInterrupt) as error:
        result = error.result
    console = options.reporter(as_json).console
    if times or every_step:
        report.show_times(result, console, every_step=every_step)
    report.show(result, console, advice=not as_json)
    if as_json:
        print(json.dumps(report.document(result), indent=1))
    return DONE if result.ok else FAILED
