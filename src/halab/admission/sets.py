"""Sets of services for `halab new`: the keys that add a set, or Ceph, to any architecture. Pure."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace

from halab.components.variant import Membership, Role, RoleSpec, Service, Stack
from halab.components.variant.checks.room import idle
from halab.components.variant.model import HOMES

CORE, INSTANCES, FULL = "core", "instances", "full"
#: What each set adds to an architecture.
SETS: Mapping[str, tuple[Service, ...]] = {
    CORE: (),
    INSTANCES: tuple(service for service in Service if service.facts.set == INSTANCES),
    FULL: tuple(service for service in Service if service.facts.set in (INSTANCES, FULL)),
}
#: A node's memory is its idle use times `_BUSY`, plus MiB for the instances of a compute, rounded up to `_STEP` MiB.
_BUSY, _GUESTS, _STEP = 1.125, 768, 256
_CEPH = {"count": 3, "memory": 1536, "disk": 24, "services": [str(Service.CEPH)]}


def keys(stack: Stack, name: str, *, ceph: bool) -> dict[str, object]:
    """The values that differ from the architecture's, by their dotted keys."""
    before = {spec.role: spec for spec in stack.roles}
    roles, managed = dict(before), []
    apis = next(spec for spec in stack.roles if Service.KEYSTONE in spec.services)
    for service in SETS[name]:
        if any(service in spec.services for spec in stack.roles) or not _possible(service, before, apis):
            continue
        spec = _home(service, roles, apis.role)
        # A second compute takes the instances of the first.
        count = max(spec.count, service.facts.least, 2 if service is Service.COMPUTE else 1)
        roles[spec.role] = replace(spec, count=count, services=(*spec.services, service))
        wanted = service.facts.singleton or Service.KEYSTONE in stack.cluster.manages
        if wanted and service.facts.managed and spec.membership is Membership.FULL:
            managed.append(service)
    found: dict[str, object] = {}
    for spec in (spec for role, spec in roles.items() if spec != before.get(role)):
        values = {"count": spec.count, "memory": _memory(spec), "services": list(map(str, spec.services))}
        found |= {f"roles.{spec.role}.{key}": value for key, value in values.items()}
    if managed:
        found["cluster.manages"] = [str(one) for one in Service if one in {*stack.cluster.manages, *managed}]
    if name == FULL:  # So many services starve a small host.
        found |= {"timers.profile": "patient", "timers.haproxy_check": 10}
    return found | ({f"roles.{Role.STORAGE}.{key}": value for key, value in _CEPH.items()} if ceph else {})


def _possible(service: Service, roles: Mapping[Role, RoleSpec], apis: RoleSpec) -> bool:
    """The evacuator needs a cluster that fences the computes."""
    compute = roles.get(Role.COMPUTE)
    fenced = compute is not None and compute.membership is Membership.REMOTE and compute.cluster == apis.cluster
    return service is not Service.EVACUATOR or fenced


def _home(service: Service, roles: Mapping[Role, RoleSpec], apis: Role) -> RoleSpec:
    """The role of the other APIs, if it can run the service; else an existing role with enough nodes, or a new role."""
    if HOMES[service] == {Role.COMPUTE}:
        return roles.get(Role.COMPUTE) or _new(Role.COMPUTE)
    if apis in HOMES[service]:
        return roles[apis]
    if Role.CONTROLLER in roles and roles[Role.CONTROLLER].count >= service.facts.least:
        return roles[Role.CONTROLLER]
    return roles.get(Role.OBJECTSTORE) or _new(Role.OBJECTSTORE)


def _new(role: Role) -> RoleSpec:
    return RoleSpec(role, 0, 0, 1, 0, (), None, Membership.NONE)


def _memory(spec: RoleSpec) -> int:
    needed = idle(spec) * _BUSY + _GUESTS * (Service.COMPUTE in spec.services)
    return max(spec.memory, math.ceil(needed / _STEP) * _STEP)
