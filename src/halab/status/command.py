"""Polls of a cloud's health."""

from __future__ import annotations

import asyncio
import ssl
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace
from functools import cache, partial

from halab.admission import starved
from halab.errors import HalabError
from halab.stack import hypervisors
from halab.stack.connection import Connection, account, stamps
from halab.stack.connection.remote import Remote
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.status import assess
from halab.status.advice import next_command
from halab.status.answers import NodeAnswer
from halab.status.model import Reason, Report
from halab.status.polling import catalog, pacing
from halab.status.polling.apis import Apis
from halab.status.polling.poll import Poll, request_timeout, stretched
from halab.status.polling.session import Session

#: Causes that only a person removes, and the seconds for which one must last before waiting is given up.
LASTING = (
    *(Reason.MAINTENANCE, Reason.STANDBY, Reason.FENCING_OFF, Reason.UNMANAGED, Reason.DISABLED, Reason.BANNED),
    *(Reason.RESOURCE_MISSING, Reason.LOGIN_REFUSED, Reason.INSTANCE_STRANDED),
    *(Reason.ENDPOINT_WRONG, Reason.ENDPOINT_ADDED, Reason.ROLE_MISSING, Reason.FORBIDDEN),
    *(Reason.READ_ONLY, Reason.WORKER_DISABLED, Reason.FORMER_NODE),
)
_GRACE = 30.0
_ONLY_ADMIN = "the APIs were checked as admin only; ./halab up adds the project in which halab is an ordinary member"
#: This process's token and last answers for each cloud, by `_identity`.
_SESSIONS: defaultdict[object, Session] = defaultdict(Session)
_ANSWERS: dict[object, Mapping[str, NodeAnswer]] = {}


def _identity(workspace: Workspace) -> object:
    """It changes when the cloud is restored or rebuilt, which invalidates tokens and refused logins."""
    return workspace.paths.root, stamps(workspace).keys


async def poll(connection: Connection, spacing: float = 0.0) -> tuple[Mapping[str, NodeAnswer], Report]:
    """One poll, which begins by asking libvirt which nodes run."""
    return await ask(connection.workspace, connection.remote, await asyncio.to_thread(connection.power.states), spacing)


async def ask(
    workspace: Workspace, remote: Remote, vms: Mapping[str, str], spacing: float = 0.0
) -> tuple[Mapping[str, NodeAnswer], Report]:
    """One poll: what each node answered, and what it means. `vms`: libvirt's state of each node.

    With a `spacing` the poll is gentle, and does not go an ordinary user's way.
    """
    topology, cloud = workspace.topology, _identity(workspace)
    timeout = stretched(usual_timeout(workspace), _ANSWERS.get(cloud, {}).values())
    running = tuple(node for node in topology.nodes if vms.get(node.name) == "running")
    keys, login = Keys.of(workspace), cache(lambda: account.login(workspace))
    tls = ssl.create_default_context(cafile=str(keys.ca))
    client = None if spacing else catalog.Client(topology, tls, timeout)
    apis = Apis(topology, running, _SESSIONS[cloud], login, timeout, client, spacing)
    answers, shared = await Poll(topology, remote, keys, tls, vms, timeout, spacing).collect(apis)
    _ANSWERS[cloud], record = answers, workspace.record()
    proofs = record.fenced if record else {}
    report = assess.report(topology, answers, proofs, shared, kind=hypervisors.expected_kind(workspace))
    warnings = [f"{danger.seen}; {danger.fix}"] if (danger := starved.check(topology)) else []
    if client and not login().member:
        warnings.append(_ONLY_ADMIN)
    return answers, replace(report, warnings=tuple(warnings))


def usual_timeout(workspace: Workspace) -> float:
    """Seconds for a request to this stack's nodes, before slow nodes stretch them."""
    return request_timeout(workspace.topology, hypervisors.expected_kind(workspace))


async def until_healthy(workspace: Workspace, timeout: float = 600.0) -> None:
    """Until `status` would say so, `timeout` seconds at most, or longer on a slow host (see `pacing.patience`).

    Raises HalabError with what was seen last; early if waiting cannot help.
    """
    running, changing = {node.name: "running" for node in workspace.topology.nodes}, 0.0
    _SESSIONS[_identity(workspace)].forget_refusal()
    async with Remote.of(workspace.topology, Keys.of(workspace)) as remote:
        async for poll in pacing.rounds(partial(ask, workspace, remote, running), timeout):
            if (report := poll.report).healthy:
                return
            if report.reason not in LASTING:
                changing = poll.waited
            if poll.expired or poll.waited - changing > _GRACE:
                raise HalabError(
                    f"waited {poll.waited:.0f} s for a healthy cloud, saw: {'; '.join(report.troubles[:4])}; "
                    f"next: {next_command(workspace.topology, report)}"
                )
