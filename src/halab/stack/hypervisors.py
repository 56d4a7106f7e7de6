"""Which hypervisor a stack lives on: the system's libvirtd when it answers, a named URI, else the embedded one."""

from __future__ import annotations

import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from halab import children
from halab.embedded.hypervisor.hypervisor import Hypervisor
from halab.errors import RefusedError
from halab.stack import nodes
from halab.stack.workspace import Workspace

SYSTEM = "qemu:///system"
EMBEDDED = "embedded"
#: Environment of the program, set by ./halab: the libvirt URI and the domain type that it runs the stack on.
URI, DOMAIN_TYPE = "HALAB_LIBVIRT_URI", "HALAB_DOMAIN_TYPE"
_ANSWER_LIMIT = 10.0
SOCKETS = ("/run/libvirt/libvirt-sock", "/run/libvirt/virtqemud-sock")


@dataclass(frozen=True, slots=True)
class Choice:
    """`uri` is what the engine's libvirt provider dials; `why` ends the sentence that tells the user."""

    embedded: bool
    uri: str
    why: str

    @property
    def name(self) -> str:
        """What the stack's record keeps."""
        return EMBEDDED if self.embedded else self.uri

    def __str__(self) -> str:
        return f"hypervisor: {'embedded' if self.embedded else self.uri} ({self.why})"


def domain_type(workspace: Workspace) -> str:
    """What runs the stack's guests on this host: kvm, qemu, which emulates them, or lxc for containers."""
    return nodes.choose(workspace).domain_type


def answers(uri: str, limit: float = _ANSWER_LIMIT) -> bool:
    """Whether a libvirtd answers there within `limit` seconds."""
    virsh = shutil.which("virsh")
    if virsh is None:
        return False
    try:
        # not its version: a libvirtd that was just started looks at all of qemu for that
        done = children.ask([virsh, "--quiet", "-c", uri, "uri"], timeout=limit)
    except subprocess.TimeoutExpired:
        return False
    return done.returncode == 0


def choose(workspace: Workspace, *, containers: bool = True) -> Choice:
    """A stack that is up stays where it is; else by its file. Raises RefusedError where nothing can run it.

    `containers`: whether its nodes may be some, which only the embedded hypervisor has.
    """
    record = workspace.record()
    asked = workspace.topology.stack.hypervisor.uri
    if record and record.hypervisor:
        if record.hypervisor == EMBEDDED:
            return _embedded(workspace, "the stack is up on it")
        return Choice(False, record.hypervisor, "the stack is up on it")
    if asked == "embedded":
        return _embedded(workspace, "the stack file says so")
    if asked == "system":
        return Choice(False, SYSTEM, "the stack file says so")
    if asked != "auto":
        return Choice(False, asked, "the stack file says so")
    if containers and nodes.expected(workspace) == nodes.CONTAINERS:
        return _embedded(workspace, "only it runs containers")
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
