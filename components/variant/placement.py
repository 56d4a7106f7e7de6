"""Which lab host each node runs on. A node keeps the host that `Stack.placed` records for it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from halab.components.variant.model import TIE_BREAKERS, Membership, Role, RoleSpec, Service, Stack

#: The services in which a majority decides.
QUORATE = (Service.GALERA, Service.RABBITMQ, Service.OVN, Service.REDIS, Service.CEPH)


def _nodes(stack: Stack) -> dict[str, RoleSpec]:
    return {f"{spec.role}-{ordinal}": spec for spec in stack.roles for ordinal in range(1, spec.count + 1)}


def quorums(stack: Stack) -> dict[str, frozenset[str]]:
    """The voters of each Pacemaker cluster and service that has more than one."""
    found: dict[str, set[str]] = {}
    for node, spec in _nodes(stack).items():
        names = [f"cluster {spec.cluster}"] if spec.membership is Membership.FULL else []
        names += [str(service) for service in spec.services if service in QUORATE]
        names += [str(TIE_BREAKERS[s]) for s in spec.services if s in TIE_BREAKERS and node == f"{spec.role}-1"]
        for name in names:
            found.setdefault(name, set()).add(node)
    return {name: frozenset(voters) for name, voters in found.items() if len(voters) > 1}


def _stays_first(spec: RoleSpec) -> bool:
    """Whether the role's nodes must run on halab's own host: the cloud cannot outlive its NFS or gateway anyway."""
    return Service.NFS in spec.services or (spec.role is Role.GATEWAY and spec.count == 1)


def place(stack: Stack) -> dict[str, str]:
    """Each node's host; empty for a stack without lab hosts. checks/hosts.py judges the result."""
    nodes, hosts = _nodes(stack), {host.name: host for host in stack.hosts}
    if not hosts:
        return {}
    found = {node: host for node, host in stack.placed if node in nodes and host in hosts}
    groups = set(quorums(stack).values())
    used, of_role = Counter[str](), Counter[tuple[Role, str]]()

    def put(node: str, host: str) -> None:
        found[node] = host
        used[host] += nodes[node].memory
        of_role[nodes[node].role, host] += 1

    def cost(node: str, name: str) -> tuple[bool, float, float]:
        spec, room = nodes[node], hosts[name].memory
        shares = [sum(found.get(peer) == name for peer in group) / len(group) for group in groups if node in group]
        # A larger host takes more computes, while the nodes of other roles stand in for each other.
        peers = (of_role[spec.role, name] + 1) / (room if spec.role is Role.COMPUTE and room else 1)
        return 0 < room < used[name] + spec.memory, max(shares, default=0.0), peers

    def urgency(node: str) -> tuple[bool, int, int]:
        return not _stays_first(nodes[node]), -sum(node in group for group in groups), -nodes[node].memory

    for node, host in list(found.items()):
        put(node, host)
    for node in sorted((node for node in nodes if node not in found), key=urgency):
        put(node, stack.hosts[0].name if _stays_first(nodes[node]) else min(hosts, key=lambda name: cost(node, name)))
    return {node: found[node] for node in nodes}


def slots(stack: Stack) -> dict[str, int]:
    """A number for each host, which decides its address on the bridge, its fence port and its relay port.

    A host keeps its number. Otherwise a cluster that has not yet heard of a new host would reach another host's BMC.
    """
    names = [host.name for host in stack.hosts]
    kept = {name: slot for name, slot in stack.slots if name in names}
    free = (slot for slot in range(len(names)) if slot not in kept.values())
    return {name: kept[name] if name in kept else next(free) for name in names}


def overfull(stack: Stack, placement: Mapping[str, str]) -> Iterator[tuple[str, int]]:
    """The hosts whose nodes need more than their `memory`, each with the MiB that they need."""
    nodes = _nodes(stack)
    for host in stack.hosts:
        need = sum(nodes[node].memory for node, name in placement.items() if name == host.name)
        if host.memory and need > host.memory:
            yield host.name, need


def shared_quorums(stack: Stack, placement: Mapping[str, str]) -> dict[str, list[str]]:
    """For each host of several, the quorums that would end with it."""
    found: dict[str, list[str]] = {}
    for name, voters in quorums(stack).items() if stack.hypervisor.hosts else ():
        for host, count in sorted(Counter(placement[node] for node in voters).items()):
            if 2 * count >= len(voters):
                found.setdefault(host, []).append(name)
    return found
