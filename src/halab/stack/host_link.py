"""`networks.host_link`: this host gets an address on the network of a cloud on the embedded hypervisor.

On any other hypervisor it has one anyway.
"""

from __future__ import annotations

from contextlib import suppress
from ipaddress import IPv4Interface

from halab.embedded.hypervisor import Hypervisor, HypervisorError, host_link
from halab.embedded.hypervisor.links import links
from halab.embedded.hypervisor.namespaces import host_network, in_network
from halab.stack.workspace import Workspace


def connect(workspace: Workspace) -> None:
    """Raises HypervisorError."""
    network = workspace.topology.cloud
    address = IPv4Interface((network.host.ip + 1, network.cidr.prefixlen))  # The bridge has the first address.
    host_link.connect(Hypervisor(workspace.stack, workspace.state).holder(), network.bridge, address)


def converge(workspace: Workspace, uri: str) -> None:
    """Make or delete the link without an engine, as after a reboot or a restore. A new cloud's is the program's."""
    if not workspace.paths.serve(uri):
        return
    holder = Hypervisor(workspace.stack, workspace.state).holder()
    if not workspace.topology.stack.networks.host_link:
        host_link.disconnect(holder)
    elif workspace.topology.cloud.bridge in links(in_network(holder)):
        connect(workspace)


def prepare(workspace: Workspace) -> None:
    """Before an engine enters the stack's namespace, from where the program could not find the host's."""
    if workspace.topology.stack.networks.host_link:
        host_network(Hypervisor(workspace.stack, workspace.state).holder())


def device(workspace: Workspace) -> str:
    """The host's end of this cloud's link, or "" while it has none."""
    with suppress(HypervisorError):
        if host_link.PORT in links(in_network(Hypervisor(workspace.stack, workspace.state).holder())):
            return host_link.device(workspace.topology.cloud.bridge)
    return ""
