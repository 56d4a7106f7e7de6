"""halab upgrade"""

from __future__ import annotations

import json
from dataclasses import asdict
from typing import Annotated

import typer

from halab.cli import options
from halab.errors import DONE, FAILED, RefusedError

HELP = options.prose(
    """Rehearse an upgrade of OpenStack, and report what clients noticed in each phase.

It saves a snapshot, sets release in the stack file, and runs the upgrade of ./halab up under the probes of ./halab
fault. The cloud stays upgraded; --back restores the snapshot. After --until, a failure or an interrupt, the same
command continues.

A POINT is a phase: checks, expand, keystone, glance, placement, neutron, cinder, nova, contract, unpin or migrations.
Or it is the moment at which a project's nodes run different releases, such as keystone.mixed."""
)

EPILOG = """Examples:

./halab upgrade 2026.1

./halab upgrade 2026.1 --fault vip-owner-off --at keystone.mixed

./halab upgrade 2026.1 --until keystone.mixed

./halab upgrade --back

Exit code 1 unless the verdict is pass. Docs: docs/guides/upgrade.md"""


def upgrade(
    release: Annotated[str, typer.Argument(metavar="RELEASE", help="The next release; see ./halab release list.")] = "",
    stack: options.Stack = options.DEFAULT_STACK,
    until: Annotated[str, typer.Option(metavar="POINT", help="Stop after this phase, or with mixed releases.")] = "",
    fault: Annotated[str, typer.Option(metavar="NAME", help="Inject this fault; see ./halab fault list.")] = "",
    at: Annotated[str, typer.Option(metavar="POINT", help="Inject it when this phase begins, or is mixed.")] = "",
    snapshot: Annotated[bool, typer.Option("--snapshot/--no-snapshot", help="Save the way back first.")] = True,
    back: Annotated[
        bool, typer.Option("--back", help="Restore that snapshot and its release; changes since it are lost.")
    ] = False,
    limit: Annotated[
        int, typer.Option(min=60, metavar="SECONDS", help="Fail if the cloud takes longer to be healthy again.")
    ] = 1800,
    strict: Annotated[bool, typer.Option("--strict", help="Exit with 1 if a probe loses more than 1 s.")] = False,
    as_json: options.Json = False,
) -> int:
    if back and (given := release or until or fault or at):
        raise RefusedError(f"--back: {given!r}: it takes no release, point or fault")
    if not back and not release:
        raise RefusedError("RELEASE: none given; for example: ./halab upgrade 2026.1")
    workspace = options.deployed(stack)
    from halab.snapshot import display as snapshots
    from halab.upgrade import display, go_back, rehearsal

    with options.cloud(workspace, as_json) as cloud:
        if back:
            snapshots.result(go_back(cloud), "is restored to", as_json)
            return DONE
        result = rehearsal.rehearse(cloud, release, until=until, fault=fault, at=at, snapshot=snapshot, timeout=limit)
    if as_json:
        cloud.reporter.console.print(display.last_line(result), soft_wrap=True)
        print(json.dumps(asdict(result), indent=1))
    else:
        for part in display.report(result, rehearsal.path(workspace, result)):
            cloud.reporter.console.print(part, crop=False, soft_wrap=not hasattr(part, "columns"))
    return DONE if result.ok and not (strict and result.missed) else FAILED
