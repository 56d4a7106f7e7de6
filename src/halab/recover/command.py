"""Bring database and queue back after all their members stopped, and say what was decided and why."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import asdict

from rich.console import Console
from rich.text import Text

from halab import recover
from halab.admission import admission
from halab.components.variant import Service
from halab.errors import DONE, FAILED, HalabError, RefusedError
from halab.recover import Decision, What, carry_out
from halab.recover.display import awaited, decision_lines, seen_table
from halab.screen import text
from halab.stack import cloud
from halab.stack.workspace import Workspace
from halab.status import Reason, Report, failures, waiting

_ASKED = (Service.GALERA, Service.RABBITMQ)


def run(workspace: Workspace, *, trust: str, dry_run: bool, as_json: bool) -> int:
    members = {node.name for service in _ASKED for node in workspace.topology.voters(service)}
    if trust and trust not in members:
        raise RefusedError(
            f"--trust: {trust!r}: no member of database or queue; there are {', '.join(sorted(members))}"
        )
    if trust and all(workspace.topology.managed(service) for service in _ASKED):
        raise RefusedError(
            f"--trust: {trust!r}: Pacemaker's agents choose the first member in stack {workspace.stack}; "
            "without --trust, recover names the members that they wait for"
        )
    cloud.reach(workspace)
    if not dry_run:
        workspace.mark_touched()
    with nullcontext() if dry_run else admission.alone(workspace):
        return asyncio.run(_run(workspace, trust, dry_run, as_json))


async def _run(workspace: Workspace, trust: str, dry_run: bool, as_json: bool) -> int:
    topology, console = workspace.topology, text.console(error=as_json)
    async with cloud.remote(workspace) as remote:
        seen = await carry_out.look(topology, remote.run)
        console.print(seen_table(seen))
        mine = [service for service in _ASKED if not topology.managed(service)]
        databases = seen.databases
        if Service.GALERA in mine and not dry_run:
            databases = await carry_out.positions(remote.run, databases)
        decisions = {
            service: recover.galera(databases, trust)
            if service is Service.GALERA
            else recover.rabbitmq(seen.queues, trust)
            for service in mine
        }
        for service in _ASKED:
            if service in mine:
                console.print(decision_lines(service, decisions[service]))
            elif trust:
                console.print(f"{service}: --trust does not apply; Pacemaker's agent chooses the first member")
        problem = "" if dry_run else await _carry_out(workspace, remote.run, decisions, console)
    refused = [service for service, decision in decisions.items() if decision.what is What.REFUSE]
    if problem:
        console.print(Text(problem, style="bold red"))
    acted = any(decision.what is not What.NOTHING for decision in decisions.values())
    report = await _outcome(workspace, console, may_wait=not (dry_run or refused or problem), acted=acted)
    advice = _advice(report, databases, refused=bool(refused), dry_run=dry_run)
    for line in awaited(topology, report):
        console.print(Text(line, style="bold red"))
    console.print(Text(waiting.summary(topology, report, advice)))
    # A dry run of a recovery that would be carried out has succeeded.
    serves = report.serves or (dry_run and acted and not awaited(topology, report))
    if as_json:
        document = {
            "stack": workspace.stack,
            "seen": {"galera": [asdict(one) for one in databases], "rabbitmq": [_plain(one) for one in seen.queues]},
            "decisions": {str(service): asdict(decision) for service, decision in decisions.items()},
            "carried_out": not dry_run,
            "problem": problem,
            "health": report.health,
        }
        print(json.dumps(document, indent=1))
    return DONE if serves and not refused and not problem else FAILED


async def _outcome(workspace: Workspace, console: Console, *, may_wait: bool, acted: bool) -> Report:
    """The cloud's health. With `may_wait`, Pacemaker first gets another try and time for it."""
    report = await waiting.look(workspace)
    cleared = await failures.retry(workspace) if may_wait and report.history else 0
    if cleared:
        console.print(f"asked Pacemaker to clear {text.counted(cleared, 'failure record')}")
    if may_wait and not report.healthy and (acted or cleared or not report.serves):
        console.print("waiting for the services")
        report = await waiting.look(workspace, wait=True)
    return report


def _advice(report: Report, databases: Sequence[recover.Database], *, refused: bool, dry_run: bool) -> str:
    """The next command where that of `status` would not help, or would be this one again; otherwise ""."""
    again = f"./halab recover --stack {report.stack}"
    if refused:
        if dry_run and any(one.member and one.position is None and not one.problem for one in databases):
            return f"{again} (stops the members that wait, to read their positions from their data)"
        if report.reason is Reason.NODE_OFF:
            return f"./halab up --stack {report.stack} (starts the nodes that are off; else recover --trust NODE)"
        return f"{again} --trust NODE (if you know whose data is right)"
    if report.reason is Reason.NO_PRIMARY and not dry_run:
        return f"./halab logs {databases[0].node} --stack {report.stack} (shows why the database does not start)"
    return ""


def _plain(one: recover.Queue) -> dict[str, object]:
    return {**asdict(one), "members": sorted(one.members), "running": sorted(one.running)}


async def _carry_out(
    workspace: Workspace, run: carry_out.Run, decisions: Mapping[Service, Decision], console: Console
) -> str:
    """Both clusters at once; what went wrong, a line each."""

    def say(line: str) -> None:
        console.print(Text(f"  {line}"))

    jobs = []
    for service, decision in decisions.items():
        if decision.what is not What.REFUSE:
            jobs.append(
                carry_out.galera(workspace.topology, run, decision, say)
                if service is Service.GALERA
                else carry_out.rabbitmq(run, decision, say)
            )
    ends = await asyncio.gather(*jobs, return_exceptions=True)
    errors = [end for end in ends if isinstance(end, BaseException)]
    for error in errors:
        if not isinstance(error, (HalabError, OSError)):
            raise error
    return "\n".join(str(error) for error in errors)
