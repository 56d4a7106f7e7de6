"""Gray failures: every node stays on, and one of them works badly."""

from __future__ import annotations

import asyncio
import secrets
from contextlib import suppress
from pathlib import Path

from halab.components.services import messaging, openstack
from halab.components.topology import Topology
from halab.components.variant import Service
from halab.errors import HalabError
from halab.fault import lossy
from halab.fault.scene import Fault, Scene
from halab.verify.context import script

_SCRIPT = Path(__file__).with_suffix(".sh")
#: Seconds that a fault lasts which ends by itself.
LASTS = 45
#: Of what a node sends: percent that are lost, and milliseconds of delay for the rest.
_LOSS, _DELAY = 10, 100
#: Hours: more than a token lives.
_JUMP = 2


async def _on(scene: Scene, node: str, action: str, undo: str = "halab-fault") -> None:
    values = {"LASTS": LASTS, "LOSS": _LOSS, "DELAY": _DELAY, "JUMP": _JUMP, "PORT": messaging.PORT, "UNDO": undo}
    await scene.run(node, script(f"{_SCRIPT.read_text()}\n{action}\n", **{k: str(v) for k, v in values.items()}))


async def for_a_while(scene: Scene, node: str, action: str) -> None:
    """Run an action of gray_faults.sh and undo it after LASTS seconds, or at once if halab is interrupted.

    The node has a timer for the same, in case halab is killed or cannot reach it.
    """
    undo = f"halab-fault-{secrets.token_hex(4)}"
    try:
        await _on(scene, node, action, undo)
        await asyncio.sleep(LASTS)
    finally:
        with suppress(HalabError):
            await _on(scene, node, "undo", undo)


async def _fill(scene: Scene) -> tuple[str, ...]:
    scene.strike(f"the disk of {scene.writer} filled")
    await _on(scene, scene.writer, "fill_disk")
    return (scene.writer,)


async def _impair(scene: Scene) -> tuple[str, ...]:
    victim = scene.owner
    scene.strike(f"packets of {victim} lost and delayed")
    if scene.containers:  # their kernel is the host's, which may have no netem
        with lossy.cable(
            scene.power.port(victim), scene.topology.cloud.bridge, _LOSS / 100, _DELAY / 1000, scene.chance
        ):
            await asyncio.sleep(LASTS)
    else:
        await for_a_while(scene, victim, "impair_network")
    return (victim,)


async def _jump(scene: Scene) -> tuple[str, ...]:
    victim = scene.bystander(Service.KEYSTONE)
    scene.strike(f"the clock of {victim} set {_JUMP} hours ahead")
    await _on(scene, victim, "jump_clock")
    await asyncio.sleep(LASTS)
    return (victim,)


async def _roll(scene: Scene) -> tuple[str, ...]:
    victims = [node.name for node in scene.topology.voters(Service.RABBITMQ)]
    scene.strike(f"RabbitMQ restarted on {', '.join(victims)}")
    scene.chance.shuffle(victims)
    for victim in victims:
        await _on(scene, victim, "restart_rabbitmq")
    return tuple(victims)


async def _deafen(scene: Scene) -> tuple[str, ...]:
    victim = scene.bystander(Service.KEYSTONE)
    scene.strike(f"keystone on {victim} stands still")
    await for_a_while(scene, victim, f"hang {openstack.KEYSTONE.unit}")
    return (victim,)


async def _hang_proxy(scene: Scene) -> tuple[str, ...]:
    scene.strike(f"HAProxy on {scene.owner} stopped by SIGSTOP")
    await for_a_while(scene, scene.owner, "hang haproxy")
    return (scene.owner,)


async def _hang_cache(scene: Scene) -> tuple[str, ...]:
    victim = scene.bystander(Service.MEMCACHED)
    scene.strike(f"memcached on {victim} stopped by SIGSTOP")
    await for_a_while(scene, victim, "hang memcached")
    return (victim,)


def _needs_replicas(topology: Topology) -> str:
    return "" if len(topology.voters(Service.RABBITMQ)) > 1 else "RabbitMQ has one member"


FAULTS = (
    Fault(
        "disk-full",
        f"the disk of the database member that takes the writes is full for {LASTS} s",
        "MariaDB there may end and join again; a RabbitMQ there blocks all publishers; nothing confirmed is lost",
        _fill,
        lambda topology: {"well": 300},
        needs_vms="a container writes to the host's own disk",
    ),
    Fault(
        "network-lossy",
        f"for {LASTS} s the holder of the database's VIP loses {_LOSS}% of its packets, delays the rest {_DELAY} ms",
        "clients are slow and some give up; the clusters hold together; nothing confirmed is lost",
        _impair,
        lambda topology: {"well": 120},
    ),
    Fault(
        "clock-jump",
        f"the clock of a keystone's node jumps {_JUMP} hours ahead, and back after {LASTS} s",
        "that keystone takes all tokens for expired, which no health check notices; the clusters hold together",
        _jump,
        lambda topology: {"ping": 5, "database": 5, "well": 120},
        needs_vms="a container has the host's own clock",
    ),
    Fault(
        "queue-restart",
        "RabbitMQ's members restart one by one, each as soon as the last one listens: nobody waits for replicas",
        "publishers wait while a queue has no majority; no message is lost or repeated",
        _roll,
        lambda topology: {"api": 5, "token": 5, "well": 300},
        lacking=_needs_replicas,
    ),
    Fault(
        "api-deaf",
        f"one keystone stands still for {LASTS} s: it is active and takes connections, but hears nothing",
        "neither systemd nor Pacemaker notices; HAProxy's checks time out, and it sends requests to the others",
        _deafen,
        lambda topology: {"api": 30, "token": 30, "well": 120},
    ),
    Fault(
        "proxy-hang",
        f"SIGSTOP to HAProxy on the node that holds the database's VIP, for {LASTS} s",
        "its health check times out: Pacemaker restarts it, or keepalived moves the VIPs",
        _hang_proxy,
        lambda topology: {"api": 30, "token": 30, "login": 30, "database": 30, "well": 120},
    ),
    Fault(
        "cache-hang",
        f"SIGSTOP to one memcached, for {LASTS} s",
        "the APIs time out on that cache and go on without it",
        _hang_cache,
        lambda topology: {"api": 5, "token": 10, "login": 10, "well": 120},
        lacking=lambda topology: "" if topology.running(Service.MEMCACHED) else "no memcached",
    ),
)
