"""Derives a cloud's nodes, addresses, VIPs, bridges and clusters from its stack. Pure.

Adding or removing a node changes no other node's name, MAC address or IP address.
"""

from __future__ import annotations

import hashlib
import uuid
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from ipaddress import IPv4Address, IPv4Interface, IPv4Network

from halab.components.variant import TIERS, Membership, Role, Service, Stack, VipLayout, VipManager, image
from halab.components.variant.hosts import LabHost
from halab.components.variant.model import CORE_IMAGES
from halab.components.variant.model import TIE_BREAKERS as TIE_BREAKERS
from halab.components.variant.placement import place
from halab.components.variant.timers import Timing

#: First host of each role's block in the cloud network; blocks never overlap (variant/keys.py bounds counts).
_BLOCKS = {
    Role.CONTROLLER: 64,
    Role.LOADBALANCER: 96,
    Role.DATABASE: 128,
    Role.MESSAGING: 160,
    Role.ENDPOINT: 192,
    Role.STORAGE: 224,
    Role.GATEWAY: 240,
    Role.COMPUTE: 256,
    **{tier: 744 + 16 * index for index, tier in enumerate(TIERS)},
}
_VIP_BLOCK = 16
#: MiB of translated code that a VM under emulation may keep: at least what a boot of any image needs (200 to 260
#: measured), since a full cache is thrown away whole. QEMU's own default is 1024, whatever the guest's size.
_TRANSLATIONS_LEAST = 320
#: Bytes: Ethernet's MTU, and what VXLAN over IPv4 adds to a packet.
ETHERNET, TUNNEL_OVERHEAD = 1500, 50


def digest(*parts: str) -> bytes:
    """The SHA-256 of the parts, with a separator between them."""
    return hashlib.sha256("\0".join(parts).encode()).digest()


def derived_uuid(cloud: str, name: str) -> str:
    """The same UUID for the same cloud and name. Running clouds have it in their state."""
    return str(uuid.UUID(bytes=digest("uuid", cloud, name)[:16], version=4))


def node_uuid(cloud: str, node: str) -> str:
    """The node's UUID in nova. In a cloud without an id it is also the UUID of the node's domain."""
    return derived_uuid(cloud, node)


@dataclass(frozen=True, slots=True)
class Network:
    """A libvirt network. `key` is "cloud" or "outer", and `name` is its name in libvirt. The host has its first
    address.
    """

    key: str
    name: str
    cidr: IPv4Network
    bridge: str

    @property
    def host(self) -> IPv4Interface:
        return IPv4Interface((self.cidr.network_address + 1, self.cidr.prefixlen))


@dataclass(frozen=True, slots=True)
class Nic:
    """A NIC; `network` is the key of the network it is on."""

    network: str
    mac: str
    address: IPv4Interface

    @property
    def ip(self) -> IPv4Address:
        return self.address.ip


