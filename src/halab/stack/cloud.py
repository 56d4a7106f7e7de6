"""What several commands need of a stack that is up: its keys, SSH to its nodes, and its libvirt domains."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from halab.errors import RefusedError
from halab.stack import hypervisors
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
    """SSH to the stack's nodes, from the network where they are (see hypervisors.reach)."""
    from halab.stack.remote import Remote

    own = keys(workspace)
    return Remote({node.name: str(node.ip) for node in workspace.topology.nodes}, own.client, own.known_hosts)


def enter(workspace: Workspace) -> str:
    """Move this process to where the stack's addresses are; the URI at which its libvirtd answers, in and outside.

    To be called while the process has one thread. Raises RefusedError for a stack that is not up.
    """
    hypervisor = hypervisors.reach(workspace)
    record = workspace.record()
    assert record is not None, "reach() refuses a stack without a record"
    return hypervisor.uri if hypervisor else record.hypervisor


def domains(workspace: Workspace, uri: str) -> Mapping[str, str]:
    """Node to the state of its VM: libvirt's word, or "absent". Raises HalabError where libvirt does not answer."""
    return {name: vm.state for name, vm in Power(workspace.topology, uri).vms().items()}
