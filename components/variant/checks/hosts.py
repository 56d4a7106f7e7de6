"""Checks a stack on lab hosts: it must use no feature that needs a single host, and its nodes must fit."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address

from halab.components.variant.checks.finding import SERVICES, Finding
from halab.components.variant.model import Stack
from halab.components.variant.placement import overfull, place, shared_quorums

_HOSTS = "hypervisor.hosts"
_ROLES = (_HOSTS, SERVICES, *(f"roles.*.{key}" for key in ("count", "memory", "cluster", "membership")))


def hosts(stack: Stack) -> Iterator[Finding]:
    hypervisor = stack.hypervisor
    if hypervisor.hosts and hypervisor.uri != "auto":
        yield Finding("hypervisor.uri", hypervisor.uri, "each of hypervisor.hosts has its own: remove it", (_HOSTS,))
    if stack.hosts and hypervisor.domain_type == "lxc":
        rule = "containers run only on this machine: use kvm or qemu for other hosts"
        yield Finding("hypervisor.domain_type", "lxc", rule, (_HOSTS, "hypervisor.uri"))
    for key, network in (("cloud", stack.networks.cloud), ("outer", stack.networks.outer)):
        for host in hypervisor.hosts:
            if network and IPv4Address(host.address) in network:
                rule = f"contains the address of host {host.name}, {host.address}: choose another network"
                yield Finding(f"networks.{key}", str(network), rule, (_HOSTS,))


def placement(stack: Stack) -> Iterator[Finding]:
    placed, memory = place(stack), {host.name: host.memory for host in stack.hosts}
    full = list(overfull(stack, placed))
    for host, need in full:
        rule = f"its nodes need {need} MiB: raise it, add a host, or use fewer or smaller nodes"
        yield Finding(f"{_HOSTS}.{host}.memory", memory[host], rule, _ROLES)
    if stack.hypervisor.quorums_apart and not full:
        for host, names in shared_quorums(stack, placed).items():
            rule = (
                f"host {host} would hold half or more of the votes of {', '.join(names)}: "
                "use three hosts with enough memory, or set it to false"
            )
            yield Finding("hypervisor.quorums_apart", True, rule, _ROLES)
