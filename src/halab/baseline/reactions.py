"""Waits until the services have ended what they do by themselves after a change of the tenants' data."""

from __future__ import annotations

from halab.baseline import places
from halab.components.recipes.resetting import Reaction
from halab.components.services.registry import declared
from halab.errors import HalabError
from halab.host.waiting import Wait
from halab.stack.connection import Connection

#: Seconds for all reactions, and between two looks.
_LIMIT, _PAUSE = 120.0, 0.2
#: One look may fall between the end of a reaction and the start of the one that it causes.
_QUIET_LOOKS = 2


async def await_end(connection: Connection) -> None:
    """Raises HalabError."""
    if not any(connection.topology.running(reaction.service) for reaction in declared(Reaction)):
        return
    wait = Wait("the services to come to rest", connection.kind.patience(_LIMIT), _PAUSE)
    quiet_looks = 0
    while True:
        pending = await _pending(connection)
        quiet_looks = 0 if pending else quiet_looks + 1
        if quiet_looks == _QUIET_LOOKS:
            return
        seen = "; ".join(f"{node}: {what}" for node, what in pending.items())
        if not await wait.again_async(seen) and pending:
            logs = f"./halab logs {next(iter(pending))}"
            raise HalabError(f"waited {wait.timeout:.0f} s for the services to come to rest; saw: {seen}; see {logs}")


async def _pending(connection: Connection) -> dict[str, str]:
    """For each node that is still at work, what it does."""
    calls: dict[str, list[places.Call]] = {}
    for reaction in declared(Reaction):
        nodes = connection.topology.running(reaction.service)
        peers = [str(node.ip) for node in nodes]
        for node in nodes:
            calls.setdefault(node.name, []).append((reaction.source, "pending", [peers]))
    answers = await places.all_of(places.run(connection, node, its_calls) for node, its_calls in calls.items())
    return {node: ", ".join(filter(None, lines)) for node, lines in zip(calls, answers, strict=True) if any(lines)}
