"""Fencing: fence_xvm against the stack's own fence_virtd on the hypervisor; who may fence whom.

A reboot by fence_xvm leaves a node off that was off already. With two equal devices in a level, Pacemaker powers off
by both and then on by both. Prompt fencing has one device that only powers off, and an alert powers on (fenced.sh).
"""

from __future__ import annotations

from halab.components.topology import Cluster, Node, Topology, digest
from halab.components.variant import Service
from halab.components.variant.timers import Silence

KEY, KEY_FILE = "FENCE_KEY", "/etc/cluster/fence_xvm.key"
#: The fence device that every cluster has.
FIRST = "fence-a"
#: Below the ports that the kernel hands out, and none of a service's: a node listens on the same for the answer.
PORTS = range(12000, 15000)


def devices(topology: Topology) -> tuple[str, ...]:
    """The ids of the fence devices of each cluster."""
    return (FIRST,) if topology.timing.prompt_fencing else (FIRST, "fence-b")


def silence(topology: Topology) -> Silence:
    """How long peers wait for a silent node: they can be patient if a cluster fences every broker and OVN member."""
    fenced = {node for cluster in topology.clusters for node in cluster.members if len(cluster.members) > 1}
    servers = {*topology.voters(Service.RABBITMQ), *topology.running(Service.OVN)}
    # A lone server has no peer to fail over to.
    return topology.timing.silence if servers <= fenced or len(servers) == 1 else topology.timing.unfenced


def port(topology: Topology) -> int:
    """The fence daemon's. It binds on all of the host's addresses, so each cloud there needs another."""
    return PORTS[int.from_bytes(digest("fencing", str(topology.cloud.cidr))) % len(PORTS)]


def targets(topology: Topology, cluster: Cluster) -> tuple[Node, ...]:
    """Whom a cluster may fence: its members and remotes; the first cluster also the nodes that are in none.

    A member that is alone is spared: it would turn itself off, and nobody would turn it on.
    """
    mine = (*(cluster.members if len(cluster.members) > 1 else ()), *cluster.remotes)
    return (
        (*mine, *(node for node in topology.nodes if node.cluster is None)) if cluster is topology.clusters[0] else mine
    )


def host_map(topology: Topology, cluster: Cluster) -> str:
    """pcmk_host_map (pacemaker-fenced(7)): node name to libvirt domain."""
    return ";".join(f"{node.name}:{node.domain}" for node in targets(topology, cluster))
