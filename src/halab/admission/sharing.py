"""What a stack on the system's libvirtd shares with its host: the fence daemon's port, the firewall, libvirt's socket.

A stack on the embedded hypervisor has each of its own.
"""

from __future__ import annotations

import shutil
import socket
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

from halab import debug, tools
from halab.backend.hypervisor.fence import MULTICAST
from halab.backend.interface import Backend
from halab.components.cluster import fencing
from halab.components.documents import hosts
from halab.components.model.topology import Topology
from halab.components.variant import LabHost
from halab.components.variant.hosts import SYSTEM
from halab.errors import RefusedError
from halab.host import doctor, firewall
from halab.host.doctor import Check, Verdict
from halab.stack import hypervisors

#: libvirtd makes disks with it. It does not know that of halab's tools.
_QEMU_IMG = Path("/usr/bin/qemu-img")


def traffic(topology: Topology, host: LabHost | None) -> firewall.Traffic:
    """What a machine's firewall must admit. A machine without a libvirt has no fence daemon."""
    port = fencing.port(topology, host) if topology.clusters and (host is None or host.uri) else 0
    node = topology.clusters[0].members[0] if port else topology.nodes[0]
    source = next(nic.address for nic in node.nics if nic.network == topology.cloud.key)
    address = hosts.address(topology, host.name) if host else topology.cloud.host
    return firewall.Traffic(topology.cloud.bridge, address, source, MULTICAST, port)


def checks(backend: Backend, engine: str) -> Iterator[Check]:
    """It changes nothing, and needs the host's own network."""
    if backend.is_isolated:
        return
    topology = backend.topology
    this_machine = next(iter(hosts.machines(topology)), None)
    needed = traffic(topology, this_machine)
    yield firewall.check(needed)
    # On lab hosts, admission/hosts.py checks the ports.
    if needed.port and this_machine is None and _is_bound(needed.port) and not backend.fence.listening():
        fix = "change networks.cloud, which determines the port"
        yield Check("fence port", Verdict.FAIL, f"UDP {needed.port} is in use (ss -ulpn names the process)", fix)
    if backend.uri == SYSTEM and backend.qemu().exists() and not _QEMU_IMG.exists():
        yield Check("qemu-img", Verdict.FAIL, f"the system's libvirtd lacks {_QEMU_IMG}", "install qemu-utils")
    if engine != "cli":
        return
    monolithic, modular = hypervisors.SOCKETS
    if backend.uri == SYSTEM and Path(modular).exists() and not Path(monolithic).exists():
        seen = f"virtqemud runs, but Pulumi's plugin connects only to {monolithic}"
        yield Check("libvirt's socket", Verdict.FAIL, seen, "systemctl enable --now virtproxyd.socket")
    yield from plugin_logins(topology)


def plugin_logins(topology: Topology) -> Iterator[Check]:
    """pulumi-libvirt 0.5.4 has its own SSH client, which knows no default user and mishandles a port."""
    for host in topology.stack.hosts:
        if (url := urlsplit(host.uri)).scheme == "qemu+ssh" and (url.port or not url.username):
            seen = f"{host.uri}: Pulumi's libvirt plugin needs a URI with a user and without a port"
            yield Check(f"login to {host.name}", Verdict.FAIL, seen, "change it, or use ./halab up --engine embedded")


def plugin_programs(backend: Backend) -> Iterator[Check]:
    """pulumi-libvirt runs two programs. Under plain `pulumi up` it has the user's PATH, without halab's tools."""
    lacking = [program for program in ("mkisofs", "xsltproc") if shutil.which(program) is None]
    if lacking and not backend.is_isolated:
        seen = f"Pulumi's libvirt plugin needs {' and '.join(lacking)} on the PATH of pulumi"
        fix = f'install genisoimage and xsltproc, or: export PATH="$PATH:{tools.folder() / "bin"}"'
        yield Check("plain pulumi up", Verdict.WARN, seen, fix)


def require(backend: Backend, engine: str) -> None:
    """Raises RefusedError with a line for each check that fails."""
    if bad := doctor.failed(checks(backend, engine)):
        raise RefusedError(
            "\n".join(f"{backend.paths.stack}: {one.seen}; nothing was changed; {one.fix}" for one in bad)
        )


def _is_bound(port: int) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as trial:
        try:
            trial.bind(("", port))
        except OSError:
            debug.handled()
            return True
    return False
