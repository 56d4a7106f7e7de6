"""Stops a node's services before the node is deleted, so that its peers need no timeout to notice.

The services that Pacemaker runs are left out, because putting the node into standby stops those.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology, derive
from halab.components.recipes.recipe import Recipe
from halab.components.services import galera
from halab.components.variant import Service
from halab.errors import HalabError
from halab.stack.connection import Connection
from halab.stack.workspace import Workspace

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: Seconds for a node: its database may have to write everything that it has in memory.
_TIMEOUT = 600.0
_STOPPED_LATER = sorted((one for one in Service if one.facts.stops), key=lambda one: one.facts.stop_order)
#: The units that are stopped after the APIs, in this order. The members of quorums go last.
_LATER_UNITS = {service: service.facts.stops for service in _STOPPED_LATER}


def units(topology: Topology, node: Node) -> tuple[str, ...]:
    """The node's systemd units that halab has to stop, in that order.

    keepalived gives up its VIPs first. The APIs follow, because a load balancer retries a refused connection at once,
    but waits for a VM that is gone.
    """
    apis = {service: (service.api.unit,) for service in node.services if service.api}
    in_order = {Service.KEEPALIVED: Service.KEEPALIVED.units, **apis, **_LATER_UNITS}
    return tuple(
        unit
        for service, units in in_order.items()
        if service in node.services and not topology.managed(service)
        for unit in units
    )


def script(topology: Topology, node: Node) -> str:
    """The bash script that stops those units on the node."""
    values = {"UNITS": " ".join(units(topology, node)), "PORT": str(galera.PORT)}
    return f"set -- leave\n{RECIPE.script('leave', values, ())}"


def with_nodes(topology: Topology, names: tuple[str, ...]) -> Topology:
    """Return the topology with its roles enlarged until it has the nodes of these names, which were removed."""
    counts: dict[str, int] = {}
    for name in names:
        role, _, ordinal = name.rpartition("-")
        if ordinal.isdigit():
            counts[role] = max(counts.get(role, 0), int(ordinal))
    roles = tuple(replace(spec, count=max(spec.count, counts.get(str(spec.role), 0))) for spec in topology.stack.roles)
    return derive(replace(topology.stack, roles=roles))


def ahead(workspace: Workspace, names: Iterable[str], say: Callable[[str], None]) -> None:
    """Stop the services of each of these nodes, in turn. One that is silent goes as it is."""
    topology = workspace.topology
    known = {node.name: node for node in topology.nodes}
    for name in names:
        node = known.get(name)
        if node is None or not units(topology, node):
            continue
        try:
            with Connection(workspace) as connection:
                request = connection.remote.run(node.name, script(topology, node), timeout=_TIMEOUT)
                say(connection.wait(request).strip())
        except HalabError as error:
            say(f"{node.name} is removed without stopping its services: {error}")
