"""Replace one node by a new VM of the same name, while the cloud works on."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import typer
from rich.console import Console
from rich.text import Text

from halab import children
from halab.admission import impact
from halab.components.cluster import fencing
from halab.components.images import Image
from halab.components.topology import TIE_BREAKERS, Node, Topology
from halab.components.variant import Service
from halab.embedded.hypervisor import Fence
from halab.errors import DONE, FAILED, HalabError, RefusedError
from halab.labels import label
from halab.screen import text
from halab.stack import cloud, engines, hypervisors, pinned, ssh
from halab.stack.power import Power
from halab.stack.remote import RemoteError
from halab.stack.workspace import Record, Workspace
from halab.status import Reason, Report
from halab.status import command as status_action
from halab.status.advice import next_command
from halab.up import diff, holdings, preview, up
from halab.up.options import UpOptions

_RESUME_FENCING = Path(__file__).with_suffix(".sh")
#: Seconds for that script.
_TIMEOUT = 120.0


def each(
    workspace: Workspace, names: Sequence[str], *, verify: bool, yes: bool, as_json: bool, engine: str, discard: bool
) -> int:
    """Several nodes, one after the other, each only when the one before is in sync; the first that fails is the last.

    Raises RefusedError before anything is done where a name is none.
    """
    for name in names:
        ssh.node(workspace, name)
    if not yes:
        _agreed(", ".join(names))
    options = ["--yes", "--stack", workspace.stack, "--engine", engine, *([] if verify else ["--no-verify"])]
    options += ["--discard-data"] if discard else []
    documents, code = [], DONE
    for done, name in enumerate(names):
        # A command of its own, since one that has entered a stack's network does not leave it again.
        command = [str(workspace.project / "halab"), "replace", name, *options, *(["--json"] if as_json else [])]
        ended = children.run(command, stdout=subprocess.PIPE if as_json else None)
        code = ended.returncode
        documents += [json.loads(ended.stdout)] if ended.stdout else []
        if code:
            left = " ".join(names[done:])
            again = f"./halab replace {left} --stack {workspace.stack}"
            text.console(error=True).print(f"not replaced: {left}; to go on: {again}")
            break
    if documents:
        print(json.dumps({**documents[-1], "ok": not code, "results": documents}, indent=1))
    return code


def run(
    workspace: Workspace, name: str, *, engine: engines.Asked, yes: bool, verify: bool, as_json: bool, discard: bool
) -> int:
    """Raises RefusedError before anything is done where a quorum would be lost, or data without `discard`."""
    node = ssh.node(workspace, name)
    console = text.console(error=as_json)
    cloud.keys(workspace)
    report = status_action.look(workspace)
    problems, lost = refusals(workspace.topology, node, report), list[str]()
    if not problems:
        lost = _losses(workspace, node, console)
    if lost and not discard:
        override = f"./halab replace {node.name} --discard-data --stack {workspace.stack}"
        problems = [*lost, f"nothing was changed; to go on and lose that data: {override}"]
    if problems:
        raise RefusedError("\n".join(f"replace {node.name}: {problem}" for problem in problems))
    replaced, targets = (f"{node.name}-root",), scope(workspace, node)
    planned = preview.changes(workspace, console, targets, replaced)
    if not planned.ok:
        for failure in planned.failures:
            console.print(Text.assemble((f"failed: {label(failure.urn)}", "bold red"), f": {failure.error.strip()}"))
        return FAILED
    owners = {vip.name: vip.owner for vip in report.vips}
    counts = diff.counts(planned.steps)
    console.print(
        f"{node.name}: a new VM with an empty disk; {counts['replace']} to replace, {counts['same']} unchanged"
    )
    for line in impact.words(workspace.topology, impact.change(planned.steps), owners):
        console.print(f"  {line}")
    for line in lost:
        console.print(Text(f"  {line}: discarded (--discard-data)", "yellow"))
    if not yes:
        _agreed(node.name)
    options = UpOptions(
        engine=engine,
        verify=verify,
        fence_proof=False,
        doctor=False,
        golden=False,
        json=as_json,
        replace=replaced,
        only=targets,
    )
    workspace.mark_touched()
    fenced = Reason.FENCING_OFF not in {cause.reason for cause in report.causes}
    try:
        return up.run(workspace, options)
    finally:
        # A run of the program clears `built` until it has done everything, the push that ends the pause included.
        if fenced and node.cluster and not (workspace.record() or Record()).built:
            asyncio.run(_resume_fencing(workspace, node, console))


def _losses(workspace: Workspace, node: Node, console: Console) -> list[str]:
    """The data that only this node holds, a line each."""
    alone = impact.lonely(workspace.topology, node.name)
    return [*([alone] if alone else []), *holdings.tell(workspace, [node.name], console).lost]


async def _resume_fencing(workspace: Workspace, node: Node, console: Console) -> None:
    """Ends the pause of fencing with which the rebuild began (components/cluster/pacemaker.sh)."""
    (cluster,) = (one for one in workspace.topology.clusters if one.name == node.cluster)
    try:
        off = "" if Power(workspace.topology, hypervisors.choose(workspace).uri).vms()[node.name].id else "yes"
    except HalabError:
        off = ""
    script = f"NODE={node.name} OFF={off}\n{_RESUME_FENCING.read_text()}"
    async with cloud.remote(workspace) as remote:
        for member in (one.name for one in cluster.members if one.name != node.name):
            try:
                done = await remote.execute(member, script, limit=_TIMEOUT)
            except RemoteError:
                continue
            if not done.status:
                if done.stdout:
                    console.print(f"fencing in cluster {cluster.name} was paused for {node.name}, and is on again")
                return
    again = f"./halab up --stack {workspace.stack}"
    console.print(
        f"fencing in cluster {cluster.name} may be off, and no member answers; {again} turns it on", style="red"
    )


def refusals(topology: Topology, node: Node, report: Report) -> list[str]:
    """The quorums that would be lost without the node, a line each, and the command that helps."""
    found = impact.short_of_votes(topology, node.name, working(topology, report))
    if found and (advice := next_command(topology, report)):
        found.append(f"repair the cloud first: {advice}")
    return found


def working(topology: Topology, report: Report) -> dict[str, frozenset[str]]:
    """Who has a vote that counts now, by cluster's or service's name. A cluster that lacks a member is not well as a
    whole, while its members may well be."""
    online = frozenset(line.name for line in report.nodes if line.cluster == "online")
    found = {cluster.name: online & {one.name for one in cluster.members} for cluster in topology.clusters}
    found[Service.OVN] = report.serving(Service.OVN)
    for vote, service in TIE_BREAKERS.items():
        found[service] = report.serving(service) | report.serving(vote)
    return found


def scope(workspace: Workspace, node: Node) -> tuple[str, ...]:
    """The node's VM, its own steps, and those elsewhere that name it as a member: nothing else changes."""
    steps = {step.name for step in workspace.plan.steps if step.node == node.name or node.name in step.members}
    if Fence(workspace.paths).setting("port") not in (None, str(fencing.port(workspace.topology))):
        # A cloud of halab 0.1.0: the daemon and all clusters must take the new port together.
        steps |= {"fencing", *(name for name in workspace.plan.by_name if name.startswith("pacemaker.push@"))}
    image = pinned.recorded(workspace).get(node.image)
    uploads = image.uploads(node.image) if isinstance(image, Image) else ()  # new after ./halab image update
    return (*uploads, *(f"{node.name}-{part}" for part in ("root", "seed", "domain")), *sorted(steps))


def _agreed(what: str) -> None:
    """Raises RefusedError unless somebody says yes."""
    if not sys.stdin.isatty():
        raise RefusedError(f"replace {what}: asks before it does it, and nobody is there to answer: use --yes")
    if not typer.confirm(f"replace {what}?", err=True):
        raise RefusedError(f"replace {what}: not agreed to; nothing was done")
