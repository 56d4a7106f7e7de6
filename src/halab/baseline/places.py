"""The services' stores on their nodes, and the calls of the programs that look after them (components/stores)."""

from __future__ import annotations

import asyncio
import json
from collections import defaultdict
from collections.abc import Awaitable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from halab.baseline.model import Copy
from halab.components.model.topology import Topology
from halab.components.recipes.resetting import Store
from halab.components.services.registry import declared
from halab.stack.connection import Connection

Action = Literal["keep", "look", "put_back", "damage", "forget", "freeze", "thaw"]
#: A program's source, one of its functions, and the arguments.
Call = tuple[str, str, list[object]]
#: Seconds for a program, which may have many gigabytes to copy.
_TIMEOUT = 3600.0
_RUNNER = """
import json
answers = []
for source, action, arguments in json.loads({calls!r}):
    program = {{"__name__": "store"}}
    exec(source, program)
    answers.append(program[action](*arguments) if action in program else None)
print(json.dumps(answers))
"""


@dataclass(frozen=True, slots=True)
class Place:
    """A store on one node."""

    store: Store
    node: str

    @property
    def name(self) -> str:
        return self.store.name if self.store.is_shared else f"{self.store.name} on {self.node}"


def of(topology: Topology) -> list[Place]:
    return [
        Place(store, node.name)
        for store in declared(Store, topology.stack)
        if store.applies(topology)
        for node in topology.running(store.service)[: 1 if store.is_shared else None]
    ]


async def call(
    connection: Connection, places: Iterable[Place], action: Action, baseline_id: str, copies: Mapping[str, Copy]
) -> dict[str, Any]:
    """The answer of each place, by its name. The nodes work at the same time. Raises RemoteError."""
    by_node = defaultdict(list)
    for place in places:
        by_node[place.node].append(place)

    async def call_on(node: str, its_places: Sequence[Place]) -> dict[str, Any]:
        calls = [(place.store.source, action, _arguments(place, action, baseline_id, copies)) for place in its_places]
        answers = await run(connection, node, calls)
        return {place.name: answer for place, answer in zip(its_places, answers, strict=True)}

    answers = await all_of(call_on(node, its_places) for node, its_places in by_node.items())
    return {name: answer for of_node in answers for name, answer in of_node.items()}


async def run(connection: Connection, node: str, calls: Sequence[Call]) -> list[Any]:
    """The answer to each call. Raises RemoteError."""
    script = f"python3 -I - <<'END'{_RUNNER.format(calls=json.dumps(calls))}END\n"
    return list(json.loads(await connection.remote.run(node, script, timeout=_TIMEOUT)))


def _arguments(place: Place, action: Action, baseline_id: str, copies: Mapping[str, Copy]) -> list[object]:
    copy, options = copies.get(place.name, Copy({})), dict(place.store.options)
    if copy.spared:
        options["spared"] = copy.spared
    return [baseline_id, options, *([copy.state] if action in ("look", "put_back", "damage") else [])]


async def all_of[T](jobs: Iterable[Awaitable[T]]) -> list[T]:
    """Their results. The first error is raised only when all have ended, so that nothing goes on unattended."""
    results = []
    for result in await asyncio.gather(*jobs, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result
        results.append(result)
    return results
