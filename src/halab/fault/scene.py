"""The cloud just before a fault, what a fault is, and how several of them hit and mend."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol, TypeAlias

from halab.components.cluster import fencing
from halab.components.topology import Topology
from halab.components.variant import Service

Goals = Mapping[str, float]
Run: TypeAlias = "Callable[[str, str], Awaitable[str]]"
Inject: TypeAlias = "Callable[[Scene], Coroutine[Any, Any, tuple[str, ...]]]"
Heal: TypeAlias = "Callable[[Scene, tuple[str, ...]], Coroutine[Any, Any, str]]"


class Switch(Protocol):
    """What halab.stack.power.Power does, blocking."""

    def off(self, node: str) -> None: ...
    def on(self, node: str) -> None: ...
    def freeze(self, node: str) -> None: ...
    def thaw(self, node: str) -> None: ...
    def link(self, node: str, *, up: bool) -> None: ...
    def port(self, node: str) -> str: ...


@dataclass(frozen=True)
class Scene:
    """The cloud just before the fault. `owners`: VIP name to node; `writer`: the node of the active database backend.

    `run(node, script)` on a node; `strike()` marks the moment of the fault: called right before the blow.
    `recover()` is what an operator does after a full outage that no cluster mends.
    """

    topology: Topology
    power: Switch
    run: Run
    strike: Callable[[str], None]
    owners: Mapping[str, str]
    writer: str
    recover: Callable[[], Awaitable[object]]
    chance: random.Random = field(default_factory=random.Random)
    containers: bool = False

    @property
    def owner(self) -> str:
        """The holder of the VIP that all services depend on: the database's."""
        return self.owners[self.topology.vip(Service.GALERA).name]

    def bystander(self, service: Service) -> str:
        """A node of the service that holds no VIP and is not the database's writer; of several the last."""
        busy = {*self.owners.values(), self.writer}
        nodes = [node.name for node in self.topology.running(service)]
        return ([name for name in nodes if name not in busy] or nodes)[-1]


@dataclass(frozen=True, slots=True)
class Fault:
    """`inject` returns the nodes that were hit; `heal` is what an operator does then where no cluster does it itself:
    it returns the words for it, "" for nothing.

    `lacking`: why a topology cannot have it, "" if it can. `expects` is for people, `goals` for the comparison.
    `needs_vms`: why containers cannot have it, "" if they can. `in_containers`: what containers cannot show of a fault
    that runs there all the same. `may_reboot`: a node may reboot by itself, which is told apart from fencing.
    `may_fence`: if not, the run fails when a node is fenced.
    """

    name: str
    does: str
    expects: str
    inject: Inject
    goals: Callable[[Topology], Goals]
    lacking: Callable[[Topology], str] = lambda topology: ""
    heal: Heal | None = None
    needs_vms: str = ""
    in_containers: str = ""
    may_reboot: bool = False
    may_fence: bool = True

    def limitation(self, domain_type: str) -> str:
        """What a run on this kind of node cannot show, or "". A run with a limitation enters no comparison."""
        return self.in_containers if domain_type == "lxc" else ""

    def why_not(self, topology: Topology, domain_type: str) -> str:
        """Why a cloud of such nodes cannot have it, "" if it can."""
        unfit = self.needs_vms and domain_type == "lxc"
        return self.lacking(topology) or (f"needs VMs (hypervisor.domain_type): {self.needs_vms}" if unfit else "")


def off(scene: Scene, *victims: str) -> tuple[str, ...]:
    scene.strike(f"{', '.join(victims)} switched off")
    for victim in victims:
        scene.power.off(victim)
    return victims


async def kill_unit(scene: Scene, unit: str, victim: str) -> tuple[str, ...]:
    scene.strike(f"{unit} killed on {victim}")
    await scene.run(victim, f"systemctl kill --kill-whom=all --signal=KILL {unit}.service\n")
    return (victim,)


def unfenced(what: str, act: Callable[[Switch, str], None]) -> Heal:
    """Where nobody fences a machine, nobody switches it on again either."""

    async def heal(scene: Scene, victims: tuple[str, ...]) -> str:
        mine = [victim for victim in victims if not fenced(scene.topology, victim)]
        for victim in mine:
            act(scene.power, victim)
        return f"{', '.join(mine)} {what}" if mine else ""

    return heal


def fenced(topology: Topology, node: str) -> bool:
    """Whether a cluster would fence the node by itself."""
    found = topology.node(node)
    return found.cluster is not None and any(found in fencing.targets(topology, one) for one in topology.clusters)
