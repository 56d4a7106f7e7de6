"""The named faults of `halab fault run`. Those of half-dead members and of the data plane have their own modules."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence

from halab.api.node import Node
from halab.components.model.topology import Topology
from halab.components.services import ceph, messaging, openstack, rbd
from halab.components.variant import Membership, Role, Service
from halab.errors import RefusedError
from halab.fault import faults, hosts
from halab.fault.catalog import data_plane, half_dead
from halab.fault.catalog.entry import BRIEF, Entry, Goals
from halab.fault.injection import Fault, Together
from halab.fault.targets import Targets, coordinator, ring, running

#: Seconds that timed faults last. A lost node stays off for longer than oslo.messaging needs to give up on it.
_BLIP, _STORAGE_AWAY, _LONG = 10.0, 60.0, 180.0
#: Longer than memcached's clients avoid a silent member, so that their next attempt is measured too.
_LOST = 30.0


def core(topology: Topology) -> list[str]:
    """The nodes that the cloud's own clusters consist of."""
    return [node.name for node in topology.nodes if node.role not in (Role.STORAGE, Role.GATEWAY, Role.COMPUTE)]


def control_plane(topology: Topology) -> list[str]:
    """The nodes with a clustered service or an API."""
    clustered = core(topology)
    apis = set(topology.stack.proxied)
    return [node.name for node in topology.nodes if node.name in clustered or apis & set(node.services)]


def _lose_node(targets: Targets, chance: random.Random) -> Fault:
    victim = targets.cloud.node(targets.chosen) if targets.chosen else targets.writer
    return faults.PowerOff(victim, stay_off=True)


def _on_other_hosts(topology: Topology) -> list[str]:
    first = next((host.name for host in topology.stack.hypervisor.hosts), "")
    return [node for node, host in topology.placement.items() if first and host != first]


def _host_victim(targets: Targets) -> Node:
    """On the other host with the most VIPs and writers, and then with the most nodes."""
    cloud = targets.cloud
    candidates, placement = _on_other_hosts(cloud.topology), cloud.topology.placement

    def weight(node: str) -> tuple[int, int]:
        beside = [cloud.node(name) for name in candidates if placement[name] == placement[node]]
        return sum(len(targets.roles(other)) for other in beside), len(beside)

    return cloud.node(targets.chosen or max(candidates, key=weight))


def _needs_hosts(topology: Topology) -> str:
    return "" if _on_other_hosts(topology) else "no node runs on a second of hypervisor.hosts"


def _all_off(targets: Targets, chance: random.Random, *, synced: bool = False) -> Fault:
    names = core(targets.cloud.topology)
    off = faults.PowerOff(map(targets.cloud.node, chance.sample(names, len(names))))
    return Together([*(faults.Script(node, "sync --file-system /") for node in off.nodes if synced), off], str(off))


def _blip(targets: Targets, chance: random.Random) -> Fault:
    return faults.LinkDown(map(targets.cloud.node, core(targets.cloud.topology)))


def _kill_databases(targets: Targets, chance: random.Random) -> Fault:
    members = running(targets.cloud, Service.GALERA)
    killed = (faults.Kill(node, "mariadbd") for node in members)
    return Together(killed, f"mariadbd killed on {', '.join(map(str, members))}")


def _brokers(targets: Targets) -> list[Node]:
    return [targets.cloud.node(node.name) for node in targets.cloud.topology.voters(Service.RABBITMQ)]


def _restart_brokers(targets: Targets, chance: random.Random) -> Fault:
    members = _brokers(targets)
    restarts = (
        faults.Restart(node, "rabbitmq-server", messaging.PORT) for node in chance.sample(members, len(members))
    )
    return Together(restarts, f"RabbitMQ restarted on {', '.join(map(str, members))}")


