"""Stacks that went by Pulumi's own `destroy`: no VM is left, but what halab keeps beside them is."""

from __future__ import annotations

from pathlib import Path

from halab.embedded.engine.lock import held
from halab.embedded.hypervisor.paths import Paths
from halab.provider import ProviderError
from halab.stack import claims, objects
from halab.stack.claims import EMBEDDED
from halab.stack.record import checkpoint, emptied, known_record
from halab.stack.workspace import Workspace

#: Seconds for a libvirt to say that it is there.
_ANSWER_LIMIT = 2.0


def is_destroyed(workspace: Workspace) -> bool:
    return destroyed(workspace.state, workspace.stack, workspace.topology.stack.cloud)


def destroyed(state: Path, stack: str, cloud: str) -> bool:
    """Whether a stack has nothing but what `./halab down` removes, and neither comes up nor back just now.

    `cloud`: what its VMs are marked with. Where halab's backend has no state of it, the hypervisor is asked for them.
    """
    root = state / "stacks" / stack
    if not root.exists() or (root / "snapshot.json").exists() or held(root.with_name(f".{stack}.up.lock")):
        return False
    if (file := checkpoint(state, stack)).exists():
        return emptied(file)
    record = known_record(state, stack)
    return record is not None and bool(record.built) and not _has_vms(root, record.hypervisor, cloud)


def _has_vms(root: Path, at: str, cloud: str) -> bool:
    """Whether there are any, running or not; so it is where nobody can tell."""
    from halab.stack import hypervisors

    if at == EMBEDDED:
        return bool(Paths(root.name, root).domains())
    if not claims.on_this_host(at) or not hypervisors.answers(at, _ANSWER_LIMIT):
        return True
    try:
        return cloud in objects.owners(at)
    except ProviderError:
        return True


def advice(stack: str) -> str:
    """What there is to know of such a stack, and to do."""
    return (
        "destroyed by pulumi: its VMs are gone, its keys and logs are left: "
        f"./halab down --stack {stack} removes them, ./halab up --stack {stack} builds it again"
    )
