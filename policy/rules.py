"""What an HA engineer objects to in a stack that halab accepts."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace

from halab.components.model.topology import Topology, derive
from halab.components.variant import PROXIED, Membership, Service, Stack
from halab.components.variant.placement import shared_quorums

#: Those in which a majority decides.
_QUORATE = (Service.GALERA, Service.RABBITMQ, Service.OVN, Service.REDIS)


@dataclass(frozen=True, slots=True)
class Rule:
    """`holds`: what is so in a stack without objections. An objection says what happens, and what to change."""

    name: str
    holds: str
    objections: Callable[[Topology], Iterator[str]]


def as_planned(stack: Stack, uris: Mapping[str, object]) -> Topology:
    """With the nodes on the hosts that the program gave them. `uris`: of each resource's provider, by its name."""
    domains = {name.removesuffix("-domain"): uri for name, uri in uris.items() if name.endswith("-domain")}
    placed = tuple((node, host.name) for node, uri in domains.items() for host in stack.hosts if host.uri == uri)
    return derive(replace(stack, placed=placed))


def _even(topology: Topology) -> Iterator[str]:
    for service in _QUORATE:
        nodes = topology.voters(service)
        fewer, more = len(nodes) - 1, len(nodes) + 1
        if nodes and fewer % 2:
            yield (
                f"{service} has {len(nodes)} voters: when {len(nodes) // 2} are lost it stops, as with {fewer}. "
                f"Set roles.{nodes[0].role}.count to {fewer} or {more}."
            )


def _single(topology: Topology) -> Iterator[str]:
    needed = {*_QUORATE, *PROXIED, Service.HAPROXY}
    for spec in topology.stack.roles:
        alone = [service for service in spec.services if service in needed]
        if spec.count == 1 and alone:
            least = 3 if spec.cluster or set(alone) & set(_QUORATE) else 2
            trial = ", without trial" if topology.stack.trial else ""
            yield (
                f"Only {spec.role}-1 runs {', '.join(alone)}: when it is lost, the cloud has none. "
                f"Set roles.{spec.role}.count to {least}{trial}."
            )


def _unfenced(topology: Topology) -> Iterator[str]:
    if not topology.clusters:
        role = topology.running(Service.HAPROXY)[0].role
        yield (
            "Without a Pacemaker cluster nobody turns off a node that hangs or is cut off: it keeps its addresses "
            f"while another node takes them too. Set cluster and membership: full in roles.{role}."
        )


def _one_host(topology: Topology) -> Iterator[str]:
    nodes = topology.running(Service.GALERA)
    hosts = {topology.placement.get(node.name) for node in nodes}
    if len(nodes) > 1 and len(hosts) == 1 and topology.stack.hypervisor.disk_cache == "unsafe":
        yield (
            f"The {len(nodes)} nodes of galera are VMs of one host. When it loses power, disk_cache: unsafe has all of "
            "them lose what they confirmed last. Set hypervisor.disk_cache to writeback."
        )


def _together(topology: Topology) -> Iterator[str]:
    for host, names in shared_quorums(topology.stack, topology.placement).items():
        yield f"When host {host} is lost, {', '.join(names)} lose their quorum. Use three hosts with enough memory."


def _no_bmc(topology: Topology) -> Iterator[str]:
    members = {topology.placement.get(node.name) for cluster in topology.clusters for node in cluster.members}
    if names := [host.name for host in topology.stack.hypervisor.hosts if host.name in members and not host.bmc]:
        yield (
            f"When one of the hosts {', '.join(names)} is lost, no VIP moves until somebody runs ./halab recover "
            "--confirm-off. Set bmc for each host that runs nothing else."
        )


def _unmanaged(topology: Topology) -> Iterator[str]:
    for service in (Service.GALERA, Service.RABBITMQ):
        members = [node for node in topology.running(service) if node.membership is Membership.FULL]
        if members and not topology.managed(service):
            yield (
                f"Once all nodes of {service} have stopped, it stays down until somebody runs ./halab recover. "
                f"Add {service} to cluster.manages."
            )


def _nowhere(topology: Topology) -> Iterator[str]:
    computes = topology.running(Service.COMPUTE)
    if topology.running(Service.EVACUATOR) and len(computes) == 1:
        yield (
            f"When {computes[0].name} is lost, no other compute can take its instances. Set roles.compute.count to 2 "
            "or more."
        )


RULES = (
    Rule("odd-voters", "A quorum has an odd number of voters.", _even),
    Rule("no-single-node", "What clients need runs on more than one node.", _single),
    Rule("fencing", "Nodes that take over from each other are fenced.", _unfenced),
    Rule("voters-on-one-host", "What all voters have confirmed outlives their host's loss of power.", _one_host),
    Rule("quorums-apart", "No host of several holds half of a quorum's votes.", _together),
    Rule("host-fencing", "A lost host is fenced without a person.", _no_bmc),
    Rule("managed-quorum", "Pacemaker starts what needs its nodes in the right order.", _unmanaged),
    Rule("evacuation", "Instances of a lost compute have somewhere to go.", _nowhere),
)
