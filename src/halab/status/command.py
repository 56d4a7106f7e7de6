"""Look at the cloud: libvirt's word for each VM, and each node's own, all at once."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Iterable, Mapping

from components.services.openstack import START_LIMIT
from halab import status
from halab.errors import DONE, FAILED, HalabError
from halab.screen import text
from halab.stack import cloud, nodes
from halab.stack.remote import Remote, RemoteError
from halab.stack.workspace import Workspace
from halab.status import NodeAnswer
from halab.status.display import screen
from halab.status.document import document

#: Seconds within which a node that runs answers, also under emulation on a busy host, and those for each that is asked
#: at the same time.
_LIMIT, _EACH = 15.0, 5.0
#: Starting a node's services takes no longer than this many polls of the node.
_POLLS = 150


def run(workspace: Workspace, *, as_json: bool) -> int:
    report, kind = look(workspace), nodes.foreseen(workspace)
    if as_json:
        print(json.dumps({**document(report), "domain_type": kind.domain_type}, indent=1))
    else:
        text.console().print(f"{kind}\n")
        text.console().print(screen(report))
    return DONE if report.healthy else FAILED


def look(workspace: Workspace) -> status.Report:
    """Enters the stack's network. Raises RefusedError for a stack that is not up."""
    return asyncio.run(_look(workspace, cloud.domains(workspace, cloud.enter(workspace))))


async def _look(workspace: Workspace, vms: Mapping[str, str]) -> status.Report:
    async with cloud.remote(workspace) as remote:
        _, report = await ask(workspace, remote, vms)
        return report


async def ask(
    workspace: Workspace, remote: Remote, vms: Mapping[str, str]
) -> tuple[Mapping[str, NodeAnswer], status.Report]:
    """Every node at once; what they said, and what it means. `vms`: node to libvirt's word for its VM."""
    limit = _LIMIT + _EACH * len(vms)
    asked = [_one(workspace, remote, name, vm, limit) for name, vm in vms.items()]
    answers = dict(zip(vms, await asyncio.gather(*asked), strict=True))
    record = workspace.record()
    proofs = record.fenced if record else {}
    return answers, status.report(workspace.topology, answers, proofs, containers=nodes.contained(workspace))


async def _one(workspace: Workspace, remote: Remote, name: str, vm: str, limit: float) -> NodeAnswer:
    if vm != "running":
        return NodeAnswer(vm, problem=f"VM is {vm}")
    try:
        script = status.script(workspace.topology, workspace.topology.node(name))
        done = await remote.execute(name, script, limit=limit)
    except RemoteError as error:
        return NodeAnswer(vm, problem=str(error).partition(": ")[2])
    return NodeAnswer(vm, status.sections(done.stdout))


async def until_healthy(workspace: Workspace, timeout: float = 600.0) -> None:
    """Until `status` would say so, `timeout` seconds at most, or longer on a slow host (see `patience`).

    Raises HalabError with what was seen last.
    """
    first = time.monotonic()
    running = {node.name: "running" for node in workspace.topology.nodes}
    async with cloud.remote(workspace) as remote:
        while True:
            began = time.monotonic()
            answers, report = await ask(workspace, remote, running)
            if report.healthy:
                return
            took = time.monotonic() - began
            timeout = patience(timeout, took, answers.values())
            if began - first > timeout:
                raise HalabError(
                    f"waited {timeout:.0f} s for a healthy cloud, saw: {'; '.join(report.troubles[:4])}; "
                    "what a node says: ./halab logs NODE"
                )
            await asyncio.sleep(pause(took, answers.values()))


async def clear_history(workspace: Workspace) -> None:
    """Clears Pacemaker's failure records of resources that run again."""
    async with cloud.remote(workspace) as remote:
        for cluster in workspace.topology.clusters:
            await remote.run(cluster.members[0].name, "crm_resource --cleanup >/dev/null\n")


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
