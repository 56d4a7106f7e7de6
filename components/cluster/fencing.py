"""Fencing: fence_xvm against the stack's own fence_virtd on the hypervisor; who may fence whom.

A reboot by fence_xvm leaves a node off that was off already. With two equal devices in a level, Pacemaker powers off
by both and then on by both. Prompt fencing has one device that only powers off, and an alert powers on (fenced.sh).
"""

from __future__ import annotations

import math
from dataclasses import dataclass

from halab.components.model.topology import Cluster, Node, Topology, digest
from halab.components.variant import LabHost, Service, effective
from halab.components.variant.placement import slots
from halab.components.variant.timers import Silence

KEY, KEY_FILE = "FENCE_KEY", "/etc/cluster/fence_xvm.key"
#: Below the ports that the kernel hands out, and none of a service's: a node listens on the same for the answer.
PORTS = range(12000, 15000)
#: The first of the ports at which each lab host relays IPMI from the members to the BMCs.
_RELAYS = 18000
#: Seconds for which fence_xvm waits for the daemon, and then again for the result.
_WAIT = 20
#: The least of Pacemaker's limits where a failure powers the host off. The wait within it is then 14 s, which outlasts
#: the 10 s that libvirt on a living host gives a hung QEMU.
_LEAST_LIMIT_BEFORE_BMC = 19
#: Pacemaker repeats an agent that has failed within this share of its limit.
_REPEATS_WITHIN = 0.7
#: Seconds for the agent's own work, and for its result to reach the member that asked.
_ANSWER = 6


@dataclass(frozen=True, slots=True)
class Device:
    """A fence device. Level 1 asks the daemon of the nodes' host, and level 2 powers that host off by its BMC."""

    id: str
    level: int
    host: LabHost | None
    nodes: tuple[Node, ...]


def devices(topology: Topology, cluster: Cluster) -> tuple[Device, ...]:
    names = ("fence-a",) if topology.timing.prompt_fencing else ("fence-a", "fence-b")
    if not topology.stack.hosts:
        return tuple(Device(name, 1, None, targets(topology, cluster)) for name in names)
    found: list[Device] = []
    for host in topology.stack.hosts:
        if nodes := targets(topology, cluster, host):
            found += [Device(f"{name}-{host.name}", 1, host, nodes) for name in names]
            found += [Device(f"fence-bmc-{host.name}", 2, host, nodes)] if host.bmc else []
    return tuple(found)


def timeouts(topology: Topology, cluster: Cluster, device: Device) -> dict[str, str]:
    """The parameters that say when a device of level 1 has failed.

    Before a BMC, the agent waits for so much of the limit that it is repeated after an error, but not after silence.
    """
    if device.host is None or device.host.bmc is None:
        return {"timeout": str(_WAIT)}
    # From the power-off of a living member until corosync has dropped it, the others can exchange no request or result.
    # A limit that ends sooner turns a fencing that has worked into a failure, and that powers a healthy host off.
    detection = effective.timing(topology.stack).detection(len(cluster.members))
    limit = max(_LEAST_LIMIT_BEFORE_BMC, math.ceil(detection) + _ANSWER)
    wait = math.floor(_REPEATS_WITHIN * limit) + 1
    return {"timeout": str(wait), "pcmk_off_timeout": str(limit), "pcmk_reboot_timeout": str(limit)}


def levels(topology: Topology, cluster: Cluster) -> dict[str, dict[int, list[str]]]:
    """The ids of each target's devices, by level. All devices of a level must succeed."""
    found: dict[str, dict[int, list[str]]] = {node.name: {} for node in targets(topology, cluster)}
    for device in devices(topology, cluster):
        for node in device.nodes:
            found[node.name].setdefault(device.level, []).append(device.id)
    return found


def silence(topology: Topology) -> Silence:
    """How long peers wait for a silent node: they can be patient if a cluster fences every broker and OVN member."""
    fenced = {node for cluster in topology.clusters for node in cluster.members if len(cluster.members) > 1}
    servers = {*topology.voters(Service.RABBITMQ), *topology.running(Service.OVN)}
    # A lone server has no peer to fail over to.
    return topology.timing.silence if servers <= fenced or len(servers) == 1 else topology.timing.unfenced


def port(topology: Topology, host: LabHost | None = None) -> int:
    """A fence daemon's. It binds on all of its host's addresses, so each cloud there needs another.

    Each lab host needs another too: on a shared port the first daemon to answer would call the others' nodes off.
    """
    return PORTS[(int.from_bytes(digest("fencing", str(topology.cloud.cidr))) + _slot(topology, host)) % len(PORTS)]


def relay_port(topology: Topology, host: LabHost) -> int:
    """Where a member reaches this host's BMC, at its own host's address on the bridge."""
    return _RELAYS + _slot(topology, host)


def _slot(topology: Topology, host: LabHost | None) -> int:
    return slots(topology.stack)[host.name] if host else 0


def _upper(host: LabHost) -> str:
    return host.name.upper().replace("-", "_")


def key(host: LabHost) -> str:
    """The name of the secret that the host's daemon shares with the members."""
    return f"{KEY}_{_upper(host)}"


def key_file(host: LabHost | None) -> str:
    return f"/etc/cluster/fence_xvm.{host.name}.key" if host else KEY_FILE


def password(host: LabHost) -> str:
    """The name of the secret with its BMC's password."""
    return f"BMC_{_upper(host)}"


def password_file(host: LabHost) -> str:
    return f"/etc/cluster/bmc.{host.name}.password"


def ipmitool(host: LabHost) -> str:
    """The program on a member that reaches the host's BMC (hosts.py)."""
    return f"/usr/local/lib/halab/ipmitool.{host.name}"


def targets(topology: Topology, cluster: Cluster, host: LabHost | None = None) -> tuple[Node, ...]:
    """Whom a cluster may fence: its members and remotes; the first cluster also the nodes that are in none.

    A member that is alone is spared: it would turn itself off, and nobody would turn it on.
    """
    mine = (*(cluster.members if len(cluster.members) > 1 else ()), *cluster.remotes)
    mine += tuple(node for node in topology.nodes if node.cluster is None) if cluster is topology.clusters[0] else ()
    return tuple(node for node in mine if host is None or topology.placement[node.name] == host.name)
