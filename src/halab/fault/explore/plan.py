"""What a trial of a schedule may cost a stack. Pure."""

from __future__ import annotations

import math
from dataclasses import dataclass

from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.fault.explore.schedule import COMPUTE, MEMBERS, NODE, Schedule, needs_canary, spares_majority
from halab.fault.scenario import slowest_detector

#: Seconds for a recovery, beyond those of the slowest failure detector: with a majority, and without.
_RECOVERY, _RESTART = 120, 300
#: Emulated VMs get this multiple of all limits.
_EMULATED = 5


@dataclass(frozen=True, slots=True)
class Plan:
    """`recovery`: seconds for the cloud to be healthy again. `outage`: the seconds that a probe may lose, or None if
    service is not expected. `operator`: whether `recover` is run, as after a full stop without Pacemaker."""

    schedule: Schedule
    recovery: int
    outage: int | None
    majority: bool
    operator: bool


def planned(schedule: Schedule, topology: Topology, kind: NodeKind, outage: int) -> Plan:
    """`outage`: the seconds of service that one fault may cost a probe."""
    majority, slower = spares_majority(schedule), kind.paced(1, emulated=_EMULATED)
    recovery = slower * (_RECOVERY if majority and not needs_canary(schedule) else _RESTART) + math.ceil(
        slowest_detector(topology)
    )
    serves = majority and all(_is_redundant(step.part, topology) for step in schedule)
    return Plan(
        schedule=schedule,
        recovery=recovery,
        outage=slower * outage * len(schedule) if serves else None,
        majority=majority,
        operator=not majority and not topology.managed(Service.GALERA),
    )


def _is_redundant(part: str, topology: Topology) -> bool:
    """corosync's loss ends in the loss of its node, and with that of any service. An instance has one compute."""
    if part == COMPUTE:
        return False
    members = MEMBERS.values() if part in (NODE, "corosync") else [MEMBERS[part]]
    return all(len(member.nodes(topology)) != 1 for member in members)
