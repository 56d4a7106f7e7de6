"""The named faults of `halab fault run`: whom each hits, how long it lasts, and what is expected of the cloud.

Goals are seconds: of a probe's lost service, and under the released key "well", until the cloud is healthy again.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias

from halab.api.node import Node
from halab.components.services import ceph, messaging, openstack, rbd
from halab.components.topology import Topology
from halab.components.variant import PROXIED, Membership, Role, Service
from halab.errors import RefusedError
from halab.fault import faults, hosts
from halab.fault.injection import Fault, Together
from halab.fault.targets import Targets, running
from halab.stack.nodes import CONTAINERS

Goals: TypeAlias = Mapping[str, float]
#: Seconds that timed faults last. A lost node stays off for longer than oslo.messaging needs to give up on it.
BRIEF, _STORAGE_AWAY, _LONG = 45.0, 60.0, 180.0
#: Longer than memcached's clients avoid a silent member, so that their next attempt is measured too.
_LOST = 30.0


@dataclass(frozen=True, slots=True)
class Entry:
    """`plan` chooses the victims and changes nothing. `lacking` says why a topology cannot have the fault, or "".

    `lasts`: seconds until the fault is undone. With None it lasts until a cluster has fenced the victims, or where no
    cluster does that, until the clients have found their way around them.
    `needs_vms`: why containers cannot have the fault. `in_containers`: what they cannot show of it.
    `may_fence`: if not, a fencing fails the run. `cold_start`: a cloud without Pacemaker needs `recover` afterwards.
    `without_fencing`: seconds for which the victim's fence devices are stopped.
    `until_steady`: after `lasts`, the fault stays for as long as a probe fails, up to that many seconds in all.
    `victims`: the nodes among which the user may choose. `goal_source`: where the goal for its outages comes from.
    `lifecycles`: whether ports, volumes and servers are created meanwhile, which on a small host delays an evacuation.
    `logins`: whether the probes `token`, `login` and `project` run, which on a small host starve a recovery of Ceph.
    """

    name: str
    does: str
    expects: str
    plan: Callable[[Targets, random.Random], Fault]
    goals: Callable[[Topology], Goals]
    lasts: float | None = 0.0
    lacking: Callable[[Topology], str] = lambda topology: ""
    needs_vms: str = ""
    in_containers: str = ""
    may_fence: bool = True
    cold_start: bool = False
    without_fencing: float = 0.0
    until_steady: float = 0.0
    victims: Callable[[Topology], Sequence[str]] = lambda topology: ()
    goal_source: str = "halab's own"
    lifecycles: bool = True
    logins: bool = True

    def limitation(self, domain_type: str) -> str:
        """What a run on this kind of node cannot show, or "". A run with a limitation enters no comparison."""
        return self.in_containers if domain_type == CONTAINERS else ""

    def why_not(self, topology: Topology, domain_type: str) -> str:
        """Why such a cloud cannot have the fault, or ""."""
        unfit = self.needs_vms and domain_type == CONTAINERS
        return self.lacking(topology) or (f"needs VMs (hypervisor.domain_type): {self.needs_vms}" if unfit else "")


def core(topology: Topology) -> list[str]:
    """The nodes that the cloud's own clusters consist of."""
    return [node.name for node in topology.nodes if node.role not in (Role.STORAGE, Role.GATEWAY, Role.COMPUTE)]


def control_plane(topology: Topology) -> list[str]:
    """The nodes with a clustered service or an API."""
    clustered = core(topology)
    return [node.name for node in topology.nodes if node.name in clustered or set(PROXIED) & set(node.services)]


def _lose_node(targets: Targets, chance: random.Random) -> Fault:
    victim = targets.cloud.node(targets.chosen) if targets.chosen else targets.writer
    return faults.PowerOff(victim, stay_off=True)


def _on_other_hosts(topology: Topology) -> list[str]:
    first = topology.stack.hosts[0].name if topology.stack.hypervisor.hosts else ""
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


def _brokers(targets: Targets) -> list[Node]:
    return [targets.cloud.node(node.name) for node in targets.cloud.topology.voters(Service.RABBITMQ)]


def _restart_brokers(targets: Targets, chance: random.Random) -> Fault:
    members = _brokers(targets)
    restarts = (
        faults.Restart(node, "rabbitmq-server", messaging.PORT) for node in chance.sample(members, len(members))
    )
    return Together(restarts, f"RabbitMQ restarted on {', '.join(map(str, members))}")


def _kill_corosync(targets: Targets, chance: random.Random) -> Fault:
    """In a cluster that has a database, if there is such a cluster."""
    clusters = [cluster for cluster in targets.cloud.topology.clusters if len(cluster.members) > 1]
    members = [targets.cloud.node(node.name) for cluster in clusters for node in cluster.members]
    databases = [node for node in members if Service.GALERA in node.services]
    return faults.Kill(targets.least_busy(databases or members), "corosync")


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
        _kill_corosync,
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
        "network-lossy",
        f"for {BRIEF:.0f} s the database VIP's owner loses 10% of its packets and delays the rest 100 ms",
        "requests are slow and some time out; the clusters hold together; nothing acknowledged is lost",
        lambda targets, _: faults.Netem(targets.vip_owner(), loss=0.1, delay=0.1),
        _goals(well=120),
        lasts=BRIEF,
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
    Entry(
        "api-deaf",
        f"SIGSTOP to one keystone for {BRIEF:.0f} s: it stays active and accepts connections",
        "neither systemd nor Pacemaker notices; HAProxy's checks time out, and it uses the other keystones",
        lambda targets, _: faults.Hang(targets.bystander(Service.KEYSTONE), openstack.KEYSTONE.unit),
        _goals(api=30, token=30, well=120),
        lasts=BRIEF,
    ),
    Entry(
        "proxy-hang",
        f"SIGSTOP to HAProxy on the database VIP's owner, for {BRIEF:.0f} s",
        "its health check times out: Pacemaker restarts it, or keepalived moves the VIPs",
        lambda targets, _: faults.Hang(targets.vip_owner(), "haproxy"),
        _goals(api=30, token=30, login=30, database=30, well=120),
        lasts=BRIEF,
    ),
    Entry(
        "cache-hang",
        f"SIGSTOP to one memcached for {BRIEF:.0f} s",
        "the APIs time out on that cache and continue without it",
        lambda targets, _: faults.Hang(targets.bystander(Service.MEMCACHED), "memcached"),
        _goals(api=5, token=5, login=5, well=120),
        lasts=BRIEF,
        lacking=lambda topology: "" if topology.running(Service.MEMCACHED) else "no node runs memcached",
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


def find(name: str, key: str = "NAME") -> Entry:
    """Raises RefusedError, which names the option `key`."""
    for entry in FAULTS:
        if entry.name == name:
            return entry
    raise RefusedError(f"{key}: {name!r}: no such fault; there are {', '.join(entry.name for entry in FAULTS)}")
