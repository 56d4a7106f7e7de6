"""Where servers could go, by the rules of placement and of nova's default filters. Pure.

It predicts, and nova decides: the scheduler checks each move again.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass, replace

from halab.components.model.topology import Node, Topology
from halab.components.services import virtualization
from halab.components.variant.releases import RELEASES
from halab.fleet.model import DRAINED, Compute, Fleet, Inventory, Provider, Resources, Server

#: Seconds without a report after which nova takes a compute for down (components/services/nova/).
DOWN_AFTER = 120
MEMORY, VCPU = "MEMORY_MB", "VCPU"
_NOUNS = {MEMORY: "memory", VCPU: "vCPUs", "DISK_GB": "disk"}
_SHOWN = 3
#: MiB that QEMU takes beside a server's memory and its translated code. Placement counts nothing for QEMU, so it admits
#: more small servers than a node survives.
_QEMU = 32


@dataclass(frozen=True, slots=True)
class Move:
    """`target` is the compute that can take the server. If none can, it is "", and `obstacle` says why.

    `lacks_room`: whether some compute refuses it for being full.
    """

    server: Server
    target: str = ""
    obstacle: str = ""
    lacks_room: bool = False


def unavailable(compute: Compute) -> str:
    """Why it takes no server at all, as the end of a sentence; "" if it takes some."""
    worker = compute.worker
    if worker.forced_down or worker.silence is None or worker.silence > DOWN_AFTER:
        return "is down"
    if worker.disabled is not None:
        return "is disabled"
    return "" if compute.provider and compute.mapped else "is unknown to the scheduler"


def lacking(provider: Provider, used: Counter[str], needs: Counter[str]) -> str:
    """The first resource of which the provider has too little for these needs, in words; "" if they fit."""
    for name, amount in needs.items():
        inventory = provider.inventories.get(name)
        if inventory is None or amount > inventory.max_unit or used[name] + amount > inventory.capacity:
            return _NOUNS.get(name, name)
    return ""


@dataclass(frozen=True, slots=True)
class _Refusal:
    """Why a compute does not take a server."""

    #: Continues a sentence that begins with the compute's name.
    why: str
    lacks_room: bool = False


class Placing:
    """A fleet in which servers are moved in thought, one after the other."""

    def __init__(self, fleet: Fleet, topology: Topology) -> None:
        self._topology = topology
        self._nodes = {node.name: node for node in topology.nodes}
        self._daemons = RELEASES[topology.stack.build.release].compute_daemons
        self._computes = dict(fleet.computes)
        self._servers = {server.id: server for server in fleet.servers}
        self._used = {
            name: compute.provider.used if compute.provider else Counter() for name, compute in self._computes.items()
        }
        # A container reports the memory of its host.
        for node in self._nodes.values():
            self._resize(node.name, MEMORY, node.memory, only_less=True)

    def on(self, host: str) -> list[Server]:
        """The largest first, because those are the hardest to place."""
        servers = (server for server in self._servers.values() if server.host == host)
        return sorted(servers, key=lambda server: (-server.needs.get(MEMORY, 0), server.name, server.id))

    def move(self, server: Server, closed: Collection[str] = (), avoided: Collection[str] = ()) -> Move:
        """Move it to the compute with the most free memory: none of `closed`, and if possible none of `avoided`."""
        others = [compute for name, compute in self._computes.items() if name != server.host and name not in closed]
        refusals = {compute.name: refusal for compute in others if (refusal := self._refusal(compute, server))}
        willing = [compute for compute in others if compute.name not in refusals]
        if not willing:
            reasons = [f"{name} {refusal.why}" for name, refusal in refusals.items()]
            shown = ", ".join(reasons[:_SHOWN]) + (", and so on" if len(reasons) > _SHOWN else "")
            lacks_room = any(refusal.lacks_room for refusal in refusals.values())
            return Move(server, obstacle=shown or "there is no other compute", lacks_room=lacks_room)
        target = max(willing, key=lambda compute: (compute.name not in avoided, self._free_memory(compute))).name
        self._used.setdefault(server.host, Counter()).subtract(server.needs)
        self._used[target].update(server.needs)
        self._servers[server.id] = replace(server, host=target)
        return Move(server, target)

    def rebuild(self, node: Node) -> None:
        """The compute is back with the size of this node. One that its operator has disabled stays so."""
        compute = self._computes[node.name]
        disabled = None if compute.worker.disabled == DRAINED else compute.worker.disabled
        worker = replace(compute.worker, silence=0, forced_down=False, disabled=disabled)
        self._computes[node.name] = replace(compute, worker=worker)
        self._nodes[node.name] = node
        self._resize(node.name, MEMORY, node.memory)
        self._resize(node.name, VCPU, node.vcpus)

    def _resize(self, name: str, resource: str, total: int, *, only_less: bool = False) -> None:
        compute = self._computes.get(name)
        if compute is None or compute.provider is None or resource not in compute.provider.inventories:
            return
        old = compute.provider.inventories[resource]
        total = min(total, old.total) if only_less else total
        # A container that is held to its memory has reserved the rest of its host's.
        beyond = old.total - total if only_less else 0
        reserved = old.reserved - beyond if old.reserved >= beyond else old.reserved
        inventories = {**compute.provider.inventories, resource: Inventory(total, reserved, old.ratio, total)}
        self._computes[name] = replace(compute, provider=replace(compute.provider, inventories=inventories))

    def _free_memory(self, compute: Compute) -> int:
        inventory = compute.provider.inventories.get(MEMORY) if compute.provider else None
        return (inventory.capacity if inventory else 0) - self._used[compute.name][MEMORY]

    def _refusal(self, compute: Compute, server: Server) -> _Refusal | None:
        if why := unavailable(compute):
            return _Refusal(why)
        assert compute.provider is not None
        if server.zone and server.zone != compute.zone:
            return _Refusal(f"is not in the zone {server.zone}")
        if missing := sorted(server.traits - compute.provider.traits):
            return _Refusal(f"lacks the trait {missing[0]}")
        if resource := lacking(compute.provider, self._used[compute.name], Counter(server.needs)):
            return _Refusal(f"has no room for its {resource}", lacks_room=True)
        if self._would_run_out_of_memory(compute.name, compute.provider, server):
            return _Refusal("has no room for its memory and QEMU's own", lacks_room=True)
        if why := self._group_refusal(compute, server):
            return _Refusal(why)
        return None

    def _would_run_out_of_memory(self, name: str, provider: Provider, server: Server) -> bool:
        """An operator's allocation ratio says how little of their memory the servers use."""
        node, inventory = self._nodes.get(name), provider.inventories.get(MEMORY)
        if node is None or inventory is None:
            return False
        servers = 1 + sum(other.host == name for other in self._servers.values())
        overhead = servers * (_QEMU + virtualization.code_cache(self._topology, node))
        promised = self._used[name][MEMORY] + server.needs.get(MEMORY, 0)
        return promised > (node.memory - self._daemons - overhead) * inventory.ratio

    def _group_refusal(self, compute: Compute, server: Server) -> str:
        group = server.group
        if group is None:
            return ""
        peers = [peer for peer in self._servers.values() if peer.group == group and peer.id != server.id and peer.host]
        there = sum(peer.host == compute.name for peer in peers)
        if group.policy == "anti-affinity" and there >= group.per_host:
            return "has a server of its anti-affinity group"
        if group.policy == "affinity" and peers and not there:
            return "lacks the other servers of its affinity group"
        return ""


def is_too_full(fleet: Fleet, topology: Topology, needs: Resources) -> bool:
    """Whether a new server would take room that others need: when a compute is out of service, or is next."""
    out_of_service = [name for name, compute in fleet.computes.items() if unavailable(compute)]
    newcomer = Server(id="", name="", host="", needs=needs)
    in_service = [name for name in fleet.computes if name not in out_of_service]
    fullest = [max(in_service, key=lambda name: len(fleet.on(name)))] if len(in_service) > 1 else []
    closed = (*out_of_service, *fullest)
    placing = Placing(fleet, topology)
    leaving = [server for name in closed for server in placing.on(name)]
    return any(placing.move(server, closed).lacks_room for server in (*leaving, newcomer))
