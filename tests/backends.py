"""Backends for tests that call halab's inner functions."""

from halab.backend import selection
from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.interface import Backend
from halab.backend.kinds import NodeKind
from halab.stack.workspace import Workspace


def backend_of(workspace: Workspace, name: str = EMBEDDED, kind: NodeKind = NodeKind.EMULATED) -> Backend:
    """The stack on the embedded hypervisor, or on the libvirt with the URI `name`."""
    return selection.named(name, workspace.topology, workspace.paths, kind)
