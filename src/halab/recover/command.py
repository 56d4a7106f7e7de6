"""Restart the database and the message queue after all their members have stopped."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial

from halab import recover
from halab.admission import admission
from halab.components.variant import LabHost, Service
from halab.errors import HalabError, RefusedError
from halab.recover import Decision, What, carry_out, host
from halab.recover.display import awaited, decision_lines, seen_table
from halab.screen import text
from halab.screen.progress import Reporter
from halab.stack.connection import Connection
from halab.stack.workspace import Workspace
from halab.status import Reason, Report, failures, waiting

_ASKED = (Service.GALERA, Service.RABBITMQ)


@dataclass(frozen=True, slots=True)
class Recovery:
    """`databases` and `queues`: what each member reported. `decisions`: by service, unless Pacemaker decides.

    `problem`: why a member did not start. `ok`: the cloud serves; after a dry run also that it could be recovered.
    """

    ok: bool
    databases: tuple[recover.Database, ...]
    queues: tuple[recover.Queue, ...]
    decisions: Mapping[str, Decision]
    problem: str
    health: Report


def check(workspace: Workspace, trust: str) -> None:
    """Raises RefusedError for a member that cannot be trusted in this stack."""
    members = {node.name for service in _ASKED for node in workspace.topology.voters(service)}
    if trust and trust not in members:
        raise RefusedError(
            f"--trust: {trust!r}: not a member of the database or the queue; there are {', '.join(sorted(members))}"
        )
    if trust and all(workspace.topology.managed(service) for service in _ASKED):
        raise RefusedError(
            f"--trust: {trust!r}: Pacemaker's agents choose the first member in stack {workspace.stack}; "
            "without --trust, recover names the members that they wait for"
        )


def check_host(workspace: Workspace, name: str, trust: str) -> LabHost:
    """Raises RefusedError for a host that cannot be confirmed."""
    if trust:
        raise RefusedError(f"--trust: {trust!r}: not with --confirm-off; confirm the host first")
    return host.find(workspace.topology, name)


def confirm_off(connection: Connection, reporter: Reporter, lost: LabHost, *, dry_run: bool) -> Recovery:
    """Tell the clusters that a lab host is off, and wait until the cloud serves without it."""
    with nullcontext() if dry_run else admission.locked(connection.workspace):
        connection.wait(host.require_silence(connection, lost))
        if dry_run:
            reporter.say(f"no node of host {lost.name} is seen to run; that does not prove that it is off")
        else:
            connection.workspace.mark_touched()
            names = ", ".join(connection.wait(host.confirm(connection, lost))) or "no node of a cluster"
            reporter.say(f"confirmed as off with host {lost.name}: {names}")
        report = connection.wait(waiting.look(connection) if dry_run else waiting.serving(connection))
    advice = f"./halab up --stack {report.stack} (when the host runs again)" if report.serves else ""
    reporter.say(waiting.summary(connection.topology, report, advice))
    return Recovery(report.serves or dry_run, (), (), {}, "", report)


def run(connection: Connection, reporter: Reporter, *, trust: str, dry_run: bool) -> Recovery:
    if not dry_run:
        connection.workspace.mark_touched()
    with nullcontext() if dry_run else admission.locked(connection.workspace):
        return connection.wait(_run(connection, reporter, trust, dry_run))


async def _run(connection: Connection, reporter: Reporter, trust: str, dry_run: bool) -> Recovery:
    topology, remote = connection.topology, connection.remote
    seen = await carry_out.look(topology, remote.run)
    reporter.console.print(seen_table(seen))
    databases, decisions = seen.databases, dict[str, Decision]()
    if not topology.managed(Service.GALERA):
        databases = databases if dry_run else await carry_out.positions(remote.run, databases)
        decisions[Service.GALERA] = recover.galera(databases, trust)
    if not topology.managed(Service.RABBITMQ):
        decisions[Service.RABBITMQ] = recover.rabbitmq(seen.queues, trust)
    for service in _ASKED:
        if service in decisions:
            reporter.console.print(decision_lines(service, decisions[service]))
        elif trust:
            reporter.say(f"{service}: --trust does not apply; Pacemaker's agent chooses the first member")
    if problem := "" if dry_run else await _carry_out(connection, decisions, reporter):
        reporter.say(problem, "error")
    refused = any(decision.what is What.REFUSE for decision in decisions.values())
    acted = any(decision.what is not What.NOTHING for decision in decisions.values())
    report = await _outcome(connection, reporter, may_wait=not (dry_run or refused or problem), acted=acted)
    for line in awaited(topology, report):
        reporter.say(line, "error")
    reporter.say(waiting.summary(topology, report, _advice(report, databases, refused=refused, dry_run=dry_run)))
    serves = report.serves or (dry_run and acted and not awaited(topology, report))
    return Recovery(serves and not refused and not problem, databases, seen.queues, decisions, problem, report)


async def _outcome(connection: Connection, reporter: Reporter, *, may_wait: bool, acted: bool) -> Report:
    """The cloud's health. With `may_wait`, Pacemaker first gets another try and time for it."""
    report = await waiting.look(connection)
    cleared = await failures.retry(connection.workspace) if may_wait and report.history else 0
    if cleared:
        reporter.say(f"asked Pacemaker to clear {text.counted(cleared, 'failure record')}")
    if may_wait and not report.healthy and (acted or cleared or not report.serves):
        reporter.say("waiting for the services")
        report = await waiting.look(connection, wait=True)
    return report


def _advice(report: Report, databases: Sequence[recover.Database], *, refused: bool, dry_run: bool) -> str:
    """The next command where that of `status` would not help, or would be this one again; otherwise ""."""
    again = f"./halab recover --stack {report.stack}"
    if refused:
        if dry_run and any(member.member and member.position is None and not member.problem for member in databases):
            return f"{again} (reading a waiting member's seqno stops its MariaDB)"
        if report.reason is Reason.NODE_OFF:
            return f"./halab up --stack {report.stack} (starts the nodes that are off; else recover --trust NODE)"
        return f"{again} --trust NODE (if you know whose data is right)"
    if report.reason is Reason.NO_PRIMARY and not dry_run:
        return f"./halab logs {databases[0].node} --stack {report.stack} (shows why the database does not start)"
    return ""


async def _carry_out(connection: Connection, decisions: Mapping[str, Decision], reporter: Reporter) -> str:
    """Both clusters at once. Returns a line for each failure."""
    actions = {Service.GALERA: partial(carry_out.galera, connection.topology), Service.RABBITMQ: carry_out.rabbitmq}
    jobs = [
        action(connection.remote.run, decisions[service], lambda line: reporter.say(f"  {line}"))  # type: ignore[operator]
        for service, action in actions.items()
        if service in decisions and decisions[service].what is not What.REFUSE
    ]
    ends = await asyncio.gather(*jobs, return_exceptions=True)
    errors = [end for end in ends if isinstance(end, BaseException)]
    for error in errors:
        if not isinstance(error, (HalabError, OSError)):
            raise error
    return "\n".join(str(error) for error in errors)
