"""Looks for what already has a cloud's names and addresses on a shared libvirt and its host."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from lxml import etree

from halab.backend import objects
from halab.backend.libvirt import on_this_host, opened
from halab.backend.network import claims, routes
from halab.backend.network.claims import Cause, Claim, Clash, Taken
from halab.backend.objects import Object, Owner
from halab.components.model.topology import Topology


def clashes(topology: Topology, uri: str, neighbours: Sequence[Claim], owner: Owner, *, is_built: bool) -> list[Clash]:
    """See `Backend.clashes`."""
    named = objects.named(topology, uri, owner)
    if any(item.is_namesake for item in named):
        return [Clash(Cause.NAMESAKE, f"a cloud of this name exists on {uri}")]
    conflicts = [_foreign(item, uri) for item in named if item.stranger]
    own_objects = [item for item in named if not item.stranger]
    if own_objects and not is_built:
        more = f" and {len(own_objects) - 1} more" if len(own_objects) > 1 else ""
        conflicts.append(Clash(Cause.STATELESS_OBJECTS, f"{own_objects[0]}{more}: exists on {uri} as this stack's"))
    conflicts += _network_clashes(topology, uri, neighbours, own_objects)
    return conflicts


def addresses_in_use(uri: str) -> list[Taken]:
    """The addresses of libvirt's networks at the URI. If that is on this host, also those of the host's routes."""
    with opened(uri) as host:
        networks = [addresses for network in host.connection().listAllNetworks() for addresses in _addresses(network)]
    if not on_this_host(uri):
        return networks
    return networks + claims.except_on({network.bridge for network in networks}, routes.routes())


def free_networks(topology: Topology, uri: str) -> Mapping[str, IPv4Network]:
    """Free addresses for those of the cloud's networks that clash, by their keys in the stack file."""
    own_bridges = {network.bridge for network in topology.networks}
    return claims.moved(topology.networks, claims.except_on(own_bridges, addresses_in_use(uri)))


def _addresses(network: Any) -> Iterator[Taken]:
    """The addresses of a libvirt network, whether or not it is active."""
    definition = etree.fromstring(network.XMLDesc(0))
    for ip in definition.findall("ip"):
        address = ip.get("address")
        mask = ip.get("prefix") or ip.get("netmask") or "24"
        if address and ip.get("family", "ipv4") == "ipv4":
            cidr = IPv4Network(f"{address}/{mask}", strict=False)
            yield Taken(cidr, f"{cidr} of libvirt's network {network.name()}", objects.bridge_of(definition))


def _foreign(item: Object, uri: str) -> Clash:
    cause = Cause.FOREIGN_VOLUME if item.kind == "volume" else Cause.FOREIGN_OBJECT
    text = f"{item.kind} {item.name}: exists on {uri} and is not this stack's ({item.stranger}): rename or remove it"
    return Clash(cause, text)


def _network_clashes(
    topology: Topology, uri: str, neighbours: Sequence[Claim], own_objects: Sequence[Object]
) -> Iterator[Clash]:
    own_networks = {item.name for item in own_objects if item.kind == "network"}
    known_bridges = {network.bridge for network in topology.networks if network.name in own_networks}
    known_bridges |= {network.bridge for neighbour in neighbours for network in neighbour.networks}
    other_addresses = claims.except_on(known_bridges, addresses_in_use(uri))
    yield from claims.clashes(Claim.of(topology, uri), neighbours, other_addresses)
    if not on_this_host(uri):
        return
    for network in topology.networks:
        if network.bridge not in known_bridges and Path("/sys/class/net", network.bridge).exists():
            text = f"this host already has a bridge {network.bridge}, which belongs to no libvirt network"
            yield Clash(Cause.NETWORK, f"networks.{network.key}: {text}")
