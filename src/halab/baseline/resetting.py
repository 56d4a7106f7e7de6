"""Puts the tenants' data back to a baseline, and compares the result with it."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from functools import partial

from halab import debug
from halab.baseline import database as databases
from halab.baseline import fitness, model, places, reactions, shelf, tables, workers
from halab.baseline.database import ConflictError, Database
from halab.baseline.model import Baseline, UnfitError
from halab.baseline.places import all_of
from halab.components.recipes.resetting import Worker
from halab.errors import HalabError
from halab.stack.connection import Connection
from halab.stack.parts import Parts
from halab.status import waiting

#: How often the data is put back. The services react to a reset, and may write something after it.
_PASSES = 4
_SHOWN = 5


@dataclass(frozen=True, slots=True)
class Done:
    """`changed`: the tables and stores that had differed. `restarted`: units. `parts`: the seconds of each step."""

    changed: tuple[str, ...]
    restarted: tuple[str, ...]
    parts: dict[str, float]


async def reset(connection: Connection, name: str) -> Done:
    """Raises UnfitError before anything is changed, and HalabError if the data is not the baseline's afterwards."""
    async with databases.opened(connection) as database:
        entries = {entry.name: entry for entry in await shelf.entries(database)}
        if name not in entries:
            raise UnfitError(f"it has no baseline {name}")
        return await _Reset(connection, database, await shelf.load(database, entries[name])).run()


