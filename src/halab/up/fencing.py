"""Fire the fencing of VMs once, in a controlled way, and note how long it took."""

from __future__ import annotations

import os

from halab.screen.progress import Reporter
from halab.snapshot import store
from halab.snapshot.store import Snapshot
from halab.stack.connection import Connection
from halab.stack.workspace import Workspace
from halab.up import fence_proof

#: VMs that may boot at once for each of the host's cores.
_EACH_CORE = 2


def prove(
    workspace: Workspace, nodes: tuple[str, ...], reporter: Reporter, kept: Snapshot | None, *, disposable: bool
) -> dict[str, float]:
    """Node to seconds, for those of `nodes` whose fencing worked.

    Noted as it goes in the stack's record, and in that of `kept`, the golden cloud of the same, if there is one.
    `disposable`: that one is brought back afterwards, so that what was fenced need not work again.
    """
    after = "then the cloud is brought back as it is now" if disposable else "and has to come back"
    reporter.say(f"fencing: each of {len(nodes)} nodes is fenced once, {after} (--no-fence-proof: do not)")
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
