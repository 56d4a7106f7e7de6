"""What several commands need of a stack that is up: its keys, SSH to its nodes, and its libvirt domains."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import TYPE_CHECKING

from halab.embedded.hypervisor.hypervisor import Hypervisor
from halab.errors import RefusedError
from halab.stack.claims import EMBEDDED
from halab.stack.keys import Keys
from halab.stack.power import Power
from halab.stack.workspace import Workspace

if TYPE_CHECKING:
    from halab.stack.remote import Remote


def keys(workspace: Workspace) -> Keys:
    """The keys of a stack that is up, their files written. Raises RefusedError where there are none."""
    found = Keys.load(workspace.stack, workspace.state)
    if found is None:
        raise RefusedError(f"{workspace.stack}: no keys, so it is not up; run ./halab up --stack {workspace.stack}")
    found.write_files(workspace.topology)
    return found


def remote(workspace: Workspace) -> Remote:
    """SSH to the stack's nodes, from the network where they are (see reach)."""
    from halab.stack.remote import Remote

    own = keys(workspace)
    return Remote({node.name: str(node.ip) for node in workspace.topology.nodes}, own.client, own.known_hosts)


def enter(workspace: Workspace) -> str:
    """Move this process to where the stack's addresses are; the URI at which its libvirtd answers, in and outside.

    To be called while the process has one thread. Raises RefusedError for a stack that is not up.
    """
    hypervisor = reach(workspace)
    record = workspace.record()
    assert record is not None, "reach() refuses a stack without a record"
    return hypervisor.uri if hypervisor else record.hypervisor


def domains(workspace: Workspace, uri: str) -> Mapping[str, str]:
    """Node to the state of its VM: libvirt's word, or "absent". Raises HalabError where libvirt does not answer."""
    return {name: vm.state for name, vm in Power(workspace.topology, uri).vms().items()}


def reach(workspace: Workspace) -> Hypervisor | None:
    """Move this process to where the stack's addresses are; None for a stack that is not on the embedded hypervisor.

    To be called while the process has one thread. Raises RefusedError for a stack that is not up.
    """
    hypervisor = running(workspace)
    if hypervisor is not None:
        hypervisor.enter()
    return hypervisor


def running(workspace: Workspace) -> Hypervisor | None:
    """The embedded hypervisor of a stack, None for a stack on another. Raises RefusedError for one that is not up."""
    from halab.stack.destroyed import is_destroyed, told

    if is_destroyed(workspace):
        raise RefusedError(f"{workspace.stack}: {told(workspace.stack)}")
    record = workspace.record()
    if record is None or not record.hypervisor:
        raise RefusedError(f"{workspace.stack}: not up (nothing recorded in {workspace.record_file}); run ./halab up")
    if record.hypervisor != EMBEDDED:
        return None
    if os.geteuid() != 0:
        raise RefusedError(f"{workspace.stack}: it lives on the embedded hypervisor, which only root can enter")
    hypervisor = Hypervisor(workspace.stack, workspace.state)
    if not any(one.role == "holder" for one in hypervisor.processes()):
        raise RefusedError(
            f"{workspace.stack}: its hypervisor does not run (a reboot of this host?); ./halab up starts it again"
        )
    return hypervisor
