"""Whether a running cloud can be put back to a baseline. Each function raises UnfitError with the reason if not."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial

from halab.baseline import model, places, tables
from halab.baseline.database import Database
from halab.baseline.model import Baseline, UnfitError
from halab.host.waiting import Wait
from halab.stack.connection import Connection
from halab.status import Reason, waiting
from halab.status.drift import command as drift

#: Troubles that an admin can cause through the APIs alone. They are data, which a reset puts back.
_OF_DATA = frozenset(
    {
        *(Reason.LOGIN_REFUSED, Reason.ROLE_MISSING, Reason.ENDPOINT_WRONG, Reason.ENDPOINT_ADDED, Reason.FORBIDDEN),
        *(Reason.FORCED_DOWN, Reason.WORKER_DISABLED, Reason.NOT_BUILDING, Reason.OUT_OF_STEP, Reason.NO_SUCCESSOR),
        *(Reason.QUEUE, Reason.NOT_CHECKED),
    }
)
#: Troubles that end by themselves. On a busy host a report comes late, and that is no reason for a restore.
_PASSING = frozenset({Reason.STARTING, Reason.NOT_REPORTING})
#: Seconds for a service that is starting, and between two looks at it.
_START, _PAUSE = 120.0, 1.0
_SHOWN = 3


def require_same_stack(connection: Connection, baseline: Baseline) -> None:
    if changes := model.differences(baseline.shape, model.shape(connection.topology)):
        raise UnfitError(f"its stack has changed since the baseline was marked: {_line(changes)}")


async def require_running_nodes(connection: Connection) -> None:
    """The other checks would wait for a node that is off."""
    states = await asyncio.to_thread(connection.power.states)
    if stopped := [f"{node}: {state}" for node, state in states.items() if state != "running"]:
        raise UnfitError(f"it is not healthy: {_line(stopped)}")


async def require_same_schema(connection: Connection, database: Database, baseline: Baseline) -> None:
    found = await database.in_transaction(partial(tables.layouts, topology=connection.topology))
    if changes := model.differences({name: table.layout for name, table in baseline.tables.items()}, found):
        raise UnfitError(f"its database's schema has changed: the table {_line(changes)}")


async def require_whole_copies(connection: Connection, baseline: Baseline) -> None:
    everywhere = places.of(connection.topology)
    if unknown := [place.name for place in everywhere if place.name not in baseline.copies]:
        raise UnfitError(f"the baseline has no copy of the {unknown[0]}")
    copied = [place for place in everywhere if baseline.copies[place.name].state]
    damages = await places.call(connection, copied, "damage", baseline.id, baseline.copies)
    if found := [f"{name}: {damage}" for name, damage in damages.items() if damage]:
        raise UnfitError(f"the baseline is damaged: {_line(found)}")


async def require_health(connection: Connection) -> bool:
    """Returns whether the cloud is healthy. Otherwise it has only troubles that a reset may end."""
    wait = Wait("the starting services", connection.kind.patience(_START), _PAUSE)
    report = await waiting.look(connection)
    while any(cause.reason in _PASSING for cause in report.causes) and await wait.again_async(report.troubles):
        report = await waiting.look(connection)
    if lasting := [cause.text for cause in report.causes if cause.reason not in _OF_DATA]:
        raise UnfitError(f"it is not healthy: {_line(lasting)}")
    return report.healthy


async def require_no_drift(connection: Connection) -> None:
    found = await drift.look(connection)
    if found.differences:
        raise UnfitError(f"it has drifted: {_line([str(difference) for difference in found.differences])}")
    if found.unknown:
        raise UnfitError(f"its drift is unknown: {_line([str(unknown) for unknown in found.unknown])}")


def _line(findings: Sequence[str]) -> str:
    hidden = len(findings) - _SHOWN
    return "; ".join(findings[:_SHOWN]) + (f"; and {hidden} more" if hidden > 0 else "")
