"""What a cloud has to show once it is built: that it works, and that each of its VMs can be fenced."""

from __future__ import annotations

import asyncio
from contextlib import nullcontext
from dataclasses import replace

from rich.console import Console
from rich.text import Text

from halab.snapshot import golden
from halab.snapshot.store import Place
from halab.stack.hypervisors import Choice
from halab.stack.workspace import Record, Workspace
from halab.status import Report, failures, waiting
from halab.up.options import UpOptions
from halab.up.report import Accepted, Built, Parts


def accept(
    workspace: Workspace,
    options: UpOptions,
    hypervisor: Choice,
    built: Built,
    source: Place | None,
    parts: Parts,
    console: Console,
) -> Accepted:
    """Verify the cloud, keep it as a golden one, fire the fencing that never was, and say how it is then.

    `source`: the golden cloud that this up brought back. While a cloud is untouched, or nothing was done since it came
    back, nobody uses it: the proof may leave it in pieces, and it is brought back as it was. Any other cloud, and one
    that is not kept, has to recover by itself, and is verified once more.
    """
    missing = _unproven(workspace) if options.fence_proof else ()
    found = Accepted(True)
    if options.verify:
        with parts.timed("verification"):
            found = _verify(workspace, built, console, starting=source is not None or options.repair)
    if found.ok and found.checks and options.golden:
        with parts.timed("saving"):
            anew = options.fresh or (bool(missing) and workspace.untouched)
            found = replace(found, kept=golden.keep(workspace, hypervisor, console, anew=anew))
            if found.kept:
                found = _seen(found, _look(workspace, wait=True))
    if found.ok and missing and found.health and not found.health.healthy:
        console.print(f"the fence proof of {', '.join(missing)} is left to the next up of a healthy cloud")
    elif found.ok and missing:
        same = found.kept or (source if built.times is None else None)
        found = _prove(workspace, options, hypervisor, missing, same, found, parts, console)
    _tell(workspace, found, options, console)
    return found


def _prove(
    workspace: Workspace,
    options: UpOptions,
    hypervisor: Choice,
    missing: tuple[str, ...],
    same: Place | None,
    found: Accepted,
    parts: Parts,
    console: Console,
) -> Accepted:
    """`same`: a golden cloud that equals the running one, and is restored after the proof."""
    from halab.up import fencing

    with parts.timed("fencing"):
        with golden.returning(workspace, hypervisor, same, console) if same else nullcontext():
            proof = fencing.prove(workspace, missing, console, same, disposable=same is not None)
        found = replace(found, ok=len(proof) == len(missing), proof=proof, health=None)
        if found.ok and options.verify:
            found = _seen(found, _look(workspace, wait=True))
    if same and len(proof) < len(missing):
        console.print(
            f"the cloud is as it was before any VM was fenced; ./halab up --stack {workspace.stack} fences those again "
            "that did not come back, and leaves them as they are then"
        )
    if not same and found.ok and options.verify:
        with parts.timed("verification"):
            found = _check(workspace, found, console)
    return found


def _unproven(workspace: Workspace) -> tuple[str, ...]:
    """Nodes that can be fenced and whose fencing was never fired."""
    from halab.up.fence_proof import targets

    known = (workspace.record() or Record()).fenced
    return tuple(node for node in targets(workspace.topology) if node not in known)


def _verify(workspace: Workspace, built: Built, console: Console, *, starting: bool) -> Accepted:
    """A cloud that is unchanged since its last verification only has to serve; any other has to pass every check.

    `starting`: a restore or a repair may have started services.
    """
    switched_on = any(op == "update" and "domain:Domain::" in urn for op, urn, _ in built.summary.steps)
    if switched_on:
        console.print("nodes were switched on: waiting for their services (./halab status shows them)")
    found = Accepted(True)
    if switched_on or built.times is None:
        found = _seen(found, _look(workspace, wait=switched_on or starting))
    if not found.ok:
        return found
    if switched_on and found.health and found.health.history:
        asyncio.run(failures.clear_history(workspace))
    if built.times is None and (verified := (workspace.record() or Record()).verified):
        console.print(f"last verified {verified}; ./halab verify repeats every check")
        return found
    found = _check(workspace, found, console)
    # Verification does not see what a user has set by hand, such as an unmanaged resource.
    if found.ok and found.health is None and not workspace.untouched:
        return _seen(found, _look(workspace, wait=True))
    return found


def _check(workspace: Workspace, found: Accepted, console: Console) -> Accepted:
    """`found` with the result of a verification; after a failed one also with the health, which names the cause."""
    from halab.verify import command as verify

    report = verify.ask(workspace, console)
    checks = [{"check": one.check, "ok": one.ok, "evidence": one.evidence} for one in report.findings]
    return replace(found, ok=report.ok, checks=checks, health=found.health if report.ok else _look(workspace))


def _look(workspace: Workspace, *, wait: bool = False) -> Report:
    return asyncio.run(waiting.look(workspace, wait=wait))


def _seen(found: Accepted, health: Report) -> Accepted:
    return replace(found, ok=found.ok and health.serves, health=health)


def _tell(workspace: Workspace, found: Accepted, options: UpOptions, console: Console) -> None:
    """The last look's result. A cloud that does not serve no longer counts as verified."""
    stack, health = workspace.stack, found.health
    if not options.verify:
        console.print(f"health was not checked (--no-verify); ./halab status --stack {stack} shows it")
    elif health and not health.healthy:
        console.print(Text(waiting.summary(workspace.topology, health), "yellow" if health.serves else "red"))
        if not health.serves:
            workspace.note(verified="")
    elif health and not found.ok:
        console.print(f"every service answers, but checks failed; next: ./halab status --drift --stack {stack}")
    elif health:
        console.print(waiting.summary(workspace.topology, health))
