"""Joins the steps of the nodes, the clusters, the services, the release and the user's changes into one graph."""

from __future__ import annotations

from halab.components.cluster import corosync, hosts, links, machine, pacemaker, remote, shutdown, survivors
from halab.components.model.topology import Topology
from halab.components.own import steps as own
from halab.components.recipes.parts import Resource, ServicePart
from halab.components.recipes.steps import StepGraph, merge
from halab.components.services import interface, parts_of
from halab.components.upgrade import install
from halab.components.upgrade import steps as upgrade


def parts(topology: Topology) -> tuple[ServicePart, ...]:
    """The parts of the services that the stack runs, in the order of their positions."""
    return tuple(part for service, part in parts_of(topology.stack).items() if topology.running(service))


def managed(topology: Topology) -> tuple[Resource, ...]:
    """The resources that Pacemaker has for the stack's services."""
    return tuple(
        part.resource(topology) for part in parts(topology) if part.resource and topology.managed(part.service)
    )


def plan(topology: Topology) -> StepGraph:
    """All steps that build the cloud. Raises ExtensionError, or GraphError if their dependencies allow no order."""
    return _joined(topology, parts(topology))


def outline(topology: Topology) -> StepGraph:
    """The plan without running any extension's code. It names a cloud's steps, and must never be carried out."""
    own = [part for part in parts(topology) if part.service.is_built_in]
    brought = [interface.outlined_part(service) for service in topology.stack.brought if topology.running(service)]
    return _joined(topology, (*own, *brought))


def _joined(topology: Topology, service_parts: tuple[ServicePart, ...]) -> StepGraph:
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
            *(part.steps(topology) for part in service_parts),
        )
    )
    return own.extend(topology, upgrade.extend(topology, install.extend(topology, services)))
