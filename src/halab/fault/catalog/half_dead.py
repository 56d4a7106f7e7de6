"""The faults of a member that is neither well nor dead: one for each service and each kind of harm that it can take."""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from halab.api.node import Node
from halab.components.model.topology import Topology
from halab.components.services import galera, memcached, openstack, ovn, rabbitmq, redis
from halab.components.variant import Service
from halab.fault import faults
from halab.fault.catalog.entry import BRIEF, Entry, Goals
from halab.fault.injection import Fault
from halab.fault.targets import Targets, coordinator, ring

_PROBES = ("ping", "api", "token", "login", "listing", "database", "message", "rpc")
#: A probe may lose twice the seconds that the loss of a whole node may cost it.
_LOST = 10.0
_GOALS = {**dict.fromkeys(_PROBES, _LOST), "well": 180.0}
_COROSYNC_PORT = 5405


@dataclass(frozen=True, slots=True)
class Kind:
    """`does` is a sentence about a `member`. `needs`: the nodes of the service, at least."""

    name: str
    does: str
    inject: Callable[[Member, Targets], Fault]
    needs: int = 2


@dataclass(frozen=True, slots=True)
class Member:
    """A service's member. `name` begins its faults' names, and `described` says which member it is.

    `unit`: its systemd unit; `process`: its program, where it may run without one. `ports`: those on which it talks to
    its peers, or without `clustered`, on which it serves.
    """

    name: str
    described: str
    nodes: Callable[[Topology], list[str]]
    victim: Callable[[Targets], Node]
    kinds: tuple[Kind, ...]
    unit: str = ""
    process: str = ""
    ports: tuple[int, ...] = ()
    udp: bool = False
    clustered: bool = True


def _hang(member: Member, targets: Targets) -> Fault:
    return faults.Hang(member.victim(targets), member.unit, process=member.process)


def _cut_port(member: Member, targets: Targets) -> Fault:
    return faults.BlockPorts(member.victim(targets), *member.ports, udp=member.udp, server_only=not member.clustered)


def _cut_peer(member: Member, targets: Targets) -> Fault:
    """The peer of a service without a cluster is a HAProxy."""
    victim, topology = member.victim(targets), targets.cloud.topology
    peers = member.nodes(topology) if member.clustered else _running(Service.HAPROXY)(topology)
    return faults.LinkCut(victim, targets.cloud.node(next(peer for peer in peers if peer != victim.name)))


def _impair(member: Member, targets: Targets) -> Fault:
    return faults.Netem(member.victim(targets), loss=0.1, delay=0.1)


def _slow(member: Member, targets: Targets) -> Fault:
    return faults.Slow(member.victim(targets), member.unit, process=member.process)


def _drop_frames(member: Member, targets: Targets) -> Fault:
    return faults.DropLargeFrames(member.victim(targets))


HANG = Kind("hang", "SIGSTOP to {member}", _hang, needs=1)
PORT_CUT = Kind("port-cut", "{member} is cut off on its own port", _cut_port)
PEER_CUT = Kind("peer-cut", "the node of {member} loses one peer, while the others reach both", _cut_peer)
LOSSY = Kind("lossy", "the node of {member} loses 10% of its packets and delays the rest 100 ms", _impair, needs=1)
SLOW = Kind("slow", "{member} is stopped for 0.9 s of every second", _slow, needs=1)
LARGE_FRAMES = Kind("large-frames", "the node of {member} drops its frames of over 600 bytes", _drop_frames, needs=1)
KINDS = (HANG, PORT_CUT, PEER_CUT, LOSSY, SLOW, LARGE_FRAMES)


def _running(service: Service) -> Callable[[Topology], list[str]]:
    return lambda topology: [node.name for node in topology.voters(service)]


def _bystander(service: Service) -> Callable[[Targets], Node]:
    return lambda targets: targets.bystander(service)


def ring_bystander(targets: Targets) -> Node:
    return targets.least_busy(map(targets.cloud.node, ring(targets.cloud.topology)))


