"""An operator's ordinary work, which should cost clients next to nothing and get no node fenced."""

from __future__ import annotations

from halab.components.topology import Topology
from halab.components.variant import Service, VipManager
from halab.fault.gray_faults import LASTS, for_a_while
from halab.fault.scene import Fault, Goals, Scene


def _unnoticed(topology: Topology) -> Goals:
    return {"ping": 5, "api": 5, "token": 5, "login": 5, "database": 5, "message": 5}


async def _reboot(scene: Scene) -> tuple[str, ...]:
    victim = scene.owner
    scene.strike(f"systemctl reboot on {victim}")
    await scene.run(victim, "systemctl reboot\n")
    return (victim,)


async def _move_vip(scene: Scene) -> tuple[str, ...]:
    victim, vip = scene.owner, scene.topology.vip(Service.GALERA)
    scene.strike(f"the VIP {vip.name} moved away from {victim}")
    if scene.topology.stack.vips.manager is VipManager.KEEPALIVED:
        await for_a_while(scene, victim, "stop_keepalived")
    else:
        # The ban is lifted from another node, in case the victim does not live to do it.
        other = next(node for node in vip.nodes if node != victim)
        await for_a_while(scene, other, f"ban {vip.resource} {victim}")
    return (victim,)


def _needs_second_holder(topology: Topology) -> str:
    return "" if len(topology.vip(Service.GALERA).nodes) > 1 else "only one node can hold the database's VIP"


FAULTS = (
    Fault(
        "reboot",
        "systemctl reboot on the node that holds the database's VIP",
        "the node hands over its VIPs, leaves its clusters and joins them again; no node is fenced",
        _reboot,
        _unnoticed,
        lacking=_needs_second_holder,
        may_reboot=True,
        may_fence=False,
    ),
    Fault(
        "vip-move",
        f"the database's VIP leaves a node that keeps running: Pacemaker bans it, or keepalived stops, for {LASTS} s",
        "clients reconnect at once, also those on the node that lost the VIP; no node is fenced",
        _move_vip,
        _unnoticed,
        lacking=_needs_second_holder,
        may_fence=False,
    ),
)
