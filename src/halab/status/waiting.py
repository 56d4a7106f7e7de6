"""Wait for a cloud whose nodes or services have just been started, and summarise its health."""

from __future__ import annotations

import os
from functools import partial

from halab.components.model.topology import Topology
from halab.stack.connection import Connection, connected
from halab.stack.workspace import Workspace
from halab.status import Reason, Report
from halab.status import command as status
from halab.status.advice import next_command
from halab.status.polling import pacing
from halab.status.polling.poll import gentle_spacing

#: A fault's recovery may end the last four; nothing does after a start.
_LASTING = frozenset(
    {*status.LASTING, Reason.HOST_UNREACHABLE, Reason.NODE_OFF, Reason.NODE_PAUSED, Reason.PROCESS_FROZEN}
)
#: Seconds without a change that end the wait: with a lasting cause, and without. The longer one exceeds the interval of
#: Galera's monitor, which starts the members.
_SHORT, _LONG = 15.0, 120.0
_EMULATED_SLOWDOWN = 20
#: Seconds in all; more where the nodes answer slowly.
_TIMEOUT = 600.0
#: Troubles that a summary names.
_SHOWN = 6


async def look(connection: Connection, *, wait: bool = False, gently: bool = False) -> Report:
    """The cloud's health. With `wait`: once it is healthy or has stopped changing.

    Unless `gently`, it includes the errors and the drift of failed members.
    """
    poll = partial(status.poll, connection, gentle_spacing(len(os.sched_getaffinity(0))) if gently else 0.0)
    slowdown = connection.kind.paced(1, emulated=_EMULATED_SLOWDOWN)
    report = await (settled(poll, slowdown) if wait else pacing.confirmed(poll))
    if gently or report.healthy:
        return report
    from halab.status.diagnosis import diagnosed

    return await diagnosed(connection, report, 2 * status.usual_timeout(connection.workspace))


async def serving(connection: Connection) -> Report:
    """The first report of a cloud that serves, or the last one before the timeout."""
    polls = pacing.rounds(partial(status.poll, connection), _TIMEOUT)
    while not ((poll := await anext(polls)).report.serves or poll.expired):
        pass
    return poll.report


def health(workspace: Workspace, *, wait: bool = False) -> Report:
    """The same on a new connection."""
    return connected(workspace, partial(look, wait=wait))


async def settled(ask: pacing.Ask, slowdown: int) -> Report:
    """The first healthy report, or the last one if waiting does not help. Returning to an old state is no change."""
    changed, seen, polls = 0.0, set[frozenset[object]](), pacing.rounds(ask, _TIMEOUT)
    while True:
        poll = await anext(polls)
        report = poll.report
        state = frozenset((cause.reason, cause.node, cause.subject) for cause in report.causes)
        if state not in seen:
            seen.add(state)
            changed = poll.waited
        if report.healthy or poll.expired or poll.waited - changed > slowdown * _quiet_period(report, poll.timeout):
            return report


def _quiet_period(report: Report, timeout: float) -> float:
    """A `timeout` that has grown shows slow nodes, on which one service may take all that time to start."""
    reasons = {cause.reason for cause in report.causes}
    booting = Reason.NODE_UNREACHABLE in reasons
    if reasons & _LASTING and not booting:
        return _SHORT
    return timeout if timeout > _TIMEOUT else _LONG


def summary(topology: Topology, report: Report, advice: str = "") -> str:
    """Lines for people: the health, its causes, and the next command, which `advice` overrides."""
    name = topology.stack.name
    if report.healthy:
        return f"{name} is healthy"
    head = "is degraded, but serves" if report.serves else f"does not serve (health: {report.health})"
    hidden = len(report.troubles) - _SHOWN
    troubles = [*report.troubles[:_SHOWN], *([f"and {hidden} more; see ./halab status"] if hidden > 0 else [])]
    lines = [f"  {line}" for line in (*troubles, *report.explanations)]
    return "\n".join([f"{name} {head}:", *lines, f"next: {advice or next_command(topology, report)}"])
