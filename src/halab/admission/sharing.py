"""What a stack on the system's libvirtd shares with its host: the fence daemon's port, the firewall, libvirt's socket.

A stack on the embedded hypervisor has each of its own.
"""

from __future__ import annotations

import socket
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

from halab.components import hosts
from halab.components.cluster import fencing
from halab.components.topology import Topology
from halab.components.variant import LabHost
from halab.embedded.hypervisor.fence import MULTICAST, Fence
from halab.errors import RefusedError
from halab.host import doctor, firewall
from halab.host.doctor import Check, Verdict
from halab.stack import hypervisors
from halab.stack.workspace import Workspace


def traffic(topology: Topology, host: LabHost | None) -> firewall.Traffic:
    """What a machine's firewall must admit. A machine without a libvirt has no fence daemon."""
    port = fencing.port(topology, host) if topology.clusters and (host is None or host.uri) else 0
    node = topology.clusters[0].members[0] if port else topology.nodes[0]
    source = next(nic.address for nic in node.nics if nic.network == topology.cloud.key)
    address = hosts.address(topology, host.name) if host else topology.cloud.host
    return firewall.Traffic(topology.cloud.bridge, address, source, MULTICAST, port)


def checks(workspace: Workspace, uri: str, engine: str) -> Iterator[Check]:
    """From the host's own network; nothing is changed."""
    topology = workspace.topology
    here = traffic(topology, next(iter(hosts.machines(topology)), None))
    port = here.port
    yield firewall.check(here)
    if port and not topology.stack.hosts and _is_bound(port) and not Fence(workspace.paths).listening():
        fix = "change networks.cloud, which determines the port"
        yield Check("fence port", Verdict.FAIL, f"UDP {port} is in use (ss -ulpn names the process)", fix)
    whole, modular = (Path(one).exists() for one in hypervisors.SOCKETS)
    if engine == "cli" and uri == hypervisors.SYSTEM and modular and not whole:
        seen = f"virtqemud runs, but Pulumi's plugin connects only to {hypervisors.SOCKETS[0]}"
        yield Check("libvirt's socket", Verdict.FAIL, seen, "systemctl enable --now virtproxyd.socket")
    if engine == "cli":
        yield from plugin_logins(topology)


def plugin_logins(topology: Topology) -> Iterator[Check]:
    """pulumi-libvirt 0.5.4 has its own SSH client, which knows no default user and mishandles a port."""
    for host in topology.stack.hosts:
        if (url := urlsplit(host.uri)).scheme == "qemu+ssh" and (url.port or not url.username):
            seen = f"{host.uri}: Pulumi's libvirt plugin needs a URI with a user and without a port"
            yield Check(f"login to {host.name}", Verdict.FAIL, seen, "change it, or use ./halab up --engine embedded")


def require(workspace: Workspace, uri: str, engine: str) -> None:
    """Raises RefusedError with a line for each check that fails."""
    if bad := doctor.failed(checks(workspace, uri, engine)):
        raise RefusedError("\n".join(f"{workspace.stack}: {one.seen}; nothing was changed; {one.fix}" for one in bad))


def _is_bound(port: int) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as trial:
        try:
            trial.bind(("", port))
        except OSError:
            return True
    return False
