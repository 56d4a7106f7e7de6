"""Whether this host has the memory and the disk for a cloud, beside what the other stacks and VMs will take."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from halab.admission.known import Known
from halab.backend import inventory
from halab.backend.interface import Backend
from halab.backend.kinds import NodeKind
from halab.backend.machines import Running
from halab.components.model.topology import Topology
from halab.host import budget, capacity
from halab.host.budget import Use
from halab.image import cache
from halab.stack import pinned


def shortages(
    backend: Backend, itself: Known | None, others: Sequence[Known], processes: Sequence[Running]
) -> list[str]:
    """A line for memory and one for disk, where they do not suffice. `itself` is what the host knows of this stack."""
    if itself and _needs_no_more(backend.topology, itself):
        return []
    own_processes = itself.machines if itself else ()
    other_processes = [process for process in processes if process not in own_processes]
    lines = (_memory_shortage(backend, others, other_processes), _disk_shortage(backend, others))
    return [line for line in lines if line]


def _needs_no_more(wanted: Topology, present: Known) -> bool:
    """Whether the cloud runs, and wants no more than it was admitted with. It may then always be repaired."""
    if present.topology is None or not any(process.domain for process in present.machines):
        return False
    most_memory = NodeKind.EMULATED.memory
    most_writes = NodeKind.EMULATED.writes
    return most_memory(wanted) <= most_memory(present.topology) and most_writes(wanted) <= most_writes(present.topology)


def _memory_shortage(backend: Backend, others: Sequence[Known], processes: Sequence[Running]) -> str | None:
    uses = [Use(_title(stack, backend.paths.state), _reserved_memory(stack, backend.kind)) for stack in others]
    pids_of_stacks = {process.pid for stack in others for process in stack.machines}
    foreign_vms = [process for process in processes if process.domain and process.pid not in pids_of_stacks]
    uses.append(Use("other VMs", sum(vm.reserved_memory for vm in foreign_vms)))
    return budget.short_of_memory(backend.kind.memory(backend.topology.local), uses, capacity.memory())


def _reserved_memory(stack: Known, kind: NodeKind) -> int:
    """The MiB for the stack's running nodes, or for all of its nodes while it is being built."""
    nodes = [process for process in stack.machines if process.domain]
    if stack.topology and any(process.container for process in nodes):
        return max(NodeKind.CONTAINERS.memory(stack.topology.local), sum(process.rss for process in nodes) >> 20)
    running = sum(process.reserved_memory for process in nodes)
    if stack.busy and stack.is_up and stack.topology:
        return max(running, kind.memory(stack.topology.local))
    return running


def _disk_shortage(backend: Backend, others: Sequence[Known]) -> str | None:
    folder = capacity.existing(backend.pool_folder)
    device = folder.stat().st_dev
    uses = []
    for stack in others:
        if stack.record and stack.is_up and stack.topology:
            pool = inventory.pool_folder(stack.record.hypervisor, stack.paths, stack.topology)
            if capacity.existing(pool).stat().st_dev == device:
                its_kind = _kind_of(stack, backend.kind)
                uses.append(Use(_title(stack, backend.paths.state), _still_to_write(stack.topology, its_kind, pool)))
    images = backend.kind.images
    unbuilt_images = [name for name in pinned.names(backend.topology) if images.newest(name) is None]
    need = _still_to_write(backend.topology, backend.kind, backend.pool_folder) + budget.IMAGE * len(unbuilt_images)
    return budget.short_of_disk(need, uses, capacity.free(folder), str(folder))


def _kind_of(stack: Known, usual: NodeKind) -> NodeKind:
    """As far as disks go. `usual` stands in for a stack of which no node runs."""
    nodes = [process for process in stack.machines if process.domain]
    if not nodes:
        return usual
    return NodeKind.CONTAINERS if nodes[0].container else NodeKind.KVM


def _still_to_write(topology: Topology, kind: NodeKind, pool: Path) -> int:
    """The bytes by which a cloud's pool is expected to grow: its images and its nodes' writes, less what is there."""
    copied = pinned.names(topology) if kind.copies_images else ()
    images = sum(capacity.occupied(cache.image_directory(name)) or budget.IMAGE for name in copied)
    return max(0, images + kind.writes(topology.local) - capacity.occupied(pool))


def _title(stack: Known, own_state: Path) -> str:
    return f"stack {stack.name}" if stack.state == own_state else f"stack {stack.name} of {stack.state}"