def _deafen_coordinator(targets: Targets, chance: random.Random) -> Fault:
    """The other member is the one with the most VIPs."""
    deciding = coordinator(targets.cloud)
    others = [targets.cloud.node(name) for name in ring(targets.cloud.topology) if name != deciding.name]
    lost = max(others, key=lambda node: len(targets.roles(node)))
    return faults.Hang(deciding, process="pacemaker-controld") + faults.PowerOff(lost)


def _goals(**seconds: float) -> Callable[[Topology], Goals]:
    return lambda topology: seconds


def _node_lost(topology: Topology) -> Goals:
    """Without fencing nobody tells the survivors, and an RPC client has to time out."""
    return {**_FIVE, "rpc": 5 if topology.clusters else 10}


def _all_back(topology: Topology) -> Goals:
    return {"well": 900 if len(topology.clusters) < 2 else 1200}


def _evacuated(topology: Topology) -> Goals:
    """Without an evacuator, an instance is away for as long as its compute."""
    return {"api": 5, "token": 5, **({"instance": 25} if topology.running(Service.EVACUATOR) else {}), "well": 600}


def _needs_cluster(topology: Topology) -> str:
    return "" if any(len(cluster.members) > 1 for cluster in topology.clusters) else "no cluster has two members"


def _needs_second_owner(topology: Topology) -> str:
    return "" if len(topology.vip(Service.GALERA).nodes) > 1 else "only one node can hold the database's VIP"


def _needs_instances(topology: Topology) -> str:
    return "" if topology.running(Service.COMPUTE) else "no compute runs instances"


def _needs_nfs(topology: Topology) -> str:
    return _needs_volumes(topology) or ("its storage is Ceph" if rbd.used(topology) else "")


def _needs_ceph(topology: Topology) -> str:
    return _needs_volumes(topology) or ("" if rbd.used(topology) else "no node runs ceph")


def _needs_volumes(topology: Topology) -> str:
    return _needs_instances(topology) or ("" if topology.running(Service.VOLUME) else "no volumes")


def _needs_remotes(topology: Topology) -> str:
    remotes = [node for node in topology.running(Service.COMPUTE) if node.membership is Membership.REMOTE]
    return _needs_instances(topology) or ("" if remotes else "no cluster fences its computes")


_FIVE = dict.fromkeys(("ping", "api", "token", "login", "listing", "database"), 5.0)
_YARDSTICK = "OPNFV Yardstick "
#: Yardstick sets 5 s for listings.
_POWER_LOSS = f"{_YARDSTICK}TC025, extended by halab to writes and RPC"
_UNNOTICED = _goals(**dict.fromkeys((*_FIVE, "message", "rpc"), 1.0))

