"""Marks the tenants' present data as a baseline, and deletes baselines."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Sequence
from functools import partial

from halab.baseline import database as databases
from halab.baseline import model, places, reactions, shelf, tables, workers
from halab.baseline.database import Database
from halab.baseline.model import DEFAULT, Baseline, Copy
from halab.baseline.places import Place
from halab.components.variant import Service
from halab.errors import HalabError, RefusedError
from halab.host.waiting import Wait
from halab.screen.text import listed
from halab.stack.connection import Connection, connected
from halab.stack.workspace import Workspace

#: Seconds for work under way to end, and the attempts at a copy during which nothing changes.
_WORK, _ATTEMPTS = 60.0, 3
_PAUSE = 1.0
#: A baseline has no RAM. Nova would not boot these servers again.
_IN_MEMORY = (
    "SELECT CONCAT('server ', uuid, ' is ', vm_state) FROM nova.instances "
    "WHERE NOT deleted AND vm_state IN ('paused', 'suspended', 'rescued', 'resized')"
)


def mark_new_cloud(workspace: Workspace, warn: Callable[[str], None]) -> None:
    """For the first update that ends. The cloud is good without a baseline too."""
    if not workspace.topology.running(Service.GALERA):
        return
    try:
        connected(workspace, partial(mark, name=DEFAULT))
    except HalabError as error:
        warn(f"the new cloud has no baseline: {error}; ./halab reset --mark --stack {workspace.stack} tries again")


async def mark(connection: Connection, name: str) -> str:
    """Returns the baseline's id. It replaces one of that name. Raises HalabError."""
    async with databases.opened(connection) as database:
        if await shelf.unfinished(database):
            raise RefusedError(f"a reset is unfinished; run ./halab reset --stack {connection.workspace.stack} first")
        try:
            baseline = await _copy_at_rest(connection, database)
            await shelf.publish(database, name, baseline)
        finally:
            await _delete_retired(connection, database)
    return baseline.id


async def forget(connection: Connection, name: str) -> None:
    """Raises RefusedError if there is none of that name."""
    async with databases.opened(connection) as database:
        names = [entry.name for entry in await shelf.entries(database)]
        if name not in names:
            raise RefusedError(f"baseline: {name!r}: {connection.workspace.stack} has {', '.join(names) or 'none'}")
        await shelf.retire(database, name)
        await _delete_retired(connection, database)


async def listing(connection: Connection) -> list[shelf.BaselineEntry]:
    async with databases.opened(connection) as database:
        return await shelf.entries(database)


async def _copy_at_rest(connection: Connection, database: Database) -> Baseline:
    for _ in range(_ATTEMPTS):
        await _await_rest(connection, database)
        baseline = await _copy(connection, database)
        compare = partial(tables.changes, topology=connection.topology, kept=baseline.tables)
        if not (changed := await database.in_transaction(compare)):
            return baseline
    raise HalabError(f"{listed(sorted(changed)[:3])} changed during each of {_ATTEMPTS} copies; stop the clients first")


async def _await_rest(connection: Connection, database: Database) -> None:
    topology = connection.topology
    if topology.running(Service.NOVA) and (unfit := await database.lines(_IN_MEMORY)):
        raise RefusedError(f"{unfit[0]}, and a baseline holds only servers that run or are off; snapshots hold any")
    wait = Wait("the work under way to end", connection.kind.patience(_WORK), _PAUSE)
    while work := await workers.under_way(database, topology):
        seen = "; ".join(sorted({line for lines in work.values() for line in lines})[:3])
        if not await wait.again_async(seen):
            raise RefusedError(f"waited {wait.timeout:.0f} s for the work under way to end; saw: {seen}")
    await reactions.await_end(connection)


async def _copy(connection: Connection, database: Database) -> Baseline:
    topology, baseline_id = connection.topology, secrets.token_hex(6)
    everywhere = places.of(topology)
    running = [place for place in everywhere if place.store.is_running]
    await shelf.reserve(database, baseline_id)
    kept_tables = await database.in_transaction(partial(tables.read, topology=topology))
    spared = {place.name: Copy({}, await _spared(database, place)) for place in everywhere}

    async def keep(chosen: Sequence[Place]) -> dict[str, Copy]:
        states = await places.call(connection, chosen, "keep", baseline_id, spared)
        return {name: Copy(state, spared[name].spared) for name, state in states.items()}

    copies = await keep(running)
    try:
        await places.call(connection, running, "freeze", baseline_id, {})
        async with workers.upkeep_held(connection, everywhere):
            copies |= await keep([place for place in everywhere if not place.store.is_running])
    finally:
        await places.call(connection, running, "thaw", baseline_id, {})
    return Baseline(baseline_id, model.shape(topology), kept_tables, copies)


async def _spared(database: Database, place: Place) -> tuple[str, ...]:
    return tuple(await database.lines(place.store.spares)) if place.store.spares else ()


async def _delete_retired(connection: Connection, database: Database) -> None:
    for baseline_id in await shelf.retired(database):
        await places.call(connection, places.of(connection.topology), "forget", baseline_id, {})
        await shelf.delete(database, baseline_id)
