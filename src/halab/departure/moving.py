"""Empties computes: nova gives them no new servers, and their servers migrate, one at a time."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Collection, Sequence

from halab.departure import plan
from halab.departure.control import Control
from halab.departure.plan import Going
from halab.errors import HalabError
from halab.fleet.model import DRAINED, Fleet, Server
from halab.fleet.placing import Move, Placing
from halab.host.waiting import Wait

#: Seconds for a server's work to end, be it its owner's request or a migration; and for a compute's next report.
_WORK, _REPORT = 600.0, 300.0
#: Seconds for which a server waits for room. The plan had room for it, so servers have come since, and may go again.
_ROOM = 180.0
_POLL = 0.5
#: The first attempt names the planned compute, and the later ones leave the choice to the scheduler.
_ATTEMPTS = 3


async def empty(
    control: Control, going: Going, names: Sequence[str], *, avoided: Collection[str] = (), forced: bool = False
) -> None:
    """Disable these computes, and move their servers to others, if possible to none of the `avoided`.

    Raises HalabError if a server stays that would be harmed, and enables the computes again. If `forced`, it only
    says so.
    """
    try:
        fleet = await control.fleet()
        for compute in (fleet.computes[name] for name in names if name in fleet.computes):
            if compute.worker.disabled is None:
                await control.set_service(compute.worker, status="disabled", disabled_reason=DRAINED)
        for name in names:
            if name not in going.off:
                await _Drain(control, going, name, {*names, *going.removed}, avoided, forced).run()
    except HalabError as error:
        if forced:
            control.say(f"the servers were not all moved: {error}")
            return
        await readmit(control, names)
        raise


async def readmit(control: Control, names: Collection[str], *, automatic: bool = False) -> None:
    """Enable those of these computes that halab has disabled; with `automatic`, also those that nova has.

    Nova does that when it loses libvirt, and undoes it only with its next periodic task.
    """
    fleet = await control.fleet()
    for name, compute in fleet.computes.items():
        if name in names and (compute.worker.is_paused if automatic else compute.worker.disabled == DRAINED):
            await control.set_service(compute.worker, status="enabled")
            control.say(f"{name} takes servers again")


async def await_report(control: Control, name: str) -> None:
    """Wait until the compute reports to nova. Its last report may be from before it was rebuilt."""
    wait = Wait(f"{name} to report to nova", control.patience(_REPORT), interval=2 * _POLL)
    while True:
        compute = (await control.fleet()).computes.get(name)
        silence = compute.worker.silence if compute else None
        if silence is not None and silence < wait.elapsed:
            return
        if not await wait.again_async():
            raise HalabError(f"waited {wait.elapsed:.0f} s for {name} to report to nova; see ./halab logs {name}")


class _Drain:
    """Empties one compute. It looks anew after each move, because the servers' owners go on working."""

    def __init__(
        self, control: Control, going: Going, name: str, closed: Collection[str], avoided: Collection[str], forced: bool
    ) -> None:
        self._control = control
        self._going = going
        self._name = name
        self._closed = closed
        self._avoided = avoided
        self._forced = forced
        self._attempts = Counter[str]()
        self._problems: dict[str, str] = {}

    async def run(self) -> None:
        wait = self._wait()
        wait_for_room: Wait | None = None
        # A migration that lost its compute stays "running" for good.
        earlier = {migration.id for migration in (await self._control.fleet()).migrations}
        while True:
            fleet = await self._control.fleet()
            moves = self._moves(fleet)
            stuck = [move for move in moves if plan.is_harmed(move, self._going) and not move.server.task]
            if stuck and not self._forced:
                wait_for_room = wait_for_room or self._wait_for_room()
                await self._await_room(stuck, wait_for_room)
                wait = self._wait()
            elif due := next((move for move in moves if move.target and not move.server.task), None):
                await self._migrate(due)
                wait, wait_for_room = self._wait(), None
            elif not (busy := self._busy(fleet, earlier)):
                break
            elif not await wait.again_async(busy):
                raise HalabError(f"waited {wait.elapsed:.0f} s for the work on {self._name} to end; saw: {busy}")
        for move in stuck:
            self._control.say(f"{self._cannot_leave(move)}; it stops with its compute")

    def _wait(self) -> Wait:
        return Wait(f"the work on {self._name} to end", self._control.patience(_WORK), _POLL)

    def _wait_for_room(self) -> Wait:
        return Wait(f"room for the servers of {self._name}", self._control.patience(_ROOM), 4 * _POLL)

    async def _await_room(self, stuck: Sequence[Move], wait: Wait) -> None:
        """Raises HalabError at once for an obstacle of another kind."""
        obstacles = "\n".join(map(self._cannot_leave, stuck))
        if not all(move.lacks_room for move in stuck):
            raise HalabError(obstacles)
        if not await wait.again_async(self._cannot_leave(stuck[0])):
            raise HalabError(f"waited {wait.elapsed:.0f} s for room, which other servers have taken:\n{obstacles}")

    def _cannot_leave(self, move: Move) -> str:
        return f"{move.server} cannot leave {self._name}: {move.obstacle}"

    def _moves(self, fleet: Fleet) -> list[Move]:
        placing = Placing(fleet, self._control.topology)
        moves = plan.vacate(placing, fleet, self._name, self._going, self._closed, self._avoided)
        return [
            Move(move.server, obstacle=self._problems[move.server.id])
            if self._attempts[move.server.id] >= _ATTEMPTS
            else move
            for move in moves
        ]

    def _busy(self, fleet: Fleet, earlier: Collection[str]) -> str:
        """What is still under way there: a server's task, an arrival, or the cleaning up after a live migration."""
        arriving = {migration.server for migration in fleet.migrations if migration.target == self._name}
        working = [
            f"{server} is {server.task}"
            for server in fleet.servers
            if server.task and (server.host == self._name or server.id in arriving)
        ]
        cleaning = [
            f"the migration of {migration.server} is {migration.status}"
            for migration in fleet.migrations
            if migration.source == self._name and migration.id not in earlier
        ]
        return "; ".join((*working, *cleaning, *self._unreleased(fleet, earlier)))

    def _unreleased(self, fleet: Fleet, earlier: Collection[str]) -> list[str]:
        """The source gives up a migration's claim only after the migration has ended, and never if it stops before."""
        compute = fleet.computes.get(self._name)
        consumers = compute.provider.allocations.keys() if compute and compute.provider else set()
        of_migrations = consumers - {*earlier, *fleet.leaked, *(server.id for server in fleet.servers)}
        return [f"placement still has the claim {consumer}" for consumer in sorted(of_migrations)]

    async def _migrate(self, move: Move) -> None:
        server = move.server
        target = None if self._attempts[server.id] else move.target
        self._attempts[server.id] += 1
        is_live = server.state in plan.RUNNING
        try:
            if is_live:
                await self._control.act(server.id, "os-migrateLive", {"host": target, "block_migration": "auto"})
            else:
                await self._control.act(server.id, "migrate", {"host": target})
            arrived = await self._at_rest(server)
            if arrived and arrived.state == "resized":
                await self._control.act(server.id, "confirmResize")
        except HalabError as error:  # Its owner may have begun something else in this moment.
            self._problems[server.id] = str(error)
            await asyncio.sleep(2 * _POLL)
            return
        self._problems[server.id] = f"its migration failed; see ./halab env -- openstack server event list {server.id}"
        if arrived and arrived.host != self._name:
            self._control.say(f"{server} has moved{' live' * is_live} from {self._name} to {arrived.host}")

    async def _at_rest(self, server: Server) -> Server | None:
        """The server when its task has ended; None if it was deleted."""
        wait = Wait(f"the migration of {server}", self._control.patience(_WORK), _POLL)
        while (current := (await self._control.fleet()).server(server.id)) and current.task:
            if not await wait.again_async(current.task):
                self._attempts[server.id] = _ATTEMPTS
                raise HalabError(f"waited {wait.elapsed:.0f} s for its migration; it is {current.task}")
        return current
