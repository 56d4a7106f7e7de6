"""The faults of routers, tunnels and live migrations."""

from __future__ import annotations

import random
from functools import partial

from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.errors import RefusedError
from halab.fault import faults
from halab.fault.catalog.entry import BRIEF, Entry, Goals
from halab.fault.injection import Fault, Injection
from halab.fault.targets import Targets, gateway_chassis, running

#: Seconds for which a lost gateway stays off.
_LOST = 30.0


class _Foreseen(Fault):
    """What a fault will do once there is a canary."""

    def __init__(self, description: str) -> None:
        super().__init__((), description)

    def inject(self, injection: Injection) -> None:
        raise RefusedError(f"{self}: this fault needs a canary")


def _lose_gateway(targets: Targets, chance: random.Random) -> Fault:
    if targets.canary is None:
        return _Foreseen("the gateway chassis of the canary's router powered off and kept off")
    return faults.PowerOff(gateway_chassis(targets.cloud, targets.canary), stay_off=True)


def _lose_migration(end: str, targets: Targets, chance: random.Random) -> Fault:
    if targets.canary is None:
        return _Foreseen(f"a live migration of the canary begun; its {end} powered off")
    source = targets.busiest_compute
    target = next(compute for compute in running(targets.cloud, Service.COMPUTE) if compute != source)
    victim = source if end == "source" else target
    return faults.Migrate(targets.canary.server, source, target) + faults.PowerOff(victim)


def _needs_computes(count: int, topology: Topology) -> str:
    computes = len(topology.running(Service.COMPUTE))
    if not computes:
        return "no compute runs instances"
    return "" if computes >= count else "only one compute runs instances"


def _needs_gateways(topology: Topology) -> str:
    return _needs_computes(1, topology) or (
        "" if len(topology.running(Service.OVN)) > 1 else "it has one gateway chassis"
    )


def _router_moves(topology: Topology) -> Goals:
    return {"instance": 3, **({"peer": 0} if len(topology.running(Service.COMPUTE)) > 1 else {}), "well": 600}


FAULTS = (
    Entry(
        "gateway-off",
        f"the gateway chassis of the canary's router loses power and stays off for {_LOST:.0f} s",
        "the router moves to another chassis; traffic between instances does not notice",
        _lose_gateway,
        _router_moves,
        lasts=_LOST,
        lacking=_needs_gateways,
        lifecycles=False,
    ),
    Entry(
        "tunnel-cut",
        f"the tunnels of the busiest compute are cut for {BRIEF:.0f} s, while its services reach their peers",
        "nothing takes over: its instances are unreachable meanwhile, and keep running; no node is fenced",
        lambda targets, _: faults.CutTunnels(targets.busiest_compute),
        lambda topology: {"api": 5, "token": 5, "well": 120},
        lasts=BRIEF,
        lacking=partial(_needs_computes, 1),
        may_fence=False,
        lifecycles=False,
    ),
    Entry(
        "migration-source-off",
        "the canary's compute loses power while the canary migrates away from it",
        "the half-sent copy never runs; the canary is evacuated, or returns with its compute",
        partial(_lose_migration, "source"),
        lambda topology: {"api": 5, "token": 5, "well": 600},
        lasts=None,
        lacking=partial(_needs_computes, 2),
        lifecycles=False,
    ),
    Entry(
        "migration-target-off",
        "a compute loses power while the canary migrates to it",
        "the migration fails, and the canary keeps running where it is",
        partial(_lose_migration, "target"),
        lambda topology: {"api": 5, "token": 5, "instance": 3, "well": 600},
        lasts=None,
        lacking=partial(_needs_computes, 2),
        lifecycles=False,
    ),
)
