"""The faults there are: to whom they apply, what they do, what is to come of them. All of it asked of the topology.

Goals are those of OPNFV Yardstick's HA cases, ETSI's service availability levels and fuel-qa, in seconds: what a client
may notice, and under the released key "well", until the cloud is healthy again.
"""

from __future__ import annotations

import csv
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from halab.components.services import openstack
from halab.components.topology import Node, Topology
from halab.components.variant import Role, Service, VipManager
from halab.errors import RefusedError
from halab.fault import compute_faults, gray_faults, maintenance_faults
from halab.fault.scene import Fault, Goals, Inject, Scene, fenced, kill_unit, off, unfenced

#: Roles without a second node to take over by design: switched off, they are an outage that says nothing of a cluster.
_SINGLE = frozenset({Role.STORAGE, Role.GATEWAY, Role.COMPUTE})


def _by_vip_manager(pacemaker: Goals, keepalived: Goals) -> Callable[[Topology], Goals]:
    return lambda topology: keepalived if topology.stack.vips.manager is VipManager.KEEPALIVED else pacemaker


def core(topology: Topology) -> tuple[Node, ...]:
    """The nodes that the cloud's own clusters are made of."""
    return tuple(node for node in topology.nodes if node.role not in _SINGLE)


async def _owner_off(scene: Scene) -> tuple[str, ...]:
    return off(scene, scene.owner)


async def _member_off(scene: Scene) -> tuple[str, ...]:
    return off(scene, scene.bystander(Service.GALERA))


async def _cut(scene: Scene) -> tuple[str, ...]:
    victim = scene.owner
    scene.strike(f"{victim} cut off from all networks")
    scene.power.link(victim, up=False)
    return (victim,)


async def _freeze(scene: Scene) -> tuple[str, ...]:
    victim = scene.owner
    scene.strike(f"{victim} frozen")
    scene.power.freeze(victim)
    return (victim,)


async def _all_off(scene: Scene, *, synced: bool = False) -> tuple[str, ...]:
    victims = [node.name for node in core(scene.topology)]
    scene.strike(f"{', '.join(victims)} switched off")
    for victim in victims if synced else ():
        await scene.run(victim, "sync --file-system /\n")
    for victim in victims:
        scene.power.off(victim)
    scene.chance.shuffle(victims)
    for victim in victims:
        scene.power.on(victim)
    return tuple(victims)


def _all_back(topology: Topology) -> Goals:
    return {"well": 900 if len(topology.clusters) < 2 else 1200}


def _kill(process: str, whom: Callable[[Scene], str]) -> Inject:
    """SIGKILL to every process of that name on one node."""

    async def inject(scene: Scene) -> tuple[str, ...]:
        victim = whom(scene)
        scene.strike(f"{process} killed on {victim}")
        await scene.run(victim, f"pkill -KILL -x {process}\n")
        return (victim,)

    return inject


async def _kill_keystone(scene: Scene) -> tuple[str, ...]:
    return await kill_unit(scene, openstack.KEYSTONE.unit, scene.bystander(Service.KEYSTONE))


def _member_beside(scene: Scene) -> str:
    """A full cluster member that holds no VIP; one of a cluster that has a database, if any."""
    members = [node.name for cluster in scene.topology.clusters for node in cluster.members]
    preferred = scene.bystander(Service.GALERA)
    return preferred if preferred in members else [m for m in members if m not in scene.owners.values()][-1]


async def _recover(scene: Scene, victims: tuple[str, ...]) -> str:
    if any(fenced(scene.topology, victim) for victim in victims):
        return ""
    await scene.recover()
    return "./halab recover"


def _needs_cluster(topology: Topology) -> str:
    if not topology.clusters:
        return "no corosync anywhere"
    return "" if any(len(cluster.members) > 1 for cluster in topology.clusters) else "no member has a second"


_OWNER_LOST = _by_vip_manager(
    {"ping": 25, "api": 30, "token": 30, "database": 30}, {"ping": 5, "api": 10, "token": 10, "database": 15}
)
_PROXY_LOST = _by_vip_manager(
    {"ping": 20, "api": 20, "token": 20, "database": 20}, {"ping": 10, "api": 10, "token": 10, "database": 10}
)

