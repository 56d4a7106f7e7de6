"""The acceptance of a built cloud: it has to work, and each of its nodes has to be fenceable."""

from __future__ import annotations

import os
from contextlib import nullcontext
from dataclasses import replace

from halab.screen.progress import Reporter
from halab.snapshot import golden, store
from halab.snapshot.store import Snapshot
from halab.stack.connection import Connection, connected
from halab.stack.hypervisors import Choice
from halab.stack.workspace import Record, Workspace
from halab.status import Report, failures, waiting
from halab.up import fence_proof
from halab.up.options import UpOptions
from halab.up.report import Accepted, Built, Parts
from halab.verify import command as verify

#: Nodes that may boot at once for each of the host's cores.
_EACH_CORE = 2


def accept(
    workspace: Workspace,
    options: UpOptions,
    hypervisor: Choice,
    built: Built,
    source: Snapshot | None,
    parts: Parts,
    reporter: Reporter,
) -> Accepted:
    """Verify the cloud, save it as a golden snapshot, test the fencing that is untested, and report its health.

    `source`: the golden snapshot that this up restored. An unused cloud is restored after the fence test. Any other
    cloud has to recover by itself, and is verified again.
    """
    missing = _unproven(workspace) if options.fence_proof else ()
    found = Accepted(True)
    if options.verify:
        with parts.timed("verification"):
            starting = source is not None or options.repair or "start" in parts.seconds
            found = _verify(workspace, built, reporter, starting=starting)
    if found.ok and found.checks and options.golden:
        with parts.timed("saving"):
            anew = options.fresh or (bool(missing) and workspace.untouched)
            found = replace(found, kept=golden.keep(workspace, hypervisor, reporter, anew=anew))
            if found.kept:
                found = _seen(found, waiting.health(workspace, wait=True))
    if found.ok and missing and found.health and not found.health.healthy:
        reporter.say(f"the fence proof of {', '.join(missing)} is postponed to the next up of a healthy cloud")
    elif found.ok and missing:
        same = found.kept or (source if built.times is None else None)
        found = _prove(workspace, options, hypervisor, missing, same, found, parts, reporter)
    _tell(workspace, found, options, reporter)
    return found


def _prove(
    workspace: Workspace,
    options: UpOptions,
    hypervisor: Choice,
    missing: tuple[str, ...],
    same: Snapshot | None,
    found: Accepted,
    parts: Parts,
    reporter: Reporter,
) -> Accepted:
    """`same`: a golden cloud that equals the running one, and is restored after the proof."""
    with parts.timed("fencing"):
        with golden.returning(workspace, hypervisor, same, reporter) if same else nullcontext():
            proof = fence(workspace, missing, reporter, same, disposable=same is not None)
        found = replace(found, ok=len(proof) == len(missing), proof=proof, health=None)
        if found.ok and options.verify:
            found = _seen(found, waiting.health(workspace, wait=True))
    if same and len(proof) < len(missing):
        reporter.say(
            f"the cloud was restored to its state before the fencing; ./halab up --stack {workspace.stack} fences the "
            "nodes that failed again, without a restore"
        )
    if not same and found.ok and options.verify:
        with parts.timed("verification"):
            found = _check(workspace, found, reporter)
    return found


def _unproven(workspace: Workspace) -> tuple[str, ...]:
    """The nodes whose fencing was never tested."""
    known = (workspace.record() or Record()).fenced
    return tuple(node for node in fence_proof.targets(workspace.topology) if node not in known)


def _verify(workspace: Workspace, built: Built, reporter: Reporter, *, starting: bool) -> Accepted:
    """A cloud that is unchanged since its last verification only has to serve; any other has to pass every check.

    `starting`: a restore, a repair or the end of a stop may have started services.
    """
    switched_on = any(op == "update" and "domain:Domain::" in urn for op, urn, _ in built.summary.steps)
    if switched_on:
        reporter.say("nodes were powered on: waiting for their services (./halab status shows them)")
    found = Accepted(True)
    if switched_on or built.times is None:
        found = _seen(found, waiting.health(workspace, wait=switched_on or starting))
    if not found.ok:
        return found
    if switched_on and found.health and found.health.history:
        connected(workspace, lambda connection: failures.clear_history(workspace))
    if built.times is None and (verified := (workspace.record() or Record()).verified):
        reporter.say(f"last verified {verified}; ./halab verify repeats every check")
        return found
    found = _check(workspace, found, reporter)
    # Verification does not see what a user has set by hand, such as an unmanaged resource.
    if found.ok and found.health is None and not workspace.untouched:
        return _seen(found, waiting.health(workspace, wait=True))
    return found


def _check(workspace: Workspace, found: Accepted, reporter: Reporter) -> Accepted:
    """`found` with the result of a verification; after a failed one also with the health, which names the cause."""
    with Connection(workspace) as connection:
        report = verify.run(connection, reporter, settling=verify.SETTLING)
    health = found.health if report.ok else waiting.health(workspace)
    return replace(found, ok=report.ok, checks=report.findings, health=health)


def _seen(found: Accepted, health: Report) -> Accepted:
    return replace(found, ok=found.ok and health.serves, health=health)


def _tell(workspace: Workspace, found: Accepted, options: UpOptions, reporter: Reporter) -> None:
    """Report the last status. A cloud that does not serve no longer counts as verified."""
    stack, health = workspace.stack, found.health
    if not options.verify:
        reporter.say(f"health was not checked (--no-verify); ./halab status --stack {stack} shows it")
    elif health and not health.healthy:
        reporter.say(waiting.summary(workspace.topology, health), "warning" if health.serves else "error")
        if not health.serves:
            workspace.note(verified="")
    elif health and not found.ok:
        reporter.say(f"every service answers, but checks failed; next: ./halab status --drift --stack {stack}")
    elif health:
        reporter.say(waiting.summary(workspace.topology, health))


def fence(
    workspace: Workspace, nodes: tuple[str, ...], reporter: Reporter, kept: Snapshot | None, *, disposable: bool
) -> dict[str, float]:
    """The seconds of each successful fencing, which are also recorded for the stack and in the snapshot `kept`.

    `disposable`: the cloud is restored afterwards, so the fenced nodes' services need not start.
    """
    after = "then the cloud is restored" if disposable else "and has to rejoin"
    reporter.say(f"fencing: each of {len(nodes)} nodes is fenced once, {after} (--no-fence-proof skips this)")
    proven: dict[str, float] = {}

    def note(proof: fence_proof.Proof) -> None:
        if proof.problem or proof.fenced is None:
            reporter.say(f"{proof.node} by {proof.device}: {proof.problem}", "error")
            return
        proven[proof.node] = proof.fenced
        record = workspace.record()
        workspace.note(fenced={**(record.fenced if record else {}), proof.node: proof.fenced})
        if kept is not None:
            store.note_fenced(kept, {proof.node: proof.fenced})
        reporter.say(f"{proof.node} fenced by {proof.device} in {proof.fenced:.1f} s, back after {proof.back:.0f} s")

    abreast = _EACH_CORE * len(os.sched_getaffinity(0))
    with Connection(workspace) as connection:
        run = connection.remote.run
        connection.wait(
            fence_proof.prove(workspace.topology, run, nodes, abreast=abreast, disposable=disposable, done=note)
        )
    return proven
