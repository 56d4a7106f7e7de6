"""A person's confirmation that a lab host is off, which lets the clusters recover what its nodes held."""

from __future__ import annotations

import asyncio
import shlex

from halab.components.model.topology import Cluster, Topology
from halab.components.variant import LabHost
from halab.components.variant.problems import shown
from halab.debug import ignoring
from halab.errors import HalabError, RefusedError
from halab.stack.connection import Connection
from halab.stack.connection.remote import RemoteError
from halab.status.assessment import crm

#: Seconds for a node's login, and for a member's command.
_LOGIN, _COMMAND = 10.0, 180.0


def find(topology: Topology, name: str) -> LabHost:
    """Raises RefusedError unless it is one of the stack's other hosts."""
    others = {host.name: host for host in topology.stack.hypervisor.hosts if host.remote}
    if name not in others:
        rule = f"one of {', '.join(others)} is needed" if others else f"{topology.stack.name} runs on one host"
        raise RefusedError(f"--confirm-off: {shown(name)}: {rule}")
    return others[name]


async def require_silence(connection: Connection, host: LabHost) -> None:
    """Raises RefusedError if halab can see that one of the host's nodes is not off."""
    vms, names = await asyncio.to_thread(connection.power.vms), [node.name for node in connection.topology.on(host)]

    async def answers(node: str) -> bool:
        with ignoring(RemoteError):
            await connection.remote.execute(node, ":", timeout=_LOGIN)
            return True
        return False

    answered = await asyncio.gather(*map(answers, names))
    alive = [name for name, answer in zip(names, answered, strict=True) if answer or (vms[name].known and vms[name].id)]
    if alive:
        raise RefusedError(f"--confirm-off: {host.name!r}: it still runs {', '.join(alive)}; nothing was confirmed")


async def confirm(connection: Connection, host: LabHost) -> list[str]:
    """Returns the nodes that were confirmed. Raises HalabError if no member of one of their clusters answers."""
    topology, confirmed = connection.topology, list[str]()
    for cluster in topology.clusters:
        if lost := [node.name for node in topology.on(host) if node.cluster == cluster.name]:
            script = "".join(f"stonith_admin --confirm {shlex.quote(name)}\n" for name in lost)
            member, _ = await witness(connection, cluster, host)
            await connection.remote.run(member, f"set -e\n{script}", timeout=_COMMAND)
            confirmed += lost
    return confirmed


async def witness(connection: Connection, cluster: Cluster, host: LabHost) -> tuple[str, crm.ClusterState]:
    """A member on another host, and the cluster as it sees it. Raises HalabError if none answers."""
    topology = connection.topology
    for member in (node.name for node in cluster.members if topology.placement[node.name] != host.name):
        with ignoring(RemoteError, ValueError):
            return member, crm.parse(await connection.remote.run(member, crm.COMMAND, timeout=_COMMAND))
    raise HalabError(
        f"no member of cluster {cluster.name} answers outside of host {host.name}; "
        f"see ./halab status --stack {topology.stack.name}"
    )
