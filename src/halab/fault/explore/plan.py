"""The limits by which a trial of a schedule is judged on a given stack. Pure."""

from __future__ import annotations

import math
from dataclasses import dataclass

from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.fault.explore.schedule import COMPUTE, MEMBERS, NODE, Harm, Schedule, Step, needs_canary, spares_majority
from halab.fault.scenario import slowest_detector

#: Seconds for a recovery while every cluster keeps its majority, beyond those of the slowest failure detector.
_RECOVERY = 120
#: The same if a cluster has to start anew, or an instance has to boot.
_RESTART = 300
#: Emulated VMs get this multiple of all limits.
_EMULATED = 5


@dataclass(frozen=True, slots=True)
class Plan:
    """A schedule, and what is expected of the cloud under it."""

    schedule: Schedule
    #: Seconds for the cloud to be healthy again.
    recovery: int
    #: The seconds of service that a probe may lose, or None if the cloud is not expected to serve meanwhile.
    outage: int | None
    #: Whether every cluster surely keeps its majority.
    majority: bool
    #: Whether `halab recover` is run after the faults, as a cloud without Pacemaker needs after a full stop.
    operator: bool


def planned(schedule: Schedule, topology: Topology, kind: NodeKind, outage: int) -> Plan:
    """The plan for a schedule on such a cloud. `outage` is the seconds of service that one fault may cost a probe."""
    majority = spares_majority(schedule)
    slowness = kind.paced(1, emulated=_EMULATED)
    recovery = _RECOVERY if majority and not needs_canary(schedule) else _RESTART
    detection = math.ceil(slowest_detector(topology))
    keeps_serving = majority and all(_is_redundant(step, topology) for step in schedule)
    return Plan(
        schedule=schedule,
        recovery=detection + slowness * recovery,
        outage=slowness * outage * len(schedule) if keeps_serving else None,
        majority=majority,
        operator=not majority and not topology.managed(Service.GALERA),
    )


def _is_redundant(step: Step, topology: Topology) -> bool:
    """Whether other nodes can take over when the step's part fails on one node."""
    if step.part == COMPUTE:
        return False  # An instance runs on one compute.
    if step.part in (NODE, "corosync") or step.harm is Harm.NAMED:
        # Each of these can cost a whole node, on which any service may have had its only member.
        return all(len(member.nodes(topology)) != 1 for member in MEMBERS.values())
    return len(MEMBERS[step.part].nodes(topology)) != 1
