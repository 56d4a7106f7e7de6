"""Requests to the nodes around a save or a restore: their clusters' health, their databases' files, their clocks."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection
from pathlib import Path

from halab import debug
from halab.components.cluster.machine import KEEP_TIME
from halab.components.model.topology import Cluster
from halab.components.variant import Service
from halab.errors import HalabError
from halab.host.waiting import Wait
from halab.stack.connection import Connection
from halab.stack.connection.remote import Remote, RemoteError
from halab.status.assessment import crm
from halab.verify.context import script

#: Seconds for one answer of a node that runs.
_ANSWER = 45.0
#: Seconds for nodes that were brought back to let somebody in, and for clusters to be quorate again, and those for each
#: node: emulated ones have all their code to translate anew, at the same time.
_RETURN, _EACH = 60.0, 20.0
#: A statement that makes every member record its position. After a CREATE TABLE ... SELECT the member that ran it has
#: not: booted from those files it would run it again, and leave the cluster as inconsistent.
_CHECKPOINT = "mysql -e 'DROP DATABASE IF EXISTS halab_checkpoint; FLUSH ENGINE LOGS'\n"
_SET_CLOCK = Path(__file__).with_name("set_clock.sh")


def _timeout(nodes: int) -> float:
    return _RETURN + _EACH * nodes


async def problems(connection: Connection) -> list[str]:
    """A line for each cluster that lacks its quorum or a node. Every restore would bring that problem back."""
    found = await asyncio.gather(*(_problem(cluster, connection.remote) for cluster in connection.topology.clusters))
    return [problem for problem in found if problem]


async def checkpoint(connection: Connection) -> None:
    """Bring the files of the database members that answer up to date, since containers are restored by a boot."""
    members = connection.topology.running(Service.GALERA)
    requests = (connection.remote.execute(node.name, _CHECKPOINT, timeout=10.0) for node in members)
    debug.handled_among(await asyncio.gather(*requests, return_exceptions=True))


async def sync(connection: Connection, nodes: Collection[str]) -> list[str]:
    """Have VMs write their caches to their disks. Returns those that did not. Containers use the host's cache."""
    if not connection.kind.has_own_kernel:
        return []
    requests = (connection.remote.run(node, "sync", timeout=_ANSWER) for node in nodes)
    ends = await asyncio.gather(*requests, return_exceptions=True)
    debug.handled_among(ends)
    return [node for node, end in zip(nodes, ends, strict=True) if isinstance(end, BaseException)]


async def _problem(cluster: Cluster, remote: Remote) -> str | None:
    """Asks each full member until one answers for the cluster."""
    reasons = []
    for member in cluster.members:
        try:
            outcome = await remote.execute(member.name, crm.COMMAND, timeout=_ANSWER)
            return _wrong(cluster, crm.parse(outcome.stdout))
        except RemoteError as error:
            reasons.append(str(error))
        except ValueError:
            debug.handled()
            reasons.append(f"{member.name}: its Pacemaker does not run")
    return f"cluster {cluster.name}: no member answers ({'; '.join(reasons)})"


def _wrong(cluster: Cluster, state: crm.ClusterState) -> str | None:
    if not state.quorum:
        return f"cluster {cluster.name}: no quorum"
    health = {node.name: node.health for node in state.nodes}
    bad = [
        f"{node.name} {health.get(node.name, 'unknown')}"
        for node in (*cluster.members, *cluster.remotes)
        if health.get(node.name) != "online"
    ]
    return f"cluster {cluster.name}: {', '.join(bad)}" if bad else None


async def wait_for_quorum(connection: Connection) -> None:
    """Until every cluster is quorate with all its nodes online. Raises HalabError with what was seen last."""
    timeout = _timeout(len(connection.topology.nodes))
    wait = Wait("all nodes to be online in a quorate cluster", timeout, interval=0.5)
    while wrong := await problems(connection):
        if not await wait.again_async(wrong):
            raise HalabError(
                f"waited {timeout:.0f} s for all nodes to be online in a quorate cluster, saw: "
                f"{'; '.join(wrong)}; see ./halab logs NODE"
            )


async def set_clocks(connection: Connection, nodes: Collection[str]) -> list[str]:
    """Give each node this host's time; returns the failures. Monotonic clocks, by which cluster, database and
    queue measure, went on from where they stopped; certificates, tokens and logs go by the time of day.
    """
    timeout, remote = _timeout(len(nodes)), connection.remote
    host = str(connection.topology.cloud.host.ip)

    async def set_clock(node: str) -> None:
        await remote.dial(node, timeout=timeout)  # a login takes seconds, so the time is read after it
        text = script(_SET_CLOCK.read_text(), PROGRAM=KEEP_TIME.read_text(), HOST=host, NOW=f"{time.time():.3f}")
        await remote.run(node, text, timeout=timeout)

    # The stack file may have lost some of the nodes, and with them their addresses.
    known = [node.name for node in connection.topology.nodes if node.name in nodes]
    errors = await asyncio.gather(*map(set_clock, known), return_exceptions=True)
    return [f"the clock was not set on {error}" for error in errors if error]
