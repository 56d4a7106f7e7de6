"""The faults of computes: all hit the one on which most instances run.

Seconds for an instance to answer again are those of TripleO's instance HA tests.
"""

from __future__ import annotations

import asyncio

from halab.components.cluster import fencing
from halab.components.topology import Topology
from halab.components.variant import Membership, Service
from halab.fault.scene import Fault, Goals, Run, Scene, kill_unit, off, unfenced

#: Seconds for which the storage is away, and for which no machine can be fenced.
STORAGE_AWAY, FENCING_AWAY = 60.0, 180.0
_ROLE = 'for device in $devices; do crm_resource --resource "$device" --meta {} target-role{}; done\n'
_NO_FENCING = _ROLE.format("--set-parameter", " --parameter-value Stopped")
_FENCING = _ROLE.format("--delete-parameter", "")


async def busiest(topology: Topology, run: Run) -> str:
    """The compute on which most instances run; of several the first."""
    found: dict[str, int] = {}
    for node in topology.running(Service.COMPUTE):
        found[node.name] = int(await run(node.name, "pgrep -c qemu-system || :\n") or 0)
    return max(found, key=lambda name: found[name])


async def _host(scene: Scene) -> str:
    return await busiest(scene.topology, scene.run)


async def _host_off(scene: Scene) -> tuple[str, ...]:
    return off(scene, await _host(scene))


async def _host_and_owner_off(scene: Scene) -> tuple[str, ...]:
    return off(scene, await _host(scene), scene.owner)


async def _cut(scene: Scene) -> tuple[str, ...]:
    victim = await _host(scene)
    scene.strike(f"{victim} cut off from all networks")
    scene.power.link(victim, up=False)
    return (victim,)


async def _freeze_remote(scene: Scene) -> tuple[str, ...]:
    victim = await _host(scene)
    scene.strike(f"pacemaker_remoted frozen on {victim}")
    await scene.run(victim, "systemctl kill --kill-whom=all --signal=STOP pacemaker_remote.service\n")
    return (victim,)


async def _kill_compute(scene: Scene) -> tuple[str, ...]:
    return await kill_unit(scene, Service.COMPUTE, await _host(scene))


async def _storage_away(scene: Scene) -> tuple[str, ...]:
    victim = scene.topology.running(Service.NFS)[0].name
    scene.strike(f"{victim} cut off from all networks for {STORAGE_AWAY:.0f} s")
    scene.power.link(victim, up=False)
    try:
        await asyncio.sleep(STORAGE_AWAY)
    finally:
        scene.power.link(victim, up=True)
    return (victim,)


async def _no_fencing(scene: Scene) -> tuple[str, ...]:
    victim = await _host(scene)
    cluster = next(one for one in scene.topology.clusters if victim in {node.name for node in one.remotes})
    member, devices = cluster.members[0].name, f"devices='{' '.join(fencing.DEVICES)}'\n"
    scene.strike(f"{victim} cut off from all networks, and nobody can be fenced for {FENCING_AWAY:.0f} s")
    try:
        await scene.run(member, devices + _NO_FENCING)
        scene.power.link(victim, up=False)
        await asyncio.sleep(FENCING_AWAY)
    finally:
        await scene.run(member, devices + _FENCING)
    return (victim,)


def _needs_instances(topology: Topology) -> str:
    return "" if topology.running(Service.COMPUTE) else "no compute runs instances"


def _needs_remotes(topology: Topology) -> str:
    remotes = [node for node in topology.running(Service.COMPUTE) if node.membership is Membership.REMOTE]
    return _needs_instances(topology) or ("" if remotes else "no cluster fences its computes")


def _needs_volumes(topology: Topology) -> str:
    return _needs_instances(topology) or ("" if topology.running(Service.VOLUME) else "no volumes")


def _moved(topology: Topology) -> Goals:
    """Where nobody evacuates, an instance is away for as long as its compute."""
    evacuated = {"instance": 120.0} if topology.running(Service.EVACUATOR) else {}
    return {"api": 5, "token": 5, **evacuated, "well": 600}


FAULTS = (
    Fault(
        "compute-off",
        "hard power-off of the compute that runs most instances",
        "nobody else notices; a cluster fences it and takes it back, and the evacuator, where there is one, moves its "
        "instances",
        _host_off,
        _moved,
        lacking=_needs_instances,
        heal=unfenced("switched on", lambda power, node: power.on(node)),
    ),
    Fault(
        "compute-cut",
        "all network cables of the compute that runs most instances pulled",
        "as if it were switched off: a cluster fences it before any instance runs elsewhere",
        _cut,
        _moved,
        lacking=_needs_instances,
        heal=unfenced("connected again", lambda power, node: power.link(node, up=True)),
    ),
    Fault(
        "compute-and-owner-off",
        "hard power-off of the compute that runs most instances, and of the node that holds the database's VIP",
        "the VIPs move, then the instances do",
        _host_and_owner_off,
        lambda topology: {"well": 900},
        lacking=_needs_instances,
        heal=unfenced("switched on", lambda power, node: power.on(node)),
    ),
    Fault(
        "remote-freeze",
        "pacemaker_remoted stands still on the compute that runs most instances",
        "the cluster fences the compute; its instances move",
        _freeze_remote,
        _moved,
        lacking=_needs_remotes,
    ),
    Fault(
        "nova-compute-kill",
        "kill -9 of nova-compute where most instances run",
        "instances run on; it is started again",
        _kill_compute,
        lambda topology: {"api": 5, "token": 5, "instance": 5, "well": 120},
        lacking=_needs_instances,
    ),
    Fault(
        "fencing-broken",
        f"the compute that runs most instances is cut off while no fence device works, for {FENCING_AWAY:.0f} s",
        "no instance runs elsewhere before the compute is fenced, which it is as soon as that works again",
        _no_fencing,
        lambda topology: {"api": 5, "token": 5, "well": 900},
        lacking=_needs_remotes,
    ),
    Fault(
        "storage-cut",
        f"all network cables of the storage node pulled for {STORAGE_AWAY:.0f} s",
        "who reads or writes images and volumes waits, and then goes on; instances do not notice",
        _storage_away,
        lambda topology: {"ping": 5, "instance": 5, "well": 300},
        lacking=_needs_volumes,
        in_containers="containers share a host folder instead of NFS, so no client loses its storage",
    ),
)
