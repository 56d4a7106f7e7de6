"""Fencing: fence_xvm against the stack's own fence_virtd on the hypervisor; who may fence whom.

Two equal devices stand in every level: a reboot by fence_xvm leaves a VM off that was off already, while with two
devices in a level Pacemaker turns off by both, then on by both.
"""

from __future__ import annotations

from halab.components.topology import Cluster, Node, Topology, digest

KEY, KEY_FILE = "FENCE_KEY", "/etc/cluster/fence_xvm.key"
#: The ids of the fence devices of a cluster.
DEVICES = ("fence-a", "fence-b")
#: Below the ports that the kernel hands out, and none of a service's: a node listens on the same for the answer.
PORTS = range(12000, 15000)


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
