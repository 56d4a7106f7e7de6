"""The step graph of a stack: every node's own steps, the clusters', and those of the services it has."""

from __future__ import annotations

from halab.components.cluster import corosync, hosts, links, machine, pacemaker, remote, shutdown, survivors
from halab.components.model.topology import Topology
from halab.components.own import steps as own
from halab.components.recipes.parts import Resource, ServicePart
from halab.components.recipes.steps import StepGraph, merge
from halab.components.services import PARTS


def parts(topology: Topology) -> tuple[ServicePart, ...]:
    """The services that some node runs, in their own order."""
    return tuple(part for service, part in PARTS.items() if topology.running(service))


def managed(topology: Topology) -> tuple[Resource, ...]:
    """The resources that Pacemaker has for the stack's services."""
    return tuple(
        part.resource(topology) for part in parts(topology) if part.resource and topology.managed(part.service)
    )


def plan(topology: Topology) -> StepGraph:
    """Everything that has to be done on the nodes, in its order. Raises GraphError for a plan without one."""
    services = merge(
        (
            machine.steps(topology),
            corosync.steps(topology, managed(topology)),
            pacemaker.steps(topology, managed(topology)),
            hosts.steps(topology),
            links.steps(topology),
            remote.steps(topology),
            shutdown.steps(topology),
            survivors.steps(topology),
            *(part.steps(topology) for part in parts(topology)),
        )
    )
    return own.extend(topology, services)
