"""The processes that a reset has to end, because they have work under way or remember what it changes."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Collection, Iterable, Mapping
from contextlib import asynccontextmanager
from pathlib import Path

from halab.baseline.database import Database
from halab.baseline.places import Place, all_of
from halab.components.model.topology import Topology
from halab.components.recipes.resetting import Worker
from halab.components.services import memcached, messaging, rabbitmq
from halab.components.services.registry import declared
from halab.components.variant import Service
from halab.errors import HalabError
from halab.host.waiting import Wait
from halab.stack.connection import Connection
from halab.status.polling import brokers, calls
from halab.verify.context import script

_SCRIPT = Path(__file__).with_suffix(".sh")
#: Seconds for a worker to end, to start, and then to answer; and between two calls to one that does not.
_END, _START, _ANSWER, _PAUSE = 60.0, 300.0, 120.0, 0.1


def of(topology: Topology) -> list[Worker]:
    return [worker for worker in declared(Worker, topology.stack) if topology.running(worker.service)]


async def under_way(database: Database, topology: Topology) -> dict[Worker, list[str]]:
    """The workers that have work, each with a line for each piece."""
    queries = {worker.work for worker in of(topology) if worker.work}
    work = {query: await database.lines(query) for query in queries}
    return {worker: work[worker.work] for worker in of(topology) if work.get(worker.work)}


async def end(connection: Connection, workers: Iterable[Worker]) -> None:
    await _run(connection, workers, "end_workers", _END)


async def start(connection: Connection, workers: Iterable[Worker]) -> None:
    """Returns when they take work. Raises HalabError."""
    started = await _run(connection, workers, "start_workers", _START)
    # They tell systemd that they are ready before they are. nova-compute fails the servers that reach it so early.
    await _call(connection, started, calls.PING)


async def refresh(connection: Connection, workers: Iterable[Worker]) -> None:
    """Returns when they have read anew what they remember. Raises HalabError."""
    running = connection.topology.running
    await all_of(
        _call(connection, {node.name: [worker.unit] for node in running(worker.service)}, worker.refresh)
        for worker in workers
    )


@asynccontextmanager
async def upkeep_held(connection: Connection, places: Iterable[Place]) -> AsyncIterator[None]:
    """Within the block, nothing tidies the stores up."""
    tidied = [place for place in places if place.store.upkeep]

    async def run(action: str) -> None:
        body, timeout = f"{_SCRIPT.read_text()}\n{action}\n", connection.kind.patience(_END)
        await all_of(
            connection.remote.run(place.node, script(body, UNIT=place.store.upkeep), timeout=timeout)
            for place in tidied
        )

    try:
        await run("hold")
        yield
    finally:
        await run("release")


async def drop_messages(connection: Connection, workers: Iterable[Worker]) -> None:
    if hosts := " ".join(sorted({worker.queues for worker in workers if worker.queues})):
        broker = connection.topology.running(Service.RABBITMQ)[0].name
        text = script(f"{_SCRIPT.read_text()}\ndrop_messages\n", HOSTS=hosts)
        await connection.remote.run(broker, text, timeout=connection.kind.patience(_END))


async def flush_caches(connection: Connection) -> None:
    """Raises HalabError."""
    await all_of([_flush_memcached(connection), _forget_files(connection)])


async def _forget_files(connection: Connection) -> None:
    """The exports have changed behind their clients, which would miss a file that is back for up to a minute."""
    topology, kind = connection.topology, connection.kind
    if kind.has_own_kernel and topology.running(Service.NFS):
        text = f"{_SCRIPT.read_text()}\nforget_files\n"
        await all_of(connection.remote.run(node.name, text, timeout=kind.patience(_END)) for node in topology.nodes)


async def _flush_memcached(connection: Connection) -> None:
    async def flush(address: str) -> None:
        reader, writer = await asyncio.open_connection(address, memcached.PORT)
        try:
            writer.write(b"flush_all\r\n")
            if (answer := await reader.readline()) != b"OK\r\n":
                raise OSError(f"it answers {answer!r}")
        finally:
            writer.close()

    for node in connection.topology.running(Service.MEMCACHED):
        try:
            await asyncio.wait_for(flush(str(node.ip)), connection.kind.patience(_END))
        except OSError as error:
            raise HalabError(f"memcached on {node.name} was not flushed: {str(error) or 'no answer'}") from None


async def _run(connection: Connection, workers: Iterable[Worker], action: str, seconds: float) -> dict[str, list[str]]:
    """The words that each node has printed."""
    topology = connection.topology
    units = defaultdict[str, dict[str, str]](lambda: {"STOPPED": "", "WATCHED": ""})
    for worker in workers:
        is_watched = topology.managed(worker.service) or worker.service.facts.singleton
        for node in topology.running(worker.service):
            units[node.name]["WATCHED" if is_watched else "STOPPED"] += f"{worker.unit} "
    body, timeout = f"{_SCRIPT.read_text()}\n{action}\n", connection.kind.patience(seconds)
    outputs = await all_of(connection.remote.run(node, script(body, **units[node]), timeout=timeout) for node in units)
    return {node: output.split() for node, output in zip(units, outputs, strict=True)}


async def _call(connection: Connection, units: Mapping[str, Collection[str]], request: Mapping[str, object]) -> None:
    """Call the units of each node that take calls, until they have answered."""
    topology = connection.topology
    callees = {
        account: list(calls.callees(topology, account, lambda node, unit: unit in units.get(node, ())))
        for account in calls.ACCOUNTS
    }
    await all_of(_call_as(connection, account, silent, request) for account, silent in callees.items() if silent)


async def _call_as(
    connection: Connection, account: messaging.Account, silent: list[calls.Callee], request: Mapping[str, object]
) -> None:
    topology = connection.topology
    timeout = connection.kind.patience(_ANSWER)
    password = connection.keys.secrets.value(account.secret)
    client = brokers.Client(rabbitmq.PORT, account.name, password, timeout / 4, account.host)
    broker = str(topology.running(Service.RABBITMQ)[0].ip)
    wait = Wait("the workers to answer", timeout, _PAUSE)
    while True:
        replies = await asyncio.to_thread(calls.call, client, broker, silent, request)
        silent = [callee for callee in silent if replies[callee.unit, callee.host].reason]
        if not silent:
            return
        first = silent[0]
        node = first.host or topology.running(account.service)[0].name
        seen = f"{first.unit} on {node} {replies[first.unit, first.host].text}"
        if not await wait.again_async(seen):
            raise HalabError(f"waited {timeout:.0f} s for the workers to answer; saw: {seen}; see ./halab logs {node}")