@dataclass(frozen=True, slots=True)
class Node:
    """A VM or container. `name` is its host name, and `domain` its name in libvirt. `memory` is MiB, and `disk` GiB."""

    name: str
    role: Role
    ordinal: int
    domain: str
    uuid: str
    memory: int
    vcpus: int
    disk: int
    image: str
    services: tuple[Service, ...]
    cluster: str | None
    membership: Membership
    nics: tuple[Nic, ...]

    @property
    def ip(self) -> IPv4Address:
        """Its address in the cloud network."""
        return self.nics[0].ip

    @property
    def translations(self) -> int:
        """The MiB of translated code that QEMU may cache when it emulates this node, beside the node's memory."""
        return max(_TRANSLATIONS_LEAST, self.memory // 4)


@dataclass(frozen=True, slots=True)
class Vip:
    """A virtual IP address of these `services`. Any of the `nodes` may hold it, and `prefers` names the favourite, if
    any.
    """

    name: str
    ip: IPv4Address
    services: tuple[Service, ...]
    nodes: tuple[str, ...]
    vrid: int
    prefers: str | None

    @property
    def resource(self) -> str:
        """Its Pacemaker resource id."""
        return f"vip-{self.name}"


@dataclass(frozen=True, slots=True)
class Cluster:
    """One Pacemaker cluster: corosync members and pacemaker_remote nodes, in the order of their names' ordinals."""

    name: str
    members: tuple[Node, ...]
    remotes: tuple[Node, ...]


@dataclass(frozen=True)
class Topology:
    """Everything that follows from a stack file."""

    stack: Stack
    nodes: tuple[Node, ...]
    networks: tuple[Network, ...]
    vips: tuple[Vip, ...]
    clusters: tuple[Cluster, ...]

    @cached_property
    def _by_name(self) -> dict[str, Node]:
        return {node.name: node for node in self.nodes}

    @cached_property
    def _by_service(self) -> Mapping[Service, tuple[Node, ...]]:
        services = self.stack.services
        return {service: tuple(node for node in self.nodes if service in node.services) for service in services}

    @cached_property
    def placement(self) -> Mapping[str, str]:
        """The name of each node's lab host; empty if all nodes run on this machine."""
        return place(self.stack)

    def host_of(self, node: str) -> LabHost | None:
        return next((host for host in self.stack.hosts if host.name == self.placement[node]), None)

    def on(self, host: LabHost | None) -> tuple[Node, ...]:
        """The nodes of a lab host; all nodes for None."""
        return tuple(node for node in self.nodes if host is None or self.placement[node.name] == host.name)

    @property
    def local(self) -> Topology:
        """This topology with only the nodes on this machine, to count the memory and disk that they need here."""
        if not (hosts := self.stack.hosts):
            return self
        return replace(self, nodes=() if hosts[0].remote else self.on(hosts[0]))

    @property
    def mtu(self) -> int:
        """The MTU of the nodes' NICs."""
        return min(ETHERNET, self.stack.hypervisor.mtu - TUNNEL_OVERHEAD) if self.stack.hosts else ETHERNET

    @property
    def timing(self) -> Timing:
        return self.stack.timers.timing

    @property
    def prefix(self) -> str:
        """What the name of every libvirt object of the stack starts with."""
        return f"halab-{self.stack.cloud}"

    @property
    def cloud(self) -> Network:
        return self.networks[0]

    @property
    def outer(self) -> Network:
        return self.networks[1]

    def node(self, name: str) -> Node:
        """Raises KeyError for a name that is not in the stack."""
        return self._by_name[name]

    def running(self, service: Service) -> tuple[Node, ...]:
        """The nodes that run a service; empty if the stack has none."""
        return self._by_service.get(service, ())

    def voters(self, service: Service) -> tuple[Node, ...]:
        """The nodes that count for a service's quorum: those that run it, and those that only break ties for it."""
        votes = {service, *(vote for vote, other in TIE_BREAKERS.items() if other is service)}
        nodes = (node for node in self.nodes if not votes.isdisjoint(node.services))
        return tuple(sorted(nodes, key=lambda node: service not in node.services))

    def role(self, role: Role) -> tuple[Node, ...]:
        return tuple(node for node in self.nodes if node.role is role)

    @property
    def certified(self) -> list[IPv4Address]:
        """The IP addresses in the endpoints' certificate: those of the VIPs, and the gateways' outer addresses."""
        outside = [nic.ip for node in self.nodes for nic in node.nics if nic.network == self.outer.key]
        return [*(vip.ip for vip in self.vips), *outside]

    def managed(self, service: Service) -> bool:
        """Whether Pacemaker starts and stops the service; otherwise systemd does."""
        return service in self.stack.cluster.manages

    def cluster_of(self, node: Node) -> Cluster | None:
        return next((cluster for cluster in self.clusters if cluster.name == node.cluster), None)

    def vip(self, service: Service) -> Vip:
        """The VIP on which a proxied service answers. Raises KeyError where it has none."""
        for vip in self.vips:
            if service in vip.services:
                return vip
        raise KeyError(service)

    def endpoint_host(self, service: Service) -> str:
        """The DNS name, within the cloud, of a proxied service's VIP."""
        return f"{self.vip(service).name}.{self.domain}"

    @property
    def domain(self) -> str:
        """The cloud's DNS domain (the gateway serves it)."""
        return f"{self.stack.cloud}.halab"

    @cached_property
    def memory(self) -> int:
        """MiB of all VMs together."""
        return sum(node.memory for node in self.nodes)


def _mac(stack: str, role: Role, ordinal: int, network: int) -> str:
    """A locally administered MAC address that is unique in its stack: a hash of the stack, then network, role and
    ordinal.

    There are too many tiers for the bits of the role. So they count as one role, and the node's offset in the network
    serves as its ordinal.
    """
    if role in TIERS:
        role, ordinal = TIERS[0], _BLOCKS[role] + ordinal
    tail = (network << 14) | (list(Role).index(role) << 10) | ordinal
    return "52:54:" + ":".join(f"{byte:02x}" for byte in digest("mac", stack)[:2] + tail.to_bytes(2, "big"))


def _beside(other: IPv4Network | None, candidates: Iterable[str]) -> IPv4Network:
    """The first of the candidate networks that does not overlap `other`."""
    return next(network for network in map(IPv4Network, candidates) if other is None or not network.overlaps(other))


def _networks(stack: Stack) -> tuple[Network, Network]:
    seed = digest("network", stack.cloud)
    cloud, outer = stack.networks.cloud, stack.networks.outer
    cloud = cloud or _beside(outer, (f"10.{32 + (seed[0] + i) % 192}.{seed[1] & 0xFC}.0/22" for i in range(192)))
    outer = outer or _beside(cloud, (f"172.{16 + (seed[2] + i) % 16}.{seed[3]}.0/24" for i in range(16)))
    tag = seed[4:8].hex()
    return (
        Network("cloud", f"halab-{stack.cloud}-cloud", cloud, f"hl{tag}c"),
        Network("outer", f"halab-{stack.cloud}-outer", outer, f"hl{tag}o"),
    )


def _nodes(stack: Stack, cloud: Network, outer: Network) -> Iterable[Node]:
    ceph = any(spec.count and Service.CEPH in spec.services for spec in stack.roles)
    for spec in stack.roles:
        plain_image = image(spec.role, spec.services, ceph=ceph)
        for ordinal in range(1, spec.count + 1):
            name = f"{spec.role}-{ordinal}"
            networks = (cloud, outer) if Service.GATEWAY in spec.services else (cloud,)
            yield Node(
                name=name,
                role=spec.role,
                ordinal=ordinal,
                domain=f"halab-{stack.cloud}-{name}",
                uuid=node_uuid(stack.cloud, name),
                memory=spec.memory,
                vcpus=spec.vcpus or dict(stack.default_vcpus).get(spec.role, 1),
                disk=spec.disk,
                image=stack.history[0].of_image(plain_image) if plain_image in CORE_IMAGES else plain_image,
                services=tuple(s for s in spec.services if s not in TIE_BREAKERS or ordinal == 1),
                cluster=spec.cluster,
                membership=spec.membership,
                nics=tuple(
                    Nic(
                        network.key,
                        _mac(stack.cloud, spec.role, ordinal, index),
                        IPv4Interface((network.cidr.network_address + block + ordinal - 1, network.cidr.prefixlen)),
                    )
                    for index, (network, block) in enumerate(zip(networks, (_BLOCKS[spec.role], 10), strict=False))
                ),
            )


def _vips(stack: Stack, nodes: tuple[Node, ...], cloud: Network) -> Iterable[Vip]:
    service = Service.KEEPALIVED if stack.vips.manager is VipManager.KEEPALIVED else Service.HAPROXY
    holders = tuple(node.name for node in nodes if service in node.services)
    offered = tuple(s for s in stack.proxied if any(s in node.services for node in nodes))
    groups = [("cloud", offered)] if stack.vips.layout is VipLayout.SHARED else [(str(s), (s,)) for s in offered]
    for name, services in groups:
        first = services[0]
        rank = stack.proxied.index(first)
        yield Vip(
            name=name,
            ip=cloud.cidr.network_address + _VIP_BLOCK + first.facts.position,
            services=services,
            nodes=holders,
            vrid=(digest("vrid", stack.cloud)[0] % 15) * 16 + rank + 1,
            prefers=holders[rank % len(holders)] if stack.vips.spread and holders else None,
        )


def derive(stack: Stack) -> Topology:
    """The topology of a stack. Pure: the same stack always gives the same topology."""
    cloud, outer = _networks(stack)
    nodes = tuple(_nodes(stack, cloud, outer))
    names = sorted({node.cluster for node in nodes if node.cluster})
    clusters = tuple(
        Cluster(
            name,
            tuple(node for node in nodes if node.cluster == name and node.membership is Membership.FULL),
            tuple(node for node in nodes if node.cluster == name and node.membership is Membership.REMOTE),
        )
        for name in names
    )
    return Topology(stack, nodes, (cloud, outer), tuple(_vips(stack, nodes, cloud)), clusters)


def role_of(node: str) -> str:
    """The role in a node's name, such as "compute" for compute-2.

    It also works for nodes that a stack no longer has.
    """
    return node.rpartition("-")[0] or node
