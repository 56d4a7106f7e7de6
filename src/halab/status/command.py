"""`halab status`, and the polls of a cloud's health that other commands make."""

from __future__ import annotations

import asyncio
import json
import shlex
import time
from collections import defaultdict
from collections.abc import Iterable, Mapping
from pathlib import Path

from components.services.openstack import START_LIMIT
from halab.errors import DONE, FAILED, HalabError
from halab.screen import text
from halab.stack import account, cloud, nodes
from halab.stack.remote import Remote, RemoteError
from halab.stack.workspace import Workspace
from halab.status import assess, clusters, crm
from halab.status.advice import next_command
from halab.status.answers import NodeAnswer
from halab.status.apis import Apis
from halab.status.display import screen
from halab.status.document import document
from halab.status.model import Reason, Report
from halab.status.poll import Poll, request_timeout, stretched
from halab.status.session import Session

#: Starting a node's services takes no longer than this many polls of the node.
_POLLS = 150
#: Causes that only a person removes, and the seconds for which one must last before waiting is given up.
LASTING = (
    *(Reason.MAINTENANCE, Reason.STANDBY, Reason.FENCING_OFF, Reason.UNMANAGED, Reason.DISABLED, Reason.BANNED),
    *(Reason.RESOURCE_MISSING, Reason.LOGIN_REFUSED, Reason.INSTANCE_STRANDED),
)
_GRACE = 30.0
#: What the last poll of this process has left, by the folder of the stack.
_SESSIONS: defaultdict[Path, Session] = defaultdict(Session)
_ANSWERS: dict[Path, Mapping[str, NodeAnswer]] = {}


def run(workspace: Workspace, *, as_json: bool) -> int:
    report, kind = look(workspace), nodes.foreseen(workspace)
    advice = next_command(workspace.topology, report)
    if as_json:
        print(json.dumps({**document(report), "domain_type": kind.domain_type, "next": advice}, indent=1))
    else:
        text.console().print(f"{kind}\n")
        text.console().print(screen(report))
        if advice:
            text.console().print(f"next: {advice}", markup=False, soft_wrap=True)
    return DONE if report.healthy else FAILED


def look(workspace: Workspace) -> Report:
    """Enters the stack's network. Raises RefusedError for a stack that is not up."""
    return asyncio.run(_look(workspace, cloud.domains(workspace, cloud.enter(workspace))))


async def _look(workspace: Workspace, vms: Mapping[str, str]) -> Report:
    async with cloud.remote(workspace) as remote:
        _, report = await ask(workspace, remote, vms)
        return report


async def ask(workspace: Workspace, remote: Remote, vms: Mapping[str, str]) -> tuple[Mapping[str, NodeAnswer], Report]:
    """One poll: what each node answered, and what it means. `vms`: libvirt's state of each node."""
    topology, folder = workspace.topology, workspace.paths.root
    timeout = stretched(_timeout(workspace), _ANSWERS.get(folder, {}).values())
    running = tuple(node for node in topology.nodes if vms.get(node.name) == "running")
    apis = Apis(topology, running, _SESSIONS[folder], lambda: account.login(workspace), timeout)
    answers, shared = await Poll(topology, remote, cloud.keys(workspace), vms, timeout).collect(apis)
    _ANSWERS[folder], record = answers, workspace.record()
    proofs = record.fenced if record else {}
    return answers, assess.report(topology, answers, proofs, shared, containers=nodes.contained(workspace))


def _timeout(workspace: Workspace) -> float:
    return request_timeout(workspace.topology, emulated=nodes.expected(workspace) == nodes.EMULATED)


async def until_healthy(workspace: Workspace, timeout: float = 600.0) -> None:
    """Until `status` would say so, `timeout` seconds at most, or longer on a slow host (see `patience`).

    Raises HalabError with what was seen last; early if waiting cannot help.
    """
    first = changing = time.monotonic()
    running = {node.name: "running" for node in workspace.topology.nodes}
    _SESSIONS[workspace.paths.root].forget_refusal()
    async with cloud.remote(workspace) as remote:
        while True:
            began = time.monotonic()
            answers, report = await ask(workspace, remote, running)
            if report.healthy:
                return
            took = time.monotonic() - began
            if any(cause.reason is Reason.TIMEOUT for cause in report.causes):
                took = max(answer.seconds for answer in answers.values())
            timeout = patience(timeout, took, answers.values())
            if report.reason not in LASTING:
                changing = time.monotonic()
            if began - first > timeout or began - changing > _GRACE:
                raise HalabError(
                    f"waited {began - first:.0f} s for a healthy cloud, saw: {'; '.join(report.troubles[:4])}; "
                    f"next: {next_command(workspace.topology, report)}"
                )
            await asyncio.sleep(pause(took, answers.values()))


async def clear_history(workspace: Workspace) -> None:
    """Clears Pacemaker's failure records of halab's resources that run again. Skips members that do not answer."""
    timeout = 12 * _timeout(workspace)
    async with cloud.remote(workspace) as remote:
        for cluster in workspace.topology.clusters:
            for member in cluster.members:
                try:
                    state = crm.parse((await remote.execute(member.name, crm.COMMAND, limit=timeout)).stdout)
                    if not state.quorum:
                        continue
                    if records := clusters.outdated(workspace.topology, cluster, state):
                        await remote.execute(member.name, _cleanup(records, timeout), limit=2 * timeout)
                except (RemoteError, ValueError):
                    continue
                break


def _cleanup(records: Iterable[tuple[str, str]], timeout: float) -> str:
    """Pacemaker probes the resources again, and shows them as stopped until it has."""
    commands = [["crm_resource", "--cleanup", "--resource", resource, "--node", node] for resource, node in records]
    commands.append(["crm_resource", "--wait", f"--timeout={timeout:.0f}s"])
    return "".join(f"{shlex.join(command)}\n" for command in commands)


def patience(limit: float, took: float, answers: Iterable[NodeAnswer]) -> float:
    """Seconds to wait in all. A poll that `took` long shows slow nodes, whose services need as much longer to start."""
    if any(answer.problem for answer in answers):
        return limit
    return max(limit, min(START_LIMIT, _POLLS * took))


def pause(took: float, answers: Iterable[NodeAnswer]) -> float:
    """Seconds until the next poll. Polling takes processor time from the services that are starting, so it rests twice
    as long as it `took`, unless that time went into waiting for a node that did not answer.
    """
    longest = 2.0 if any(answer.problem for answer in answers) else 30.0
    return min(longest, max(0.5, 2 * took))
