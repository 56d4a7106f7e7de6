"""Refuses a change of the lab hosts that would strand a cloud's nodes, or that its recorded placement cannot take."""

from __future__ import annotations

from collections.abc import Iterator

from halab.components.model.topology import Topology
from halab.components.variant.checks.hosts import placement
from halab.errors import RefusedError
from halab.stack.workspace import Workspace


def require(workspace: Workspace) -> None:
    """Raises RefusedError."""
    stack, wanted = workspace.stack, workspace.topology
    if workspace.record() is None or not workspace.description.exists():
        return
    down = f"./halab down --stack {stack}"
    if workspace.paths.leaving.exists():
        raise RefusedError(f"{stack}: it is down except on hosts that were absent; first finish that: {down}")
    lines = [
        f"{line}; undo the change, or first run {down}" for line in moves(workspace.as_deployed().topology, wanted)
    ]
    if lines := lines or [f"{one.key}: {one.value}: {one.rule}" for one in placement(wanted.stack)]:
        raise RefusedError("\n".join(f"{stack}: {line}" for line in lines))


def moves(before: Topology, wanted: Topology) -> Iterator[str]:
    """A line for each host that has nodes and would be left."""
    if not (before.stack.hosts and wanted.stack.hosts):
        if before.stack.hosts or wanted.stack.hosts:
            yield f"hypervisor: the cloud runs on {'lab hosts' if before.stack.hosts else 'this machine alone'}"
        return
    uris = {host.name: host.uri for host in wanted.stack.hosts}
    for host in before.stack.hosts:
        staying = [node.name for node in before.on(host) if node.name in wanted.placement]
        if uris.get(host.name) != host.uri and (staying or host == before.stack.hosts[0]):
            yield f"hypervisor: host {host.name} at {host.uri} runs {', '.join(staying) or 'halab'}, which cannot move"