FAULTS = (
    Fault(
        "vip-owner-off",
        "hard power-off of the node that holds the database's VIP",
        "the VIPs move, the database answers from another node; Pacemaker, where it runs, fences the node",
        _owner_off,
        _OWNER_LOST,
        heal=unfenced("switched on", lambda power, node: power.on(node)),
    ),
    Fault(
        "member-off",
        "hard power-off of a database member that holds no VIP and takes no writes",
        "reads hardly notice, writes pause until Galera drops the member; Pacemaker, where it runs, fences it",
        _member_off,
        lambda topology: {"ping": 5, "api": 5, "token": 5, "database": 15},
        heal=unfenced("switched on", lambda power, node: power.on(node)),
    ),
    Fault(
        "proxy-kill",
        "kill -9 of HAProxy on the node that holds the database's VIP",
        "HAProxy is started again or the VIPs move, whichever is sooner",
        _kill("haproxy", lambda scene: scene.owner),
        _PROXY_LOST,
    ),
    Fault(
        "api-kill",
        "kill -9 of one keystone",
        "HAProxy sends requests to the others; the killed one is started again",
        _kill_keystone,
        lambda topology: {"api": 5, "token": 5, "well": 30},
    ),
    Fault(
        "database-kill",
        "kill -9 of the MariaDB that takes the writes",
        "HAProxy moves all clients to another member; the killed one is started again and joins; no write is lost",
        _kill("mariadbd", lambda scene: scene.writer),
        lambda topology: {"database": 15, "well": 300},
    ),
    Fault(
        "queue-kill",
        "kill -9 of one RabbitMQ",
        "quorum queues go on with the others; the killed one is started again and joins",
        _kill("beam.smp", lambda scene: scene.bystander(Service.RABBITMQ)),
        lambda topology: {"api": 5, "token": 5, "well": 180},
    ),
    Fault(
        "corosync-kill",
        "kill -9 of corosync on a cluster member that holds no VIP",
        "the cluster fences the node and takes it back",
        _kill("corosync", _member_beside),
        lambda topology: {"api": 5, "token": 5, "well": 300},
        lacking=_needs_cluster,
    ),
    Fault(
        "network-cut",
        "all network cables of the node that holds the database's VIP pulled",
        "the VIPs move; Pacemaker, where it runs, fences the node first, so that no VIP has two owners",
        _cut,
        _OWNER_LOST,
        heal=unfenced("connected again", lambda power, node: power.link(node, up=True)),
    ),
    Fault(
        "freeze",
        "the node that holds the database's VIP stands still, for longer than corosync's token",
        "as if it were switched off: a process that hangs is no process that works",
        _freeze,
        _OWNER_LOST,
        heal=unfenced("thawed", lambda power, node: power.thaw(node)),
    ),
    Fault(
        "all-off",
        "hard power-off of every node of the cloud's clusters, and on again in random order",
        "it comes back by itself where a cluster manages it, by ./halab recover where none does; no write is lost",
        _all_off,
        _all_back,
        heal=_recover,
        in_containers="containers lose no unsynced write when they are switched off",
    ),
    Fault(
        "all-reset",
        "every node of the cloud's clusters syncs its disk, is switched off, and on again in random order",
        "it comes back by itself where a cluster manages it, by ./halab recover where none does",
        partial(_all_off, synced=True),
        _all_back,
        heal=_recover,
    ),
    *maintenance_faults.FAULTS,
    *gray_faults.FAULTS,
    *compute_faults.FAULTS,
)


def active_backend(stats: str, proxy: str) -> str:
    """The server of a proxy that has most clients now, of equal ones the one that is no backup; "" where none is up.

    `stats`: HAProxy's answer to `show stat` (CSV; management guide, 9.1).
    """
    rows = csv.DictReader(stats.lstrip("# ").splitlines())
    up = [
        (int(row.get("scur") or 0), row.get("act") == "1", row.get("svname") or "")
        for row in rows
        if row.get("pxname") == proxy
        and row.get("svname") not in ("FRONTEND", "BACKEND")
        and (row.get("status") or "").startswith("UP")
    ]
    return max(up)[2] if up else ""


def only(fault: Fault, confirmed: str) -> Fault:
    """The same fault, which raises RefusedError in the place of any blow but the one that was confirmed."""

    async def inject(scene: Scene) -> tuple[str, ...]:
        def strike(what: str) -> None:
            if what != confirmed:
                raise RefusedError(f"{fault.name}: nothing was hit: confirmed was {confirmed!r}, now it is {what!r}")
            scene.strike(what)

        return await fault.inject(replace(scene, strike=strike))

    return replace(fault, inject=inject)


def find(name: str) -> Fault:
    """Raises KeyError."""
    return {fault.name: fault for fault in FAULTS}[name]
