"""What a dashboard shows of a cloud, seen from its network: JSON on stdout, a line each, until it is ended.

`{"report": …, "troubles": […], "next": command, "hits": {fault: effect}}` after every poll of the cloud;
`{"samples": {probe: [[at, seconds, problem], …]}}` every second, `at` on the clock of time.monotonic(), which all
processes share.
"""

from __future__ import annotations

import asyncio
import json
import os
import signal
import threading
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import astuple
from http.client import HTTPException
from typing import Any

from halab import status
from halab.components.topology import Topology
from halab.components.variant import Service
from halab.dashboard.rehearsal import rehearse
from halab.errors import DONE, HalabError, RefusedError
from halab.fault import clients
from halab.fault.faults import FAULTS, active_backend
from halab.fault.probe import Https, Loop, Password, Token, reason
from halab.fault.scene import Run
from halab.stack import account, cloud, hypervisors
from halab.stack.remote import Remote
from halab.stack.workspace import Workspace
from halab.status import NodeAnswer
from halab.status import command as status_action
from halab.status.advice import next_command
from halab.status.document import document

#: Seconds from one look at the nodes, which costs each of them a little, to the next; and between a client's questions.
_LOOK, _QUESTION = 10.0, 1.0
#: Seconds for which a login is used, half of what it is good for; and those until a login that failed is tried again.
_RENEWAL, _RETRY = 1800.0, 5.0


class Login:
    """The token probe of a watch without an end: what one login gives expires."""

    def __init__(self, api: Https, password: Password) -> None:
        self._api, self._password = api, password
        self._token: Token | None = None
        self._problem = ""
        self._tried = threading.Event()

    async def keep(self) -> None:
        """Logs in again and again; an earlier login stays while there is no other. Never ends by itself."""
        while True:
            try:
                self._token = await asyncio.to_thread(clients.log_in, self._api, self._password)
                pause = _RENEWAL
            except (OSError, ValueError, HTTPException) as error:
                self._problem = f"no login: {reason(error)}"
                pause = _RETRY
            self._tried.set()
            await asyncio.sleep(pause)

    def ask(self) -> None:
        """The first question waits for the first login."""
        self._tried.wait()
        if self._token is None:
            raise ValueError(self._problem)
        self._token.ask()


def run(workspace: Workspace) -> int:
    """Raises RefusedError for a stack that is not up."""
    # it leaves nothing behind, and must not keep anyone waiting who ends all that is in the stack's network
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    uri = cloud.enter(workspace)
    asyncio.run(_watch(workspace, uri))
    return DONE


async def _watch(workspace: Workspace, uri: str) -> None:
    async with cloud.remote(workspace) as remote:
        await asyncio.gather(_look_on(workspace, remote, uri), _ask_on(workspace))


async def _look_on(workspace: Workspace, remote: Remote, uri: str) -> None:
    """Raises RefusedError when the stack is down, or another than it was: its addresses tell that only at times."""
    begun = workspace.record()
    while True:
        now = workspace.record()
        if now is None or begun is None or now.since != begun.since:
            raise RefusedError(f"{workspace.stack}: not up; run ./halab up --stack {workspace.stack}")
        try:
            vms = await asyncio.to_thread(cloud.domains, workspace, uri)
        except HalabError:  # a busy libvirt may miss one question
            await asyncio.sleep(_QUESTION)
            continue
        answers, report = await status_action.ask(workspace, remote, vms)
        _tell(await seen(workspace.topology, remote.run, answers, report))
        await asyncio.sleep(_LOOK)


async def seen(
    topology: Topology, run: Run, answers: Mapping[str, NodeAnswer], report: status.Report
) -> dict[str, Any]:
    """The line for one look: `report` as `./halab status --json` has it. `run`: a script on a node."""
    hits = await _hits(topology, run, answers, report) if report.healthy else {}
    advice = next_command(topology, report)
    return {"report": document(report), "troubles": report.troubles, "next": advice, "hits": hits}


async def _hits(
    topology: Topology, run: Run, answers: Mapping[str, NodeAnswer], report: status.Report
) -> dict[str, str]:
    """By fault, what it would do now; none where HAProxy names no active database backend."""
    owners = {vip.name: vip.holders[0] for vip in report.vips}
    holder = answers[owners[topology.vip(Service.GALERA).name]]
    writer = active_backend(holder.said.get("haproxy", ""), Service.GALERA)
    if not writer:
        return {}
    found = {}
    for fault in FAULTS:
        if not fault.lacking(topology):
            with suppress(HalabError):
                found[fault.name] = await rehearse(fault, topology, run, owners, writer)
    return found


async def _ask_on(workspace: Workspace) -> None:
    topology, keys = workspace.topology, cloud.keys(workspace)
    domain_type = hypervisors.domain_type(workspace)
    api = clients.api(topology, keys.ca, clients.PROBE_LIMIT[domain_type])
    login = clients.password(topology, keys.ca, domain_type, account.login(workspace))
    token = Login(api, login)
    slower = {"login": 2 * clients.LOGIN_INTERVAL[domain_type]}
    with Loop({"ping": clients.ping(topology), "api": api, "token": token, "login": login}, _QUESTION, slower) as loop:
        await asyncio.gather(token.keep(), _hand_on(loop))


async def _hand_on(loop: Loop) -> None:
    while True:
        await asyncio.sleep(_QUESTION)
        _tell({"samples": {name: [astuple(one) for one in found] for name, found in loop.take().items()}})


def _tell(what: Mapping[str, Any]) -> None:
    try:
        print(json.dumps(what), flush=True)
    except BrokenPipeError:  # the dashboard is gone, and there is nothing to put away
        os._exit(DONE)
