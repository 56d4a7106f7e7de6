"""Inject one fault into a healthy cloud, wait until it is healthy again, and record the events in between."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from halab.errors import HalabError
from halab.fault.outage import STEADY, Sample, steady, streak
from halab.fault.probe import Loop
from halab.fault.scene import Fault, Scene
from halab.stack.power import Vm

#: Seconds for each probe to have an answer before the fault; for all to have nothing else, to which a host short of
#: processor comes late; and for how long, which the fault's answers are compared with.
_SILENT_LIMIT, _CALM_LIMIT, CALM = 180.0, 600.0, 20.0
#: Seconds between two looks at the VMs, which cost this host a little, and at the cloud, which cost each guest more.
_TICK, _LOOK = 1.0, 10.0
#: Seconds that clients have to find the way round a fault that is not healed by the cluster, before a person does it.
_HANDS = 60.0


@dataclass(frozen=True, slots=True)
class Look:
    """One check of the cloud's health: `problem` is "" if it was healthy.

    `breach`: a violation that fails the run however short it is. `rebooted`, `fenced`: the nodes that are known so far
    to have rebooted by themselves, and to have been fenced by a cluster.
    """

    problem: str = ""
    breach: str = ""
    rebooted: frozenset[str] = frozenset()
    fenced: frozenset[str] = frozenset()

    @property
    def healthy(self) -> bool:
        return not self.problem


@dataclass
class Course:
    """Seconds count from the fault. `restarted`: until each node that went down ran again; `rebooted`: those of them
    that rebooted by themselves; `steady`: until the end of the probes' last outage; `healthy`: until the cloud stayed
    healthy, None if it never did; `hands`: what an operator would have had to do; `breaches`: violations.
    """

    victims: tuple[str, ...] = ()
    events: list[tuple[float, str]] = field(default_factory=list)
    restarted: dict[str, float] = field(default_factory=dict)
    rebooted: frozenset[str] = frozenset()
    steady: float | None = None
    healthy: float | None = None
    ended: float = 0.0
    hands: list[str] = field(default_factory=list)
    breaches: list[str] = field(default_factory=list)
    problem: str = ""

    @property
    def fenced(self) -> dict[str, float]:
        """The restarted nodes that were fenced, or otherwise switched off."""
        return {node: seconds for node, seconds in self.restarted.items() if node not in self.rebooted}


class Conductor:
    """Carries one fault out. `settle`: seconds from which on a healthy report is believed: until then it may
    not have noticed. `limit`: seconds until the cloud must be healthy; `looks`: between two looks at the cloud."""

    def __init__(
        self,
        fault: Fault,
        loop: Loop,
        look: Callable[[], Awaitable[Look]],
        vms: Callable[[], Mapping[str, Vm]],
        *,
        settle: float,
        limit: float,
        calm: float = CALM,
        looks: float | None = None,
        tell: Callable[[float, str], None] = lambda at, what: None,
    ) -> None:
        self._fault, self._loop, self._look, self._vms, self._tell = fault, loop, look, vms, tell
        self._settle, self._limit, self._calm = settle, limit, calm
        self._pause = looks or _LOOK
        self._zero = 0.0
        self._looks: list[tuple[float, Look]] = []
        self.course = Course()

    @property
    def zero(self) -> float:
        """time.monotonic() of the fault."""
        return self._zero

    def strike(self, what: str) -> None:
        self._zero = time.monotonic()
        self._note(what)

    async def calm(self) -> None:
        """Returns when every probe has had nothing but answers for `calm` seconds. Raises HalabError at the limit."""
        began = time.monotonic()
        while True:
            now = time.monotonic()
            if stopped := self._stopped():
                raise HalabError(f"{stopped}; no fault was injected; see ./halab status")
            found = self._loop.samples()
            bad = sorted(name for name, samples in found.items() if not self._quiet(samples, now))
            if now - began >= self._calm and not bad:
                return
            silent = any(not any(sample.ok for sample in samples) for samples in found.values())
            limit = _SILENT_LIMIT if silent else _CALM_LIMIT
            if now - began > limit:
                raise HalabError(
                    f"{', '.join(bad)}: not answered for {self._calm:.0f} s on end within {limit:.0f} s, before "
                    f"the fault; last: {self._last_problem(bad)}; see ./halab status"
                )
            await asyncio.sleep(_TICK)

    def _quiet(self, samples: Iterable[Sample], now: float) -> bool:
        recent = [sample for sample in samples if sample.at >= now - self._calm]
        return len(recent) >= STEADY and all(sample.ok for sample in recent)

    def _last_problem(self, names: Iterable[str]) -> str:
        samples = self._loop.samples()
        problems = [sample.problem for name in names for sample in samples[name] if not sample.ok]
        return problems[-1] if problems else "too slow"

    async def carry_out(self, scene: Scene) -> Course:
        """From the injection until the cloud is healthy, or until the timeout: then `problem` says what was seen."""
        before = await asyncio.to_thread(self._vms)
        self.course.victims = await self._fault.inject(scene)
        watching = asyncio.create_task(self._look_on())
        healed = False
        try:
            while self._now() < self._limit:
                with suppress(HalabError):  # a busy libvirt may miss one question
                    self._watch(before, await asyncio.to_thread(self._vms))
                calm = self._probes_steady()
                if not healed and (calm or self._now() > _HANDS):
                    healed = True
                    await self._heal(scene)
                if watching.done():
                    watching.result()
                if calm and self._is_healthy():
                    self._note("the cloud is healthy")
                    self.course.problem = self._stopped()
                    return self.course
                await asyncio.sleep(_TICK)
        finally:
            watching.cancel()
            self.course.ended = round(self._now(), 1)
        failing = self._failing()
        last = self._looks[-1][1].problem if self._looks else "nothing"
        seen = f"not answered: {', '.join(failing)}" if failing else last
        self.course.problem = f"waited {self._limit:.0f} s for a healthy cloud; seen: {seen}"
        return self.course

    async def _heal(self, scene: Scene) -> None:
        if self._fault.heal is None:
            return
        try:
            if told := await self._fault.heal(scene, self.course.victims):
                self._by_hand(told)
        except HalabError as error:
            self._note(f"the operator's action failed: {error}")

    async def _look_on(self) -> None:
        """Looks at the cloud while the probes are answered; never ends by itself."""
        while True:
            if self._failing():
                await asyncio.sleep(_TICK)
                continue
            at = self._now()
            try:
                look = await self._look()
            except HalabError as error:
                look = Look(str(error), rebooted=self.course.rebooted)
            self._looks.append((at, look))
            self._note_boots(look)
            if not look.healthy:
                self._note(look.problem)
            if look.breach and look.breach not in self.course.breaches:
                self.course.breaches.append(look.breach)
            await asyncio.sleep(self._pause)

    def _now(self) -> float:
        return time.monotonic() - self._zero

    def _note(self, what: str) -> None:
        at = self._now()
        if not self.course.events or self.course.events[-1][1] != what:
            self.course.events.append((round(at, 1), what))
            self._tell(at, what)

    def _by_hand(self, what: str) -> None:
        self.course.hands.append(what)
        self._note(f"by hand: {what}")

    def _watch(self, before: Mapping[str, Vm], now: Mapping[str, Vm]) -> None:
        for node, vm in now.items():
            if vm.runs and vm.id != before[node].id:
                self._note_restart(node)

    def _note_restart(self, node: str) -> None:
        if node not in self.course.restarted:
            self.course.restarted[node] = round(self._now(), 1)
            self._note(f"{node} has restarted")

    def _note_boots(self, look: Look) -> None:
        for node in sorted(look.rebooted | look.fenced):
            self._note_restart(node)
        self.course.rebooted = look.rebooted

    def _stopped(self) -> str:
        return "; ".join(f"{name}: {why}" for name, why in self._loop.stopped.items())

    def _failing(self) -> list[str]:
        samples = self._loop.samples(self._zero)
        return sorted(name for name, one in samples.items() if not steady(one, 0.0) and name not in self._loop.stopped)

    def _probes_steady(self) -> bool:
        if self._failing():
            self.course.steady = None
            return False
        if self.course.steady is None:
            self.course.steady = round(self._now(), 1)
            self._note("all probes are answered")
        return True

    def _is_healthy(self) -> bool:
        since = streak((at, look.healthy) for at, look in self._looks)
        self.course.healthy = None if since is None else round(since, 1)
        # Once all victims have restarted, a cluster has nothing left to notice. A watched command names no victims.
        victims = self.course.victims or self.course.rebooted
        back = max((self.course.restarted.get(victim, self._settle) for victim in victims), default=self._settle)
        # A check that began before a node restarted cannot have seen how it went down.
        noticed = max([min(self._settle, back), *self.course.restarted.values()])
        return since is not None and self._looks[-1][0] >= noticed


def settle(token: float, monitor: float) -> float:
    """Seconds within which a cluster notices: corosync's token and consensus, or the longest monitor and a few more."""
    return max(2.2 * token, monitor + 10.0)