FAULTS = (
    Entry(
        "node-lost",
        f"the database's writer, or --node, loses power and stays off for {_LOST:.0f} s and until all probes succeed",
        "whatever the node held moves to the survivors, and clients continue there; no write is lost",
        _lose_node,
        _node_lost,
        lasts=_LOST,
        lacking=_needs_second_owner,
        until_steady=_LONG,
        victims=control_plane,
        goal_source=_POWER_LOSS,
    ),
    Entry(
        "vip-owner-off",
        "hard power-off of the database VIP's owner",
        "the VIPs move and the database answers from another node; Pacemaker, where it runs, fences the node",
        lambda targets, _: faults.PowerOff(targets.vip_owner()),
        _node_lost,
        goal_source=_POWER_LOSS,
        lasts=None,
    ),
    Entry(
        "vip-owner-lost",
        f"the database VIP's owner loses power and stays off for {_LONG:.0f} s",
        "as vip-owner-off, but no restarted node resets old connections, so clients must time out by themselves",
        lambda targets, _: faults.PowerOff(targets.vip_owner(), stay_off=True),
        _node_lost,
        lasts=_LONG,
        goal_source=_POWER_LOSS,
        lacking=_needs_second_owner,
    ),
    Entry(
        "member-off",
        "hard power-off of a database member that takes no writes and, if possible, holds no VIP",
        "writes pause until Galera drops the member; Pacemaker, where it runs, fences it",
        lambda targets, _: faults.PowerOff(targets.bystander(Service.GALERA)),
        _node_lost,
        goal_source=_POWER_LOSS,
        lasts=None,
    ),
    Entry(
        "proxy-kill",
        "kill -9 of HAProxy on the database VIP's owner",
        "HAProxy is restarted or the VIPs move, whichever is sooner",
        lambda targets, _: faults.Kill(targets.vip_owner(), "haproxy"),
        _goals(**_FIVE),
        goal_source=f"{_YARDSTICK}TC053",
    ),
    Entry(
        "api-kill",
        "kill -9 of one keystone",
        "HAProxy sends requests to the other keystones, and the killed keystone is restarted",
        lambda targets, _: faults.Kill(targets.bystander(Service.KEYSTONE), unit=openstack.KEYSTONE.unit),
        _goals(api=1, token=1, login=1, listing=1, well=30),
    ),
    Entry(
        "database-kill",
        "kill -9 of the MariaDB that takes the writes",
        "HAProxy moves all clients to another member; the killed member is restarted and rejoins; no write is lost",
        lambda targets, _: faults.Kill(targets.writer, "mariadbd"),
        _goals(**_FIVE, well=300),
        goal_source=f"{_YARDSTICK}TC090",
    ),
    Entry(
        "queue-kill",
        "kill -9 of the RabbitMQ that the probes use, which leads their queues",
        "the quorum queues elect new leaders; the killed member is restarted and rejoins",
        lambda targets, _: faults.Kill(targets.bystander(Service.RABBITMQ), "beam.smp"),
        _goals(api=5, token=5, message=5, rpc=5, well=180),
    ),
    Entry(
        "corosync-kill",
        "kill -9 of corosync on a cluster member that takes no writes and, if possible, holds no VIP",
        "the cluster fences the node, and the node rejoins",
        lambda targets, _: faults.Kill(half_dead.ring_bystander(targets), "corosync"),
        _goals(api=5, token=5, well=300),
        lacking=_needs_cluster,
    ),
    Entry(
        "network-cut",
        "all links of the database VIP's owner go down",
        "the VIPs move; Pacemaker, where it runs, fences the node first, so that no VIP has two owners",
        lambda targets, _: faults.LinkDown(targets.vip_owner()),
        _node_lost,
        lasts=None,
    ),
    Entry(
        "partition",
        "the database VIP's owner loses all other nodes, while clients still reach both sides",
        "Pacemaker fences the node before the VIPs move; under keepalived, VIPs get two owners and the run fails",
        lambda targets, _: faults.Partition(targets.vip_owner()),
        _node_lost,
        lasts=None,
        lacking=_needs_second_owner,
    ),
    Entry(
        "freeze",
        "the database VIP's owner is paused for longer than corosync's token timeout",
        "the cloud treats the node as if it had lost power",
        lambda targets, _: faults.Pause(targets.vip_owner()),
        _node_lost,
        lasts=None,
    ),
    Entry(
        "all-off",
        "hard power-off of every node of the cloud's clusters, and power-on in random order",
        "Pacemaker restarts the services, or else ./halab recover does; no write is lost",
        _all_off,
        _all_back,
        in_containers="containers lose no unsynced write when they are powered off",
        cold_start=True,
    ),
    Entry(
        "all-reset",
        "as all-off, but every node syncs its disk first",
        "Pacemaker restarts the services, or else ./halab recover does",
        lambda targets, chance: _all_off(targets, chance, synced=True),
        _all_back,
        cold_start=True,
    ),
    Entry(
        "blip",
        f"all links of every node of the cloud's clusters go down for {_BLIP:.0f} s, as when their switch restarts",
        "the clusters form again; no compute is fenced, and no instance restarts",
        _blip,
        _goals(well=300),
        lasts=_BLIP,
        lifecycles=False,
    ),
    Entry(
        "all-databases-kill",
        "kill -9 of every MariaDB",
        "Pacemaker restarts them from the newest member, or else systemd and ./halab recover do; no write is lost",
        _kill_databases,
        _goals(database=60, well=300),
        may_fence=False,
        cold_start=True,
    ),
    Entry(
        "reboot",
        "systemctl reboot on the database VIP's owner",
        "the node hands over its VIPs, leaves its clusters and rejoins them; no node is fenced",
        lambda targets, _: faults.Reboot(targets.vip_owner()),
        _UNNOTICED,
        lacking=_needs_second_owner,
        may_fence=False,
    ),
    Entry(
        "vip-move",
        f"the database's VIP leaves a running node for {BRIEF:.0f} s: Pacemaker bans it, or keepalived stops",
        "clients reconnect at once, also those on the node that lost the VIP; no node is fenced",
        lambda targets, _: faults.MoveVip(targets.vip_owner()),
        _UNNOTICED,
        lasts=BRIEF,
        lacking=_needs_second_owner,
        may_fence=False,
    ),
    Entry(
        "disk-full",
        f"the disk of the database member that takes the writes is full for {BRIEF:.0f} s",
        "MariaDB there may exit and rejoin; a RabbitMQ there blocks all publishers; nothing acknowledged is lost",
        lambda targets, _: faults.FillDisk(targets.writer),
        _goals(well=300),
        lasts=BRIEF,
        needs_vms=faults.SHARED_DISK,
    ),
    Entry(
        "clock-jump",
        f"the clock of a keystone's node jumps 2 hours ahead, and back after {BRIEF:.0f} s",
        "that keystone rejects all tokens as expired, which no health check notices; the clusters hold together",
        lambda targets, _: faults.ClockSkew(targets.bystander(Service.KEYSTONE), 7200),
        _goals(ping=5, database=5, well=120),
        lasts=BRIEF,
        needs_vms=faults.SHARED_CLOCK,
    ),
    Entry(
        "queue-restart",
        "RabbitMQ's members restart in turn, each as soon as the previous member listens, without waiting for replicas",
        "publishers wait while a queue has no majority; no message is lost or repeated; no node is fenced",
        _restart_brokers,
        _goals(api=5, token=5, message=30, rpc=30, well=300),
        lacking=lambda topology: "" if len(topology.voters(Service.RABBITMQ)) > 1 else "RabbitMQ has one member",
        may_fence=False,
    ),
    *half_dead.FAULTS,
    Entry(
        "coordinator-deaf",
        f"the coordinator's pacemaker-controld hangs, and another member loses power, both for {BRIEF:.0f} s",
        "nobody fences the lost member or moves its VIPs until Pacemaker has restarted the hung daemon",
        _deafen_coordinator,
        _goals(well=300),
        lasts=BRIEF,
        until_steady=_LONG,
        lacking=_needs_cluster,
    ),
    Entry(
        "compute-off",
        "hard power-off of the compute that runs the most instances",
        "a cluster fences the compute, and the evacuator, if there is one, moves its instances",
        lambda targets, _: faults.PowerOff(targets.busiest_compute),
        _evacuated,
        lasts=None,
        lifecycles=False,
        lacking=_needs_instances,
    ),
    Entry(
        "compute-cut",
        "all links of the busiest compute go down",
        "a cluster fences the compute before any of its instances runs elsewhere",
        lambda targets, _: faults.LinkDown(targets.busiest_compute),
        _evacuated,
        lasts=None,
        lacking=_needs_instances,
    ),
    Entry(
        "compute-and-owner-off",
        "hard power-off of the busiest compute and of the database VIP's owner",
        "the VIPs move, then the instances do",
        lambda targets, _: faults.PowerOff([targets.busiest_compute, targets.vip_owner()]),
        _goals(well=900),
        lasts=None,
        lacking=_needs_instances,
    ),
    Entry(
        "remote-freeze",
        "SIGSTOP to pacemaker_remoted on the busiest compute",
        "the cluster fences the compute, and its instances move",
        lambda targets, _: faults.Hang(targets.busiest_compute, "pacemaker_remote"),
        _evacuated,
        lasts=None,
        lacking=_needs_remotes,
    ),
    Entry(
        "nova-compute-kill",
        "kill -9 of nova-compute on the busiest compute",
        "the instances keep running, and nova-compute is restarted",
        lambda targets, _: faults.Kill(targets.busiest_compute, unit=Service.COMPUTE),
        _goals(api=5, token=5, instance=5, well=120),
        lacking=_needs_instances,
    ),
    Entry(
        "fencing-broken",
        f"the links of the busiest compute go down while no fence device works, for {_LONG:.0f} s",
        "no instance runs elsewhere before the compute is fenced, which happens as soon as fencing works again",
        lambda targets, _: faults.LinkDown(targets.busiest_compute),
        _goals(api=5, token=5, well=900),
        lasts=None,
        lacking=_needs_remotes,
        without_fencing=_LONG,
    ),
    *data_plane.FAULTS,
    Entry(
        "storage-cut",
        f"all links of the storage node go down for {_STORAGE_AWAY:.0f} s",
        "reads and writes of images and volumes wait and then continue; instances do not notice",
        lambda targets, _: faults.LinkDown(running(targets.cloud, Service.NFS)[0]),
        _goals(ping=5, instance=5, well=300),
        lasts=_STORAGE_AWAY,
        lacking=_needs_nfs,
        in_containers="containers share a host folder instead of NFS, so no client loses its storage",
    ),
    Entry(
        "osd-kill",
        "kill -9 of one OSD",
        "its peers find its port closed and take over at once; the OSD is restarted; no synced block is lost",
        lambda targets, _: faults.Kill(targets.bystander(Service.CEPH), unit=ceph.OSD),
        _goals(disk=5, instance=5, well=120),
        lacking=_needs_ceph,
        lifecycles=False,
        logins=False,
    ),
    Entry(
        "ceph-node-off",
        f"the node of Ceph's leading monitor loses power and stays off for {BRIEF:.0f} s",
        "writes pause until the monitors have a new leader and mark the node's OSD down; no synced block is lost",
        lambda targets, _: faults.PowerOff(targets.ceph_leader),
        _goals(disk=15, instance=5, well=300),
        lasts=BRIEF,
        until_steady=_LONG,
        lacking=_needs_ceph,
        lifecycles=False,
        logins=False,
    ),
    Entry(
        "monitor-cut",
        f"the node of Ceph's leading monitor drops all traffic on the monitors' ports for {BRIEF:.0f} s",
        "the other monitors elect a leader; the OSDs keep serving, so writes continue",
        lambda targets, _: faults.BlockPorts(targets.ceph_leader, *rbd.PORTS),
        _goals(disk=5, instance=5, well=300),
        lasts=BRIEF,
        lacking=_needs_ceph,
        lifecycles=False,
        logins=False,
    ),
    Entry(
        "host-off",
        "another lab host, or that of --node, is cut off, and its nodes lose power",
        f"no VIP moves until its BMC powers it off, or an operator confirms it after {hosts.UNATTENDED:.0f} s",
        lambda targets, _: faults.HostOff(targets.cloud, _host_victim(targets)),
        _goals(well=900),
        lacking=_needs_hosts,
        victims=_on_other_hosts,
    ),
    Entry(
        "host-cut",
        f"the same host is cut off for {hosts.UNATTENDED:.0f} s, or until its BMC has powered it off",
        "its nodes lose their quorum, and are not taken for off while they run; no write is lost",
        lambda targets, _: faults.HostCut(targets.cloud, _host_victim(targets)),
        _goals(well=900),
        lacking=_needs_hosts,
        victims=_on_other_hosts,
    ),
)


def find(name: str, key: str = "NAME", among: Sequence[Entry] = FAULTS) -> Entry:
    """The fault of that name. Raises RefusedError, which names the option `key`."""
    for entry in among:
        if entry.name == name:
            return entry
    raise RefusedError(f"{key}: {name!r}: no such fault; there are {', '.join(entry.name for entry in among)}")
