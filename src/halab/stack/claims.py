"""The names and networks that a stack claims, and their clashes with others. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Network
from itertools import chain
from urllib.parse import urlsplit

from halab.components.topology import Network, Topology

EMBEDDED = "embedded"


@dataclass(frozen=True, slots=True)
class Claim:
    """`at`: "embedded" or a libvirt URI; `prefix`: of the names of the stack's libvirt objects."""

    stack: str
    at: str
    prefix: str
    networks: tuple[Network, ...]

    @classmethod
    def of(cls, topology: Topology, at: str) -> Claim:
        return cls(topology.stack.name, at, topology.prefix, topology.networks)


@dataclass(frozen=True, slots=True)
class Taken:
    """Addresses that are in use. `by` names their user: "the route to 10.0.0.0/8 (wg0)"."""

    cidr: IPv4Network
    by: str
    bridge: str = ""


def on_this_host(uri: str) -> bool:
    return not urlsplit(uri).hostname


def meet(first: str, other: str) -> bool:
    """Whether two hypervisors share a libvirt and a network. An embedded hypervisor shares neither."""
    if EMBEDDED in (first, other):
        return False
    return first == other or (on_this_host(first) and on_this_host(other))


def clashes(mine: Claim, others: Iterable[Claim], taken: Iterable[Taken] = ()) -> list[str]:
    """A line for each clash of `mine` with other stacks or with `taken`: key, value, and the current user."""
    beside = [other for other in others if other.stack != mine.stack and meet(mine.at, other.at)]
    known = [*chain.from_iterable(map(taken_by, beside)), *taken]
    found = []
    for other in beside:
        if other.prefix == mine.prefix:
            found.append(
                f"cloud: {mine.prefix.removeprefix('halab-')!r}: stack {other.stack} has that name on {other.at}"
            )
    for network in mine.networks:
        key = f"networks.{network.key}: {str(network.cidr)!r}"
        for used in known:
            if used.cidr.overlaps(network.cidr):
                found.append(f"{key}: overlaps {used.by}")
            elif used.bridge == network.bridge:
                found.append(f"{key}: its bridge {network.bridge} is that of {used.by}")
    return list(dict.fromkeys(found))


def taken_by(claim: Claim) -> Iterator[Taken]:
    """The networks of a stack."""
    for network in claim.networks:
        yield Taken(network.cidr, f"{network.cidr} of stack {claim.stack}", network.bridge)


def moved(networks: Iterable[Network], taken: Iterable[Taken]) -> Mapping[str, IPv4Network]:
    """For each of `networks` that is taken, the next free private network of its size, if there is one."""
    busy = [used.cidr for used in taken]
    staying: list[Network] = []
    moving: list[Network] = []
    for network in networks:
        (moving if any(network.cidr.overlaps(used) for used in busy) else staying).append(network)
    busy += [network.cidr for network in staying]
    found: dict[str, IPv4Network] = {}
    for network in moving:
        for candidate in candidates(network.cidr):
            if not any(candidate.overlaps(used) for used in busy):
                found[network.key] = candidate
                busy.append(candidate)
                break
    return found


#: Where stacks' networks are looked for (RFC 1918).
_RANGES = tuple(map(IPv4Network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")))


def candidates(first: IPv4Network) -> Iterator[IPv4Network]:
    """All other private networks of that size: those after `first`, those before it, then the other ranges."""
    home = next((block for block in _RANGES if first.subnet_of(block)), _RANGES[0])
    for space in (home, *(block for block in _RANGES if block != home)):
        count = 2 ** (first.prefixlen - space.prefixlen)
        begin = (
            (int(first.network_address) - int(space.network_address)) // first.num_addresses + 1 if space == home else 0
        )
        for index in range(count):
            address = int(space.network_address) + (begin + index) % count * first.num_addresses
            if (network := IPv4Network((address, first.prefixlen))) != first:
                yield network