MEMBERS = (
    Member(
        "database",
        "the MariaDB that takes the writes",
        _running(Service.GALERA),
        lambda targets: targets.writer,
        KINDS,
        process="mariadbd",
        ports=(galera.REPLICATION_PORT,),
    ),
    Member(
        "replica",
        "a MariaDB that takes no writes",
        lambda topology: [node.name for node in topology.running(Service.GALERA)[1:]],
        _bystander(Service.GALERA),
        (HANG, SLOW),
        process="mariadbd",
    ),
    Member(
        "queue",
        "the RabbitMQ that the probes use",
        _running(Service.RABBITMQ),
        _bystander(Service.RABBITMQ),
        KINDS,
        unit="rabbitmq-server",
        ports=(rabbitmq.CLUSTER_PORT,),
    ),
    Member(
        "proxy",
        "the HAProxy with the database's VIP",
        _running(Service.HAPROXY),
        Targets.vip_owner,
        (HANG, PEER_CUT, LOSSY, SLOW, LARGE_FRAMES),
        unit="haproxy",
    ),
    Member(
        "api",
        "one keystone",
        _running(Service.KEYSTONE),
        _bystander(Service.KEYSTONE),
        KINDS,
        unit=openstack.KEYSTONE.unit,
        ports=(openstack.KEYSTONE.port,),
        clustered=False,
    ),
    Member(
        "cache",
        "one memcached",
        _running(Service.MEMCACHED),
        _bystander(Service.MEMCACHED),
        (HANG, PORT_CUT, SLOW),
        unit="memcached",
        ports=(memcached.PORT,),
        clustered=False,
    ),
    Member(
        "redis",
        "Redis's master",
        _running(Service.REDIS),
        lambda targets: targets.redis_master,
        (HANG, PORT_CUT, SLOW),
        unit="redis-server",
        ports=(redis.PORT,),
        clustered=False,
    ),
    Member(
        "corosync",
        "one corosync",
        ring,
        ring_bystander,
        (HANG, PORT_CUT, SLOW),
        unit="corosync",
        ports=(_COROSYNC_PORT,),
        udp=True,
    ),
    Member(
        "pacemaker",
        "the coordinator's Pacemaker",
        ring,
        lambda targets: coordinator(targets.cloud),
        (HANG, SLOW),
        # Its unit also has the database, which its agent has started.
        process="pacemaker.*",
    ),
    Member(
        "ovn",
        "one server of OVN's databases",
        _running(Service.OVN),
        _bystander(Service.OVN),
        (HANG, PORT_CUT, SLOW),
        unit="ovn-databases",
        ports=tuple(ovn.RAFT_PORTS.values()),
    ),
)
#: Two of these faults were released under other names.
_RELEASED = {"api-hang": "api-deaf", "proxy-lossy": "network-lossy"}


def name(member: Member, kind: Kind) -> str:
    regular = f"{member.name}-{kind.name}"
    return _RELEASED.get(regular, regular)


def _lacking(member: Member, kind: Kind, topology: Topology) -> str:
    if not member.nodes(topology):
        return f"it has no {member.name} to harm"
    if kind is PEER_CUT and not member.clustered and len(topology.running(Service.HAPROXY)) < 2:
        return "it has one HAProxy"
    return "" if len(member.nodes(topology)) >= kind.needs else f"its {member.name} has one member"


def _entry(member: Member, kind: Kind, goals: Goals = _GOALS) -> Entry:
    def plan(targets: Targets, chance: random.Random) -> Fault:
        return kind.inject(member, targets)

    return Entry(
        name(member, kind),
        f"for {BRIEF:.0f} s, {kind.does.format(member=member.described)}",
        "the cloud treats the member as dead, and the others serve; nothing acknowledged is lost",
        plan,
        lambda topology: goals,
        lasts=BRIEF,
        lacking=partial(_lacking, member, kind),
    )


def of_api(api: openstack.Api, probe: str) -> list[Entry]:
    """The faults of an API that an extension brings, which are those of keystone. `probe` measures that API."""
    service = api.service
    member = Member(
        str(service),
        f"one {service}",
        _running(service),
        _bystander(service),
        KINDS,
        unit=api.unit,
        ports=(api.port,),
        clustered=False,
    )
    return [_entry(member, kind, {probe: _LOST, **_GOALS}) for kind in KINDS]


FAULTS = tuple(_entry(member, kind) for member in MEMBERS for kind in member.kinds)
