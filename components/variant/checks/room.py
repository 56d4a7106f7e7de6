"""Checks that the nodes have enough addresses and memory, and that a fork can run beside its original."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from halab.components.variant.checks.finding import SERVICES, Finding, key, running
from halab.components.variant.keys import role_keys
from halab.components.variant.model import Membership, RoleSpec, Service, Stack

#: MiB that an idle node has in use without its services, and what a cluster's member has more.
_BASE, _MEMBER = 195, 205
#: MiB that QEMU takes beside a guest's memory.
_QEMU = 128
#: The first gateway's place in the outer network, and the length of the network that `auto` gives (model/topology.py).
OUTER_FIRST, OUTER_LENGTH = 10, 24


def networks(stack: Stack) -> Iterator[Finding]:
    cloud, outer = stack.networks.cloud, stack.networks.outer
    if cloud and outer and cloud.overlaps(outer):
        yield Finding("networks.outer", str(outer), f"overlaps networks.cloud {cloud}", ("networks.cloud",))
    if stack.networks.egress and not running(stack, Service.GATEWAY):
        yield Finding("networks.egress", True, "its traffic leaves through a gateway: add that role", ("roles",))
    length = outer.prefixlen if outer else OUTER_LENGTH
    room, beside = (1 << (32 - length)) - 1 - OUTER_FIRST, ""
    if running(stack, Service.OVN):
        # The upper half is floating IPs' (components/services/provider.py).
        room, beside = max((1 << (31 - length)) - OUTER_FIRST, 0), " besides the floating IPs"
    for spec in running(stack, Service.GATEWAY):
        if spec.count > room:
            rule = f"a /{length} has room for {room} gateways{beside}, and role {spec.role} has {spec.count}"
            rule += ": use a larger one"
            needs = (key(spec, "count"), key(spec, "services"))
            yield Finding("networks.outer", str(outer or "auto"), rule, needs)


def idle(spec: RoleSpec) -> int:
    """MiB that one of the role's nodes has in use while the cloud is idle."""
    return _BASE + of_services(spec.services, spec.membership)


def of_services(services: Iterable[Service], membership: Membership) -> int:
    """The part of that which is neither the kernel nor the system."""
    member = _MEMBER if membership is Membership.FULL else 0
    return member + sum(service.facts.memory for service in services)


def memory(stack: Stack) -> Iterator[Finding]:
    for spec in stack.roles:
        if spec.memory < (least := idle(spec)):
            what = " and its services" if least > _BASE else ""
            usual = next(one.default for one in role_keys(spec.role) if one.name == "memory")
            rule = f"the idle system{what} would use {least} MiB, so more is needed; the default is {usual}"
            yield Finding(key(spec, "memory"), spec.memory, rule, (key(spec, "services"), key(spec, "membership")))


def guests(stack: Stack) -> Iterator[Finding]:
    computes = running(stack, Service.COMPUTE)
    if stack.images and not computes:
        yield Finding("images", {}, "no role runs nova-compute, so nothing could boot them", (SERVICES,))
    for guest in stack.images if computes else ():
        roomiest = max(computes, key=lambda spec: spec.memory - idle(spec))
        if roomiest.memory < (least := idle(roomiest) + guest.memory + _QEMU):
            rule = f"a server of the image {guest.name} needs {guest.memory} MiB, and so a compute at least {least}"
            yield Finding(key(roomiest, "memory"), roomiest.memory, rule, ("images", key(roomiest, "services")))


def fork(stack: Stack) -> Iterator[Finding]:
    if stack.cloud != stack.name and stack.hypervisor.uri != "embedded":
        rule = "a fork has the original's names and addresses, so hypervisor: {uri: embedded} is needed"
        yield Finding("cloud", stack.cloud, rule, ("hypervisor.uri",))
    if stack.cloud != stack.name and stack.networks.host_link:
        rule = "a fork has the original's addresses, so the host cannot tell them apart; use ./halab env"
        yield Finding("networks.host_link", True, rule, ("cloud",))
