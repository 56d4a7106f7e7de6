"""Stops a node's services before the node is deleted, so that its peers need no timeout to notice.

Pacemaker's own services are not among them: standby stops those.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from halab.admission.impact import Change
from halab.components.model.topology import Node, Topology, derive
from halab.components.recipes.recipe import Recipe
from halab.components.services import APIS, ceph, galera
from halab.components.variant import Service
from halab.errors import HalabError
from halab.screen.progress import Reporter
from halab.stack.connection import Connection
from halab.stack.workspace import Workspace

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: Seconds for a node: its database may have to write everything that it has in memory.
_TIMEOUT = 600.0
#: In the order in which they are stopped: the addresses go first; then the APIs, since a load balancer sends a request
#: elsewhere at once where a connection is refused, but waits for a VM that is gone; then what votes.
_UNITS = {
    Service.KEEPALIVED: ("keepalived",),
    **{api.service: (api.unit,) for api in APIS},
    Service.VOLUME: ("cinder-volume",),
    Service.SWIFT_STORAGE: ("swift-storage",),
    Service.COMPUTE: ("nova-compute",),
    Service.OVN: ("ovn-controller", "ovn-northd", "ovn-databases"),
    Service.CEPH: (ceph.OSD, ceph.MANAGER, ceph.MONITOR),
    Service.GALERA: ("mariadb",),
    Service.GARBD: ("garb",),
    Service.REDIS: ("redis-server", "redis-sentinel"),
    Service.RABBITMQ: ("rabbitmq-server",),
    Service.TIEBREAKER: ("rabbitmq-server",),
}


def units(topology: Topology, node: Node) -> tuple[str, ...]:
    """The systemd units that the node stops; empty where Pacemaker sees to all."""
    return tuple(
        unit
        for service, units in _UNITS.items()
        if service in node.services and not topology.managed(service)
        for unit in units
    )


def script(topology: Topology, node: Node) -> str:
    """What `bash -s` is given on the node."""
    values = {"UNITS": " ".join(units(topology, node)), "PORT": str(galera.PORT)}
    return f"set -- leave\n{RECIPE.script('leave', values, ())}"


def with_nodes(topology: Topology, names: tuple[str, ...]) -> Topology:
    """The topology in which nodes that a smaller count took out are there again, as they were."""
    counts: dict[str, int] = {}
    for name in names:
        role, _, ordinal = name.rpartition("-")
        if ordinal.isdigit():
            counts[role] = max(counts.get(role, 0), int(ordinal))
    roles = tuple(replace(one, count=max(one.count, counts.get(str(one.role), 0))) for one in topology.stack.roles)
    return derive(replace(topology.stack, roles=roles))


def ahead(workspace: Workspace, touched: Change, reporter: Reporter) -> None:
    """Stop the services of the nodes that will be removed or rebuilt, one node at a time, as far as they answer."""
    topology = with_nodes(workspace.topology, touched.removed)
    known = {node.name: node for node in topology.nodes}
    for node in (known[name] for name in (*touched.removed, *touched.rebuilt) if name in known):
        try:
            if units(topology, node):
                with Connection(replace(workspace, topology=topology)) as connection:
                    request = connection.remote.run(node.name, script(topology, node), timeout=_TIMEOUT)
                    reporter.say(connection.wait(request).strip())
        except HalabError as error:
            reporter.warn(f"{node.name} is removed without stopping its services: {error}")
