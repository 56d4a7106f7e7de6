"""What each lab host provides for a stack beyond libvirt: tunnels, a fence daemon, and relays to the BMCs. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from ipaddress import IPv4Interface

from halab.components.cluster import fencing
from halab.components.model.secrets import Secrets
from halab.components.model.topology import TUNNEL_OVERHEAD, Topology, digest
from halab.components.variant import LabHost
from halab.components.variant.hosts import SYSTEM
from halab.components.variant.placement import slots

#: Each cloud has its own UDP port, which its hosts open to each other alone.
_TUNNEL_PORTS = range(15000, 18000)
#: Stand for the two ends of the SSH connection to the host of a remote `hypervisor.uri`.
CLIENT, SERVER = "client", "server"
#: The name of this machine in a stack that has no nodes on it.
LOCAL = "local"
VERSION = 1


@dataclass(frozen=True, slots=True)
class Attachment:
    """The settings of one machine of a stack on several lab hosts: its tunnels, its fence daemon and its relays."""

    cloud: str
    host: str
    #: Its libvirt, or "" if it runs no node and only joins the networks.
    uri: str
    #: The URI whose SSH connection gives the addresses that CLIENT and SERVER stand for.
    via: str
    address: str
    peers: dict[str, str]
    port: int
    mtu: int
    #: Its address on each bridge, or "".
    bridges: dict[str, str]
    #: The other machines' addresses on the cloud's bridge.
    neighbours: dict[str, str]
    fence_port: int = 0
    fence_key: str = ""
    #: For each cluster: its name, its members' addresses, and the domains that they may fence on this machine.
    groups: tuple[tuple[str, tuple[str, ...], tuple[str, ...]], ...] = ()
    #: For each BMC: the port at which the members reach it here, and its own ADDRESS:PORT.
    relays: tuple[tuple[int, str], ...] = ()
    #: The URI through which its own fence daemon acts.
    libvirt: str = SYSTEM
    version: int = VERSION

    def json(self) -> str:
        return json.dumps(asdict(self))


def tunnel_port(topology: Topology) -> int:
    return _TUNNEL_PORTS[int.from_bytes(digest("tunnel", str(topology.cloud.cidr))) % len(_TUNNEL_PORTS)]


def path_mtu(topology: Topology) -> int:
    """The size of the largest packet between two hosts."""
    return topology.mtu + TUNNEL_OVERHEAD


def machines(topology: Topology) -> tuple[LabHost, ...]:
    """The machines that the tunnels connect. This machine is the first, even if it runs no node."""
    hosts = topology.stack.hosts
    if hosts and hosts[0].remote:
        return LabHost(LOCAL, "", CLIENT), LabHost(hosts[0].name, hosts[0].uri, SERVER)
    return hosts


def address(topology: Topology, host: str) -> IPv4Interface:
    """A machine's address on the cloud's bridge."""
    slot = slots(topology.stack)[host] if topology.stack.hypervisor.hosts else int(host != LOCAL)
    return IPv4Interface((topology.cloud.host.ip + slot, topology.cloud.cidr.prefixlen))


def attachments(topology: Topology, secrets: Secrets | None = None) -> Iterator[Attachment]:
    """The attachment of each machine. Without `secrets`, their fence keys are empty."""
    every = machines(topology)
    relays = tuple(
        (fencing.relay_port(topology, host), f"{host.bmc.address}:{host.bmc.port}") for host in every if host.bmc
    )
    for host in every:
        others = [other for other in every if other is not host]
        groups = tuple(
            (cluster.name, tuple(str(node.ip) for node in cluster.members), tuple(node.domain for node in targets))
            for cluster in topology.clusters
            if host.uri and (targets := fencing.targets(topology, cluster, host))
        )
        outer = str(topology.outer.host) if host is every[0] else ""
        members = (node for cluster in topology.clusters for node in cluster.members)
        yield Attachment(
            cloud=topology.stack.cloud,
            host=host.name,
            uri=host.uri,
            via=topology.stack.hosts[0].uri,
            address=host.address,
            peers={other.name: other.address for other in others},
            port=tunnel_port(topology),
            mtu=topology.mtu,
            bridges={topology.cloud.bridge: str(address(topology, host.name)), topology.outer.bridge: outer},
            neighbours={other.name: str(address(topology, other.name).ip) for other in others},
            fence_port=fencing.port(topology, host) if groups else 0,
            fence_key=secrets.value(fencing.key(host)) if groups and secrets else "",
            groups=groups,
            relays=relays if any(topology.placement[node.name] == host.name for node in members) else (),
        )