class _Reset:
    def __init__(self, connection: Connection, database: Database, baseline: Baseline) -> None:
        self._connection = connection
        self._database = database
        self._baseline = baseline
        self._places = places.of(connection.topology)
        self._workers = workers.of(connection.topology)
        #: The workers that are ended and not started yet, and all that were ended.
        self._ended: set[Worker] = set()
        self._restarted: set[Worker] = set()
        self._parts = Parts()

    async def run(self) -> Done:
        unfinished = await shelf.unfinished(self._database)
        with self._parts.timed("checks"):
            was_healthy, differences = await self._check(is_unfinished=bool(unfinished))
        changed = tuple(differences)
        # What an unfinished reset had put back no longer differs, so it cannot tell who remembers it.
        left_ended = {
            worker for worker in self._workers if worker.unit in unfinished or (unfinished and worker.remembers)
        }
        # Running servers have a state beside their disks.
        if differences or unfinished or any(map(self._has_tended_data, self._workers)):
            await shelf.note_unfinished(self._database, ())
            async with workers.upkeep_held(self._connection, self._places):
                await self._converge(differences, left_ended)
        if not was_healthy or any(worker.is_api for worker in self._restarted):
            with self._parts.timed("health"):
                await self._await_health()
        await shelf.note_finished(self._database)
        return Done(changed, tuple(sorted(worker.unit for worker in self._restarted)), self._parts.seconds)

    async def _check(self, *, is_unfinished: bool) -> tuple[bool, dict[str, str]]:
        """Whether the cloud is healthy, and its differences. An unfinished reset may have left workers stopped."""
        connection, baseline = self._connection, self._baseline
        fitness.require_same_stack(connection, baseline)
        await fitness.require_running_nodes(connection)

        async def compare() -> dict[str, str]:
            await fitness.require_same_schema(connection, self._database, baseline)
            await fitness.require_whole_copies(connection, baseline)
            return await self._differences()

        if is_unfinished:
            return False, await compare()
        health, differences = asyncio.create_task(fitness.require_health(connection)), asyncio.create_task(compare())
        await all_of([health, fitness.require_no_drift(connection), differences])
        return health.result(), differences.result()

    async def _converge(self, differences: dict[str, str], left_ended: set[Worker]) -> None:
        for _ in range(_PASSES):
            with self._parts.timed("workers ended"):
                await self._end_workers(differences, left_ended)
            left_ended = set()
            with self._parts.timed("data put back"):
                await self._put_back()
            with self._parts.timed("workers started"):
                early = {worker for worker in self._ended if not self._writes_when_started(worker)}
                outdated = self._outdated(differences) - self._ended
                await all_of([self._start(early), workers.refresh(self._connection, outdated)])
            with self._parts.timed("reactions"):
                await reactions.await_end(self._connection)
            with self._parts.timed("comparison"):
                differences = await self._differences()
            if not differences:
                await self._start_writers()
                return
            debug.log.debug("after a pass of the reset: %s", differences)
        await self._start(set(self._ended))
        seen = "; ".join(f"{name}: {difference}" for name, difference in list(differences.items())[:_SHOWN])
        raise HalabError(f"after {_PASSES} attempts its data still differs from the baseline: {seen}")

    async def _end_workers(self, differences: dict[str, str], left_ended: set[Worker]) -> None:
        """One worker may have handed work to another just before its end, so this looks until none is left."""
        topology = self._connection.topology
        due = left_ended | {worker for worker in self._outdated(differences) if not worker.refresh}
        due |= set(filter(self._writes_when_started, self._workers))
        with_messages = left_ended | {worker for worker in due if worker.follows}
        while True:
            busy = set(await workers.under_way(self._database, topology))
            with_messages |= busy
            if not (running := (due | busy) - self._ended):
                break
            await shelf.note_unfinished(self._database, (worker.unit for worker in running))
            await workers.end(self._connection, running)
            self._ended |= running
            self._restarted |= running
        await workers.drop_messages(self._connection, with_messages)

    def _outdated(self, differences: dict[str, str]) -> set[Worker]:
        return {worker for worker in self._workers if differences.keys() & worker.remembers}

    def _writes_when_started(self, worker: Worker) -> bool:
        """Such a worker starts only after the comparison."""
        return worker.follows or self._has_tended_data(worker)

    def _has_tended_data(self, worker: Worker) -> bool:
        copies = self._baseline.copies
        return any(copies[place.name].state for place in self._places if place.store.name == worker.tends)

    async def _put_back(self) -> None:
        baseline = self._baseline
        put_back = partial(places.call, self._connection, action="put_back", baseline_id=baseline.id)
        await put_back([place for place in self._places if place.store.is_running], copies=baseline.copies)
        at_rest = [place for place in self._places if not place.store.is_running]
        await all_of([put_back(at_rest, copies=baseline.copies), self._put_tables_back()])
        await workers.flush_caches(self._connection)

    async def _put_tables_back(self) -> None:
        """After a conflict the comparison finds the tables as they were, and another pass follows."""
        put_back = partial(tables.put_back, topology=self._connection.topology, kept=self._baseline.tables)
        with debug.ignoring(ConflictError):
            await self._database.in_transaction(put_back)

    async def _start(self, due: set[Worker]) -> None:
        await workers.start(self._connection, due)
        self._ended -= due

    async def _start_writers(self) -> None:
        """They boot the baseline's servers, whose ports then come up."""
        if not self._ended:
            return
        with self._parts.timed("workers started"):
            await self._start(set(self._ended))
        with self._parts.timed("reactions"):
            await reactions.await_end(self._connection)

    async def _differences(self) -> dict[str, str]:
        """By table and by place."""
        baseline = self._baseline
        compare = partial(tables.changes, topology=self._connection.topology, kept=baseline.tables)
        changes = asyncio.create_task(self._database.in_transaction(compare))
        states = asyncio.create_task(places.call(self._connection, self._places, "look", baseline.id, baseline.copies))
        await all_of([changes, states])
        found = {table: str(change) for table, change in changes.result().items()}
        for name, state in states.result().items():
            if things := model.differences(baseline.copies[name].state, state):
                found[name] = things[0] + (f", and {len(things) - 1} more differ" if len(things) > 1 else "")
        return found

    async def _await_health(self) -> None:
        report = await waiting.look(self._connection, wait=True)
        if not report.healthy:
            await shelf.note_finished(self._database)
            raise HalabError(f"its data is the baseline's, but it is not healthy: {'; '.join(report.troubles[:3])}")
