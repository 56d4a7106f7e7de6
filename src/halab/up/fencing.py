"""Fire the fencing of VMs once, in a controlled way, and note how long it took."""

from __future__ import annotations

import asyncio
import os

from rich.console import Console

from halab.snapshot import store
from halab.snapshot.store import Place
from halab.stack import cloud
from halab.stack.workspace import Workspace
from halab.up import fence_proof

#: VMs that may boot at once for each of the host's cores.
_EACH_CORE = 2


def prove(
    workspace: Workspace, nodes: tuple[str, ...], console: Console, kept: Place | None, *, disposable: bool
) -> dict[str, float]:
    """Node to seconds, for those of `nodes` whose fencing worked.

    Noted as it goes in the stack's record, and in that of `kept`, the golden cloud of the same, if there is one.
    `disposable`: that one is brought back afterwards, so that what was fenced need not work again.
    """
    after = "then the cloud is brought back as it is now" if disposable else "and has to come back"
    console.print(f"fencing: each of {len(nodes)} nodes is fenced once, {after} (--no-fence-proof: do not)")
    proven: dict[str, float] = {}

    def note(proof: fence_proof.Proof) -> None:
        if proof.problem or proof.fenced is None:
            console.print(f"{proof.node} by {proof.device}: {proof.problem}", style="bold red")
            return
        proven[proof.node] = proof.fenced
        record = workspace.record()
        workspace.note(fenced={**(record.fenced if record else {}), proof.node: proof.fenced})
        if kept is not None:
            store.note_fenced(kept, {proof.node: proof.fenced})
        console.print(f"{proof.node} fenced by {proof.device} in {proof.fenced:.1f} s, back after {proof.back:.0f} s")

    async def run() -> None:
        async with cloud.remote(workspace) as remote:
            abreast = _EACH_CORE * len(os.sched_getaffinity(0))
            await fence_proof.prove(
                workspace.topology, remote.run, nodes, abreast=abreast, disposable=disposable, done=note
            )

    asyncio.run(run())
    return proven
