"""Chooses a stack's hypervisor: a named URI, the system's libvirtd if it answers, or the embedded hypervisor."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from halab import children
from halab.components.topology import Topology
from halab.components.variant.hosts import SYSTEM as SYSTEM
from halab.embedded.hypervisor.hypervisor import Hypervisor
from halab.errors import RefusedError, again
from halab.provider import ProviderError
from halab.stack import nodes
from halab.stack.claims import EMBEDDED as EMBEDDED
from halab.stack.workspace import Record, Workspace

if TYPE_CHECKING:
    from halab.embedded.providers.libvirt.host import Host

#: Environment of the program, set by ./halab: the libvirt URI and the domain type that it runs the stack on.
URI, DOMAIN_TYPE = "HALAB_LIBVIRT_URI", "HALAB_DOMAIN_TYPE"
SOCKETS = ("/run/libvirt/libvirt-sock", "/run/libvirt/virtqemud-sock")


@dataclass(frozen=True, slots=True)
class Choice:
    """`uri` is for the engine's libvirt provider; `why` is the reason that the user is shown."""

    embedded: bool
    uri: str
    why: str

    @property
    def name(self) -> str:
        """What the stack's record keeps."""
        return EMBEDDED if self.embedded else self.uri

    def __str__(self) -> str:
        return f"hypervisor: {'embedded' if self.embedded else self.uri} ({self.why})"


@contextmanager
def opened(uri: str, action: str = "") -> Iterator[Host]:
    """A connection to libvirt. Its errors within the block become a ProviderError, which names the `action`."""
    from halab.embedded.providers.libvirt.host import Host, api, said  # the providers are slow to import

    try:
        with closing(Host(uri)) as host:
            yield host
    except api().libvirtError as error:
        raise ProviderError(f"{action or f'libvirt at {uri}'}: {said(error)}; {again(said(error))}") from error


def answers(uri: str, timeout: float = 10.0) -> bool:
    """Whether a libvirtd answers there within `timeout` seconds."""
    from halab.embedded.providers.libvirt.ssh import dialled

    virsh = shutil.which("virsh")
    if virsh is None:
        return False
    try:
        # Not `version`, for which a new libvirtd first probes QEMU.
        done = children.ask([virsh, "--quiet", "-c", dialled(uri), "uri"], timeout=timeout)
    except subprocess.TimeoutExpired:
        return False
    return done.returncode == 0


def of_node(topology: Topology, node: str, first: str) -> str:
    """The URI of the libvirt that runs a node. `first` is the stack's own."""
    host = topology.host_of(node)
    return host.uri if host else first


def every(topology: Topology, first: str) -> list[str]:
    """The URIs of all libvirts of a stack."""
    return [host.uri for host in topology.stack.hosts] or [first]


def choose(workspace: Workspace, *, containers: bool = True) -> Choice:
    """A running stack keeps its hypervisor; otherwise its file decides. Raises RefusedError if none can run it.

    `containers`: whether its nodes may be containers, which need the embedded hypervisor.
    """
    recorded = (workspace.record() or Record()).hypervisor
    if (hosts := workspace.topology.stack.hypervisor.hosts) and recorded in ("", hosts[0].uri):
        return Choice(False, hosts[0].uri, f"the first of the hosts {', '.join(host.name for host in hosts)}")
    if (at := recorded or workspace.topology.stack.hypervisor.uri) != "auto":
        why = "the stack is up on it" if recorded else "the stack file says so"
        return _embedded(workspace, why) if at == EMBEDDED else Choice(False, SYSTEM if at == "system" else at, why)
    if containers and nodes.expected(workspace) == nodes.CONTAINERS:
        return _embedded(workspace, "containers need it")
    if any(Path(path).exists() for path in SOCKETS) and answers(SYSTEM):
        return Choice(False, SYSTEM, "it answers")
    return _embedded(workspace, "no system libvirtd answers")


def _embedded(workspace: Workspace, why: str) -> Choice:
    if os.geteuid() != 0:
        raise RefusedError(
            f"{workspace.stack}: the embedded hypervisor ({why}) needs root, and nothing answers on {SYSTEM}: "
            "run as root, or start libvirtd and join the group libvirt"
        )
    return Choice(True, Hypervisor(workspace.stack, workspace.state).uri, why)
