"""With these classes, a service declares its steps, its Pacemaker resource and its listener in HAProxy."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Literal

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step
from halab.components.variant import Service

#: The resource agent for the systemd unit in its parameter `unit` (components/cluster/files/unit.ocf). Pacemaker's own
#: class `systemd` mistakes a queued start for a failed one.
UNIT_AGENT = "ocf:halab:unit"


@dataclass(frozen=True, slots=True)
class Operation:
    """An `<op>` of a Pacemaker primitive, with times in seconds. A promotable clone's monitors have a `role`."""

    name: str
    interval: int = 0
    timeout: int = 60
    role: str | None = None
    on_fail: str | None = None


@dataclass(frozen=True, slots=True)
class Resource:
    """A Pacemaker clone, with an instance on each cluster member that runs the service."""

    service: Service
    #: The resource agent, as "class:provider:type" or "class:type".
    agent: str
    operations: tuple[Operation, ...]
    parameters: Mapping[str, str] = field(default_factory=dict)
    #: The clone's meta attributes.
    meta: Mapping[str, str] = field(default_factory=dict)
    #: The services whose clones start first.
    after: tuple[Service, ...] = ()
    #: The kind of the order constraints that `after` creates.
    ordering: Literal["Mandatory", "Optional"] = "Optional"
    #: The services that must run on the same node.
    together: tuple[Service, ...] = ()

    @property
    def clone(self) -> str:
        """The clone's id in the CIB; the primitive's is the service's name."""
        return f"{self.service}-clone"


@dataclass(frozen=True, slots=True)
class Listener:
    """A proxy in HAProxy, which forwards `port` on a service's VIP to `backend_port` on each of its nodes."""

    service: Service
    port: int
    backend_port: int
    mode: Literal["http", "tcp"]
    #: Whether HAProxy terminates TLS, with the stack's certificate.
    tls: bool
    #: The HTTP path that the health check requests on `check_port`.
    check: str
    check_port: int
    #: Whether only one backend is active, and the others are backups.
    single: bool = False
    #: The proxy's name, if the service has more than one listener.
    name: str = ""
    #: Whether the gateway keeps it closed to the outside.
    inside: bool = False
    #: The most requests that a backend gets at a time, or 0 for no limit. The others wait in HAProxy.
    at_once: int = 0

    @property
    def proxy(self) -> str:
        """The name of its `listen` section."""
        return self.name or str(self.service)


@dataclass(frozen=True, slots=True)
class ServicePart:
    """What one service's module contributes to a cloud. Each field is a function of the topology."""

    service: Service
    steps: Callable[[Topology], tuple[Step, ...]]
    resource: Callable[[Topology], Resource] | None = None
    listener: Callable[[Topology], Listener] | None = None
    #: A second listener on the same VIP.
    beside: Callable[[Topology], Listener] | None = None
    #: The sections that it adds to the configuration of other services.
    clients: Callable[[Topology], Mapping[Service, Mapping[str, dict[str, str]]]] = lambda topology: {}


@dataclass(frozen=True, slots=True)
class Companion:
    """A service on compute nodes that has only the step `configure`, because it is started with nova-compute."""

    service: Service
    recipe: Recipe
    #: Its files on a node, including its unit.
    files: Callable[[Topology, Node], tuple[File, ...]]


def endpoints(topology: Topology, parts: Mapping[Service, ServicePart]) -> dict[str, str]:
    """Map the name of each service that has a VIP to its URL, as the cloud's own nodes would use it."""
    urls: dict[str, str] = {}
    for vip in topology.vips:
        for service in vip.services:
            make = parts[service].listener if service in parts else None
            if make is not None:
                listener = make(topology)
                scheme = "https" if listener.mode == "http" and listener.tls else listener.mode
                urls[str(service)] = f"{scheme}://{vip.name}.{topology.domain}:{listener.port}"
    return urls
