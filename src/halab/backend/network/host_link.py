"""`networks.host_link`: gives this host an address on the network of a cloud on the embedded hypervisor.

On any other hypervisor the host has one anyway.
"""

from __future__ import annotations

from ipaddress import IPv4Interface

from halab.backend.hypervisor import Hypervisor, HypervisorError, host_link
from halab.backend.hypervisor.links import links
from halab.backend.hypervisor.namespaces import host_network, in_network
from halab.backend.network import claims, routes
from halab.backend.network.claims import Cause, Clash
from halab.components.model.topology import Topology
from halab.debug import ignoring


def connect(topology: Topology, hypervisor: Hypervisor) -> None:
    """Make the link. Raises HypervisorError."""
    network = topology.cloud
    address = IPv4Interface((network.host.ip + 1, network.cidr.prefixlen))  # The bridge has the first address.
    host_link.connect(hypervisor.holder(), network.bridge, address)


def converge(topology: Topology, hypervisor: Hypervisor) -> None:
    """Make or delete the link as the stack file says. If the bridge does not exist yet, the program will make both."""
    holder = hypervisor.holder()
    if not topology.stack.networks.host_link:
        host_link.disconnect(holder)
    elif topology.cloud.bridge in links(in_network(holder)):
        connect(topology, hypervisor)


def prepare(topology: Topology, hypervisor: Hypervisor) -> None:
    """Keep a handle to the host's namespace, which a program that runs inside the cloud's could not find."""
    if topology.stack.networks.host_link:
        host_network(hypervisor.holder())


def clashes(topology: Topology, hypervisor: Hypervisor) -> list[Clash]:
    """The link adds a route to this host, which must not hide another. Returns the first such clash, if any."""
    if not topology.stack.networks.host_link:
        return []
    cidr = topology.cloud.cidr
    for route in claims.except_on({_device(topology, hypervisor)}, routes.routes()):
        if route.cidr.overlaps(cidr):
            text = (
                f"networks.host_link: true: the cloud's network {cidr} overlaps this host's route {route.cidr} "
                f"({route.bridge or 'no device'}); choose another networks.cloud"
            )
            return [Clash(Cause.HIDDEN_ROUTE, text)]
    return []


def _device(topology: Topology, hypervisor: Hypervisor) -> str:
    """The host's end of this cloud's link, or "" while it has none."""
    with ignoring(HypervisorError):
        if host_link.PORT in links(in_network(hypervisor.holder())):
            return host_link.device(topology.cloud.bridge)
    return ""
