"""Clears Pacemaker's failure records of halab's resources. Those of the user's resources stay."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable

from halab import debug
from halab.components.model.topology import Cluster, Topology
from halab.stack.connection.remote import Remote, RemoteError
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.status.assessment import clusters, crm
from halab.status.command import usual_timeout

#: Picks records, as pairs of resource and node.
Choice = Callable[[Topology, Cluster, crm.ClusterState], list[tuple[str, str]]]


async def clear_history(workspace: Workspace) -> int:
    """Clears the records of the resources that run again. Returns their number."""
    return await _clear_all(workspace, clusters.outdated)


async def retry(workspace: Workspace) -> int:
    """Clears all records, so that Pacemaker starts what it had given up on. Returns their number."""
    return await _clear_all(workspace, clusters.own_failures)


async def _clear_all(workspace: Workspace, choose: Choice) -> int:
    timeout = 12 * usual_timeout(workspace)
    async with Remote.of(workspace.topology, Keys.of(workspace)) as remote:
        return sum(
            [await clear(workspace.topology, one, remote, choose, timeout) for one in workspace.topology.clusters]
        )


async def clear(topology: Topology, cluster: Cluster, remote: Remote, choose: Choice, timeout: float) -> int:
    """Through the first member that answers and has quorum."""
    for member in cluster.members:
        try:
            state = crm.parse((await remote.execute(member.name, crm.COMMAND, timeout=timeout)).stdout)
            if not state.quorum:
                continue
            if records := choose(topology, cluster, state):
                await remote.execute(member.name, _cleanup(records, timeout), timeout=2 * timeout)
        except RemoteError, ValueError:
            debug.handled()
            continue
        return len(records)
    return 0


def _cleanup(records: Iterable[tuple[str, str]], timeout: float) -> str:
    """Pacemaker probes the resources again, and shows them as stopped until it has."""
    commands = [["crm_resource", "--cleanup", "--resource", resource, "--node", node] for resource, node in records]
    commands.append(["crm_resource", "--wait", f"--timeout={timeout:.0f}s"])
    return "".join(f"{shlex.join(command)}\n" for command in commands)
