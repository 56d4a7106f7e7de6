"""Stacks after `pulumi destroy`: their nodes are gone, but halab's keys and logs remain."""

from __future__ import annotations

from pathlib import Path

from halab.embedded.engine.lock import held
from halab.embedded.hypervisor.paths import Paths
from halab.provider import ProviderError
from halab.stack import claims, hypervisors, objects
from halab.stack.claims import EMBEDDED
from halab.stack.record import checkpoint, emptied, known_record
from halab.stack.workspace import Workspace

#: Seconds for libvirt to answer.
_TIMEOUT = 2.0


def is_destroyed(workspace: Workspace) -> bool:
    return destroyed(workspace.state, workspace.stack, workspace.topology.stack.cloud)


def destroyed(state: Path, stack: str, cloud: str) -> bool:
    """Whether only those remains exist, and no `up` or restore is running.

    `cloud`: the name in its nodes' metadata. If halab's backend has no state, the hypervisor is asked for the nodes.
    """
    root = state / "stacks" / stack
    if not root.exists() or (root / "snapshot.json").exists() or held(root.with_name(f".{stack}.up.lock")):
        return False
    if (file := checkpoint(state, stack)).exists():
        return emptied(file)
    record = known_record(state, stack)
    return record is not None and bool(record.built) and not _has_nodes(root, record.hypervisor, cloud)


def _has_nodes(root: Path, at: str, cloud: str) -> bool:
    """Whether any are defined; True if that cannot be told."""
    if at == EMBEDDED:
        return bool(Paths(root.name, root).domains())
    if not claims.on_this_host(at) or not hypervisors.answers(at, _TIMEOUT):
        return True
    try:
        return cloud in objects.owners(at)
    except ProviderError:
        return True


def advice(stack: str) -> str:
    return (
        "destroyed by pulumi: its nodes are gone, its keys and logs are left: "
        f"./halab down --stack {stack} removes them, ./halab up --stack {stack} builds it again"
    )
