"""Faults on purpose: which there are, and what one does to a cloud."""

from __future__ import annotations

import asyncio
import json
import os
import secrets
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import asdict, dataclass

from rich.console import Console

from halab import children
from halab.admission import admission
from halab.errors import DONE, FAILED, HalabError, RefusedError
from halab.fault import display, faults, result
from halab.fault.experiment import Experiment
from halab.fault.faults import only
from halab.fault.result import Result
from halab.fault.scene import Fault, Scene
from halab.screen import text
from halab.snapshot import golden
from halab.stack import cloud, nodes
from halab.stack.workspace import Workspace


@dataclass(frozen=True, slots=True)
class FaultOptions:
    """`restore`: the snapshot to begin with, "" for the cloud as it is; `limit`: seconds until the cloud must be
    healthy; `seed`: of what is left to chance, None for a new one; `confirmed`: the only injection allowed, if any."""

    restore: str = "golden"
    seed: int | None = None
    limit: float = 1800.0
    json: bool = False
    confirmed: str = ""


def show(workspace: Workspace, *, as_json: bool) -> int:
    if as_json:
        print(json.dumps({"stack": workspace.stack, "faults": catalogue(workspace)}, indent=1))
    else:
        text.console().print(display.listing(workspace.topology, nodes.expected(workspace)))
    return DONE


def catalogue(workspace: Workspace) -> list[dict[str, object]]:
    """Every fault, for programs."""
    topology, domain_type = workspace.topology, nodes.expected(workspace)
    return [
        {
            "name": fault.name,
            "does": fault.does,
            "expects": fault.expects,
            "applies": not fault.why_not(topology, domain_type),
            "why_not": fault.why_not(topology, domain_type),
            "limitation": fault.limitation(domain_type),
            "goals": dict(fault.goals(topology)),
        }
        for fault in faults.FAULTS
    ]


def named(workspace: Workspace, name: str) -> Fault:
    """Raises RefusedError for a fault that there is not, or not in this topology."""
    try:
        fault = faults.find(name)
    except KeyError:
        known = ", ".join(fault.name for fault in faults.FAULTS)
        raise RefusedError(f"NAME: {name!r}: there are {known}") from None
    if lacking := fault.why_not(workspace.topology, nodes.expected(workspace)):
        raise RefusedError(f"NAME: {name!r}: not in stack {workspace.stack}: {lacking}")
    return fault


def run(workspace: Workspace, names: Sequence[str], options: FaultOptions) -> int:
    """Raises RefusedError for a fault that there is not, LockedError while another command changes the stack."""
    chosen = [named(workspace, name) for name in names]
    if options.confirmed:
        chosen = [only(fault, options.confirmed) for fault in chosen]
    console = text.console(error=options.json)
    with admission.under_fault(workspace):
        if options.restore:
            _restore(workspace, options.restore, console)
            # as the snapshot has it
            workspace = workspace.as_it_stands()
        return _carry_out(workspace, chosen, options, console)


def watch(workspace: Workspace, command: Sequence[str], options: FaultOptions) -> int:
    """A command in place of a fault; it starts when the probes are calm.

    Raises RefusedError for none, LockedError while another command changes the stack.
    """
    if not command:
        raise RefusedError(
            "COMMAND: none given; for example: ./halab fault watch -- ./halab replace controller-2 --yes"
        )
    with admission.under_fault(workspace):
        return _watch(workspace, command, options)


def _watch(workspace: Workspace, command: Sequence[str], options: FaultOptions) -> int:
    # it is begun before this process enters the stack's network, which the command must find by itself
    # in the caller's own environment: it is the caller's command
    begun = children.start(
        ["/bin/sh", "-c", 'read -r _ && exec "$@" </dev/null', "sh", *command],
        stdin=subprocess.PIPE,
        stdout=sys.stderr,
        text=True,
        env=os.environ,
    )

    async def inject(scene: Scene) -> tuple[str, ...]:
        scene.strike(f"begun: {' '.join(command)}")
        await asyncio.to_thread(begun.communicate, "go\n")
        if begun.returncode:
            raise HalabError(f"{' '.join(command)}: exit {begun.returncode}")
        return ()

    fault = Fault("watch", " ".join(command), "", inject, lambda topology: {}, may_reboot=True)
    with children.attended(begun):
        return _carry_out(workspace, [fault], options, text.console(error=options.json))


def _carry_out(workspace: Workspace, chosen: Sequence[Fault], options: FaultOptions, console: Console) -> int:
    hypervisor = cloud.reach(workspace)
    record = workspace.record()
    assert record is not None, "reach() refuses a stack without a record"
    seed = secrets.randbelow(2**31) if options.seed is None else options.seed
    uri = hypervisor.uri if hypervisor else record.hypervisor
    key = golden.known_key(workspace, "embedded" if hypervisor else "system")

    documents = []

    def keep(found: Result) -> None:
        path = result.write(workspace, found)
        if options.json:
            documents.append(asdict(found))
        else:
            console.print()
            console.print(display.outcome(found))
            console.print(f"kept in {path}")

    experiment = Experiment(workspace, uri, seed, key, options.limit, console)
    ok = False
    try:
        ok = asyncio.run(experiment.carry_out(chosen, keep))
    finally:
        if documents:
            several = {"ok": ok, "results": documents} if len(chosen) > 1 else {}
            print(json.dumps({**documents[-1], **several}, indent=1))
    return DONE if ok else FAILED


def _restore(workspace: Workspace, snapshot: str, console: Console) -> None:
    """A process of its own: this one must have a single thread when it enters the stack's network."""
    command = [str(workspace.project / "halab"), "snapshot", "restore", snapshot, "--stack", workspace.stack]
    done = children.run(command, stdout=sys.stderr)
    if done.returncode:
        raise (RefusedError if done.returncode == RefusedError.code else HalabError)(
            f"{workspace.stack}: the restore of {snapshot} failed with exit code {done.returncode}; "
            "no fault was injected; the first ./halab up of a cloud keeps a golden cloud, "
            "and --no-restore takes the cloud as it is"
        )
