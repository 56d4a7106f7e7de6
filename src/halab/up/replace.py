"""Replace a node by a new one of the same name, while the cloud keeps serving."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from halab.admission import impact
from halab.components import naming
from halab.components.cluster import fencing
from halab.components.images import Image
from halab.components.topology import TIE_BREAKERS, Node, Topology
from halab.components.variant import Service
from halab.embedded.hypervisor import Fence
from halab.errors import HalabError, RefusedError
from halab.labels import label
from halab.screen.progress import Reporter
from halab.stack import own, pinned, ssh
from halab.stack.connection import Connection, connected
from halab.stack.remote import RemoteError
from halab.stack.workspace import Record, Workspace
from halab.status import Reason, Report, waiting
from halab.status.advice import next_command
from halab.up import diff, holdings, preview, up
from halab.up.options import UpOptions
from halab.up.report import UpResult

_RESUME_FENCING = Path(__file__).with_suffix(".sh")
#: Seconds for that script.
_TIMEOUT = 120.0


def run(
    workspace: Workspace, name: str, options: UpOptions, reporter: Reporter, discard: bool, confirm: Callable[[], bool]
) -> UpResult:
    """Raises RefusedError before anything is done if a quorum would be lost, or data without `discard`."""
    workspace.require_state()
    workspace = workspace.with_contents()
    if workspace.description.exists() and (keys := own.unapplied(workspace)):
        first = f"only the new node would get that; run ./halab up --stack {workspace.stack} first"
        raise RefusedError(f"replace: {', '.join(keys)} changed since the last up, and {first}")
    node, report = ssh.node(workspace, name), waiting.health(workspace)
    problems = refusals(workspace.topology, node, report)
    lost = [] if problems else _losses(workspace, node, reporter)
    if lost and not discard:
        override = f"./halab replace {node.name} --discard-data --stack {workspace.stack}"
        problems = [*lost, f"nothing was changed; to continue and lose that data: {override}"]
    if problems:
        raise RefusedError("\n".join(f"replace {node.name}: {problem}" for problem in problems))
    replaced, targets = (f"{node.name}-root",), scope(workspace, node)
    planned = preview.changes(workspace, reporter, targets, replaced)
    if not planned.ok:
        raise HalabError("\n".join(f"failed: {label(f.urn)}: {f.error.strip()}" for f in planned.failures))
    owners, counts = {vip.name: vip.owner for vip in report.vips}, diff.counts(planned.steps)
    reporter.say(
        f"{node.name}: a new node with an empty disk; {counts['replace']} to replace, {counts['same']} unchanged"
    )
    for line in impact.words(workspace.topology, impact.change(planned.steps), owners):
        reporter.say(f"  {line}")
    for line in lost:
        reporter.warn(f"  {line}: discarded (--discard-data)")
    if not confirm():
        raise RefusedError(f"replace {node.name}: not confirmed; nothing was done")
    workspace.mark_touched()
    fenced = Reason.FENCING_OFF not in {cause.reason for cause in report.causes}
    options = replace(options, fence_proof=False, doctor=False, golden=False, replace=replaced, only=targets)
    try:
        return up.run(workspace, options, reporter)
    finally:
        # A run of the program clears `built` until it has done everything, the push that ends the pause included.
        if fenced and node.cluster and not (workspace.record() or Record()).built:
            connected(workspace, lambda connection: _resume_fencing(connection, node, reporter))


def _losses(workspace: Workspace, node: Node, reporter: Reporter) -> list[str]:
    """A line for each piece of data that only this node holds."""
    held = impact.sole_copy(workspace.topology, node.name)
    return [*([held] if held else []), *holdings.tell(workspace, [node.name], reporter).lost]


async def _resume_fencing(connection: Connection, node: Node, reporter: Reporter) -> None:
    """Ends the pause of fencing with which the rebuild began (components/cluster/pacemaker.sh)."""
    (cluster,) = (cluster for cluster in connection.topology.clusters if cluster.name == node.cluster)
    off = ""
    with suppress(HalabError):
        off = "" if connection.power.vms()[node.name].id else "yes"
    script = f"NODE={node.name} OFF={off}\n{_RESUME_FENCING.read_text()}"
    for member in (member.name for member in cluster.members if member.name != node.name):
        with suppress(RemoteError):
            if await connection.remote.run(member, script, timeout=_TIMEOUT):
                reporter.say(f"fencing in cluster {cluster.name} was paused for {node.name}, and is on again")
            return
    again = f"./halab up --stack {connection.workspace.stack}"
    reporter.say(f"fencing in cluster {cluster.name} may be off, and no member answers; {again} turns it on", "error")


def refusals(topology: Topology, node: Node, report: Report) -> list[str]:
    """The quorums that would be lost without the node, a line each, and the command that helps."""
    found = impact.short_of_votes(topology, node.name, working(topology, report))
    if found and (advice := next_command(topology, report)):
        found.append(f"repair the cloud first: {advice}")
    return found


def working(topology: Topology, report: Report) -> dict[str, frozenset[str]]:
    """The voters that count now, by the name of their cluster or service."""
    online = frozenset(line.name for line in report.nodes if line.cluster == "online")
    found = {cluster.name: online & {member.name for member in cluster.members} for cluster in topology.clusters}
    found |= {service: report.serving(service) for service in (Service.OVN, Service.CEPH)}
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
    uploads = [*image.uploads(node.image)] if isinstance(image, Image) else []  # new after ./halab image update
    uploads = [naming.on_host(name, workspace.topology, workspace.topology.host_of(node.name)) for name in uploads]
    machine = (f"{node.name}-{part}" for part in ("root", "seed", "domain"))
    return (*uploads, naming.LAYERS, naming.HOST_LINK, *machine, *sorted(steps))
