"""What a cloud has to show once it is built: that it works, and that each of its VMs can be fenced."""

from __future__ import annotations

import asyncio
from contextlib import nullcontext, suppress

from rich.console import Console

from halab.errors import HalabError
from halab.snapshot import golden
from halab.snapshot.store import Place
from halab.stack.hypervisors import Choice
from halab.stack.workspace import Record, Workspace
from halab.status import command as status
from halab.up.options import UpOptions
from halab.up.report import Accepted, Built, Checks, Parts


def accept(
    workspace: Workspace,
    options: UpOptions,
    hypervisor: Choice,
    built: Built,
    source: Place | None,
    parts: Parts,
    console: Console,
) -> Accepted:
    """Verify the cloud, keep it as a golden one, and fire the fencing that never was.

    `source`: the golden cloud that this up brought back. Where it was never handed over, or nothing was done since that
    came back, nobody uses the cloud yet: the proof may leave it in pieces, and it is brought back as it was. Any other,
    and one that is not kept, has to recover by itself, and is asked once more.
    """
    missing = _unproven(workspace) if options.fence_proof else ()
    first = bool(missing) and not (workspace.record() or Record()).used
    ok = True
    checks: Checks = ()
    if options.verify:
        with parts.timed("verification"):
            ok, checks = _verify(workspace, built, console)
    kept: Place | None = None
    if ok and checks and options.golden:
        with parts.timed("saving"):
            kept = golden.keep(workspace, hypervisor, console, anew=options.fresh or first)
    if not ok or not missing:
        return Accepted(ok, checks, kept=kept)
    from halab.up import fencing

    same = kept if kept and first else source if built.times is None else None
    with parts.timed("fencing"), golden.returning(workspace, hypervisor, same, console) if same else nullcontext():
        proof = fencing.prove(workspace, missing, console, same or kept, disposable=same is not None)
    ok = len(proof) == len(missing)
    if same and not ok:
        console.print(
            f"the cloud is as it was before any VM was fenced; ./halab up --stack {workspace.stack} fences those again "
            "that did not come back, and leaves them as they are then"
        )
    if not same and ok and options.verify:
        with parts.timed("verification"):
            ok, checks = _ask(workspace, console)
    return Accepted(ok, checks, proof, kept)


def _unproven(workspace: Workspace) -> tuple[str, ...]:
    """Nodes that can be fenced and whose fencing was never fired."""
    from halab.up.fence_proof import targets

    known = (workspace.record() or Record()).fenced
    return tuple(node for node in targets(workspace.topology) if node not in known)


def _verify(workspace: Workspace, built: Built, console: Console) -> tuple[bool, Checks]:
    """Ask the cloud, unless nothing has changed since it last answered well."""
    record = workspace.record()
    if built.times is None and record and record.verified:
        console.print(f"verified {record.verified} and unchanged since; ./halab verify asks again")
        return True, ()
    if any(op == "update" and "domain:Domain::" in urn for op, urn, _ in built.summary.steps):
        console.print("nodes were switched on: waiting for their services (./halab status shows them)")
        with suppress(HalabError):  # the verification says what is missing
            asyncio.run(status.until_healthy(workspace))
    return _ask(workspace, console)


def _ask(workspace: Workspace, console: Console) -> tuple[bool, Checks]:
    from halab.verify import command as verify

    report = verify.ask(workspace, console)
    return report.ok, [{"check": f.check, "ok": f.ok, "evidence": f.evidence} for f in report.findings]
