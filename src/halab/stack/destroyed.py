"""Recognises stacks after `pulumi destroy`: their nodes are gone, but halab's keys and logs remain."""

from __future__ import annotations

from pathlib import Path

from halab.backend.hypervisor import Paths
from halab.backend.inventory import NodeCounter
from halab.embedded.engine.storage.lock import held
from halab.stack.record import checkpoint, emptied, known_record
from halab.stack.workspace import Workspace

#: Seconds for libvirt to answer.
_TIMEOUT = 2.0


def is_destroyed(workspace: Workspace) -> bool:
    return destroyed(workspace.state, workspace.stack, workspace.topology.stack.cloud)


def destroyed(state: Path, stack: str, cloud: str) -> bool:
    """Whether the stack has its folder but no nodes, while no `up` or restore is making any.

    `cloud` is the name in its nodes' metadata. A stack whose libvirt does not answer is taken to have nodes.
    """
    root = state / "stacks" / stack
    is_being_made = (root / "snapshot.json").exists() or held(root.with_name(f".{stack}.up.lock"))
    if not root.exists() or is_being_made:
        return False
    state_file = checkpoint(state, stack)
    if state_file.exists():
        return emptied(state_file)
    record = known_record(state, stack)
    if record is None or not record.built:
        return False
    return NodeCounter(_TIMEOUT).count(record.hypervisor, Paths(stack, root), cloud) == 0


def advice(stack: str) -> str:
    return (
        "destroyed by pulumi: its nodes are gone, its keys and logs are left: "
        f"./halab down --stack {stack} removes them, ./halab up --stack {stack} builds it again"
    )
