"""Names of clouds and of their resources. Pure.

The cloud that has its Pulumi stack's name is the stack's *own* cloud: `./halab up` builds it, and its resources are
named `fabric`, `controller-1` and so on. Any other cloud is *nested* in a program, and its resources are named
`CLOUD/fabric`. So several clouds fit into one stack, and no released stack's URNs change.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from halab.components.model.topology import Topology
from halab.components.variant import LabHost

CLOUD_TYPE = "halab:lab:Lab"
#: Resources that a targeted run must include, because nodes and steps depend on them.
LAYERS, HOST_LINK = "snapshot-layers", "host-link"


def cloud_name(resource: str, args: Mapping[str, object], stack: str) -> str:
    """A cloud's name on the host. The default contains the stack's name, so a program's stacks can share a host."""
    if args.get("name") is not None:
        return str(args["name"])
    return stack if resource == stack else f"{stack}-{resource}"


def prefix(cloud: str, stack: str) -> str:
    """What the names of the cloud's resources begin with."""
    return "" if cloud == stack else f"{cloud}/"


def on_host(resource: str, topology: Topology, host: LabHost | None) -> str:
    """The name of a resource that each lab host has. Those of the first host have the plain name."""
    return resource if host is None or host == topology.stack.hosts[0] else f"{host.name}.{resource}"


def cloud_of(urn: str) -> str:
    """The name of the cloud that a child resource belongs to."""
    head, _, _, name = urn.split("::", 3)
    return name.partition("/")[0] if "/" in name else head.removeprefix("urn:pulumi:")


def resources_of(cloud: str, resources: Iterable[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """The cloud's children in a stack's state, without the prefix in their URNs."""
    children = (item for item in resources if f"{CLOUD_TYPE}$" in item["urn"] and cloud_of(item["urn"]) == cloud)
    return [{**item, "urn": item["urn"].replace(f"::{cloud}/", "::")} for item in children]
