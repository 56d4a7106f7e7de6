"""The names and networks that a cloud claims, and how they clash with those of others. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from ipaddress import IPv4Network
from urllib.parse import urlsplit

from halab.backend.hypervisor.paths import EMBEDDED
from halab.components.model.topology import Network, Topology

#: Where free networks are looked for (RFC 1918).
_PRIVATE_RANGES = tuple(map(IPv4Network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")))


@dataclass(frozen=True, slots=True)
class Claim:
    """The names and networks that one stack uses, or would use."""

    stack: str
    #: The name of its backend: "embedded" or a libvirt URI.
    backend: str
    #: How the names of its libvirt objects begin.
    prefix: str
    networks: tuple[Network, ...]

    @classmethod
    def of(cls, topology: Topology, backend: str) -> Claim:
        return cls(topology.stack.name, backend, topology.prefix, topology.networks)


@dataclass(frozen=True, slots=True)
class Taken:
    """Addresses that are in use."""

    cidr: IPv4Network
    #: Their user, in words: "the route to 10.0.0.0/8 (wg0)".
    by: str
    bridge: str = ""
    is_route: bool = False


class Cause(Enum):
    """What a cloud clashes with."""

    #: Another cloud with the same name, of which this host's state folder knows nothing.
    NAMESAKE = auto()
    #: Someone else's domain, network or pool that has one of the cloud's names.
    FOREIGN_OBJECT = auto()
    #: Someone else's volume in the cloud's pool.
    FOREIGN_VOLUME = auto()
    #: The cloud's own objects, which its state does not have.
    STATELESS_OBJECTS = auto()
    #: Another stack with the same `cloud` name.
    CLOUD_NAME = auto()
    #: The addresses or the bridge of another network.
    NETWORK = auto()
    #: A route of this host that covers one of the cloud's networks.
    HOST_ROUTE = auto()
    #: A route of this host that `networks.host_link` would hide.
    HIDDEN_ROUTE = auto()


@dataclass(frozen=True, slots=True)
class Clash:
    cause: Cause
    text: str

    def __str__(self) -> str:
        return self.text


def meet(backend: str, other: str) -> bool:
    """Whether clouds on these two backends can clash, because they share a libvirt and a network namespace."""
    if EMBEDDED in (backend, other):
        return False
    both_here = not urlsplit(backend).hostname and not urlsplit(other).hostname
    return backend == other or both_here


def clashes(claim: Claim, others: Iterable[Claim], taken: Iterable[Taken] = ()) -> list[Clash]:
    """Each clash of the claim with other stacks, and with the addresses that are `taken` apart from those."""
    neighbours = [other for other in others if other.stack != claim.stack and meet(claim.backend, other.backend)]
    in_use = [addresses for neighbour in neighbours for addresses in taken_by(neighbour)]
    in_use += taken
    conflicts = []
    for neighbour in neighbours:
        if neighbour.prefix == claim.prefix:
            cloud = claim.prefix.removeprefix("halab-")
            text = f"cloud: {cloud!r}: stack {neighbour.stack} has that name on {neighbour.backend}"
            conflicts.append(Clash(Cause.CLOUD_NAME, text))
    for network in claim.networks:
        conflicts += _network_clashes(network, in_use)
    return list(dict.fromkeys(conflicts))


def _network_clashes(network: Network, in_use: Iterable[Taken]) -> Iterator[Clash]:
    key = f"networks.{network.key}: {str(network.cidr)!r}"
    for addresses in in_use:
        cause = Cause.HOST_ROUTE if addresses.is_route else Cause.NETWORK
        if addresses.cidr.overlaps(network.cidr):
            yield Clash(cause, f"{key}: overlaps {addresses.by}")
        elif addresses.bridge == network.bridge:
            yield Clash(cause, f"{key}: its bridge {network.bridge} is that of {addresses.by}")


def taken_by(claim: Claim) -> Iterator[Taken]:
    for network in claim.networks:
        yield Taken(network.cidr, f"{network.cidr} of stack {claim.stack}", network.bridge)


def except_on(bridges: set[str], taken: Iterable[Taken]) -> list[Taken]:
    """The addresses that are not on one of these bridges."""
    return [addresses for addresses in taken if not addresses.bridge or addresses.bridge not in bridges]


def moved(networks: Iterable[Network], taken: Iterable[Taken]) -> Mapping[str, IPv4Network]:
    """For each network whose addresses are taken, by its key: the next free private network of its size, if any."""
    # The widest come first, since they are in the way of the most candidates.
    busy = sorted((addresses.cidr for addresses in taken), key=lambda cidr: cidr.prefixlen)

    def is_busy(cidr: IPv4Network) -> bool:
        return any(cidr.overlaps(other) for other in busy)

    wanted = list(networks)
    moving = [network for network in wanted if is_busy(network.cidr)]
    busy += [network.cidr for network in wanted if network not in moving]
    replacements: dict[str, IPv4Network] = {}
    for network in moving:
        free = next((candidate for candidate in candidates(network.cidr) if not is_busy(candidate)), None)
        if free is not None:
            replacements[network.key] = free
            busy.append(free)
    return replacements


def candidates(first: IPv4Network) -> Iterator[IPv4Network]:
    """All other private networks of that size: those after `first`, those before it, then the other ranges."""
    home = next((block for block in _PRIVATE_RANGES if first.subnet_of(block)), _PRIVATE_RANGES[0])
    position_of_first = (int(first.network_address) - int(home.network_address)) // first.num_addresses
    for block in (home, *(block for block in _PRIVATE_RANGES if block != home)):
        count = 2 ** (first.prefixlen - block.prefixlen)
        start = position_of_first + 1 if block == home else 0
        for step in range(count):
            position = (start + step) % count
            network = IPv4Network((int(block.network_address) + position * first.num_addresses, first.prefixlen))
            if network != first:
                yield network
