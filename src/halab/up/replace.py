"""Replaces a node by a new one of the same name, while the cloud keeps serving."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from halab import overlay
from halab.access import ssh
from halab.admission import impact
from halab.backend.hypervisor import Fence
from halab.components.cluster import fencing
from halab.components.model import naming
from halab.components.model.topology import Node, Topology
from halab.debug import ignoring
from halab.departure.departure import Departure
from halab.departure.plan import Plan
from halab.embedded.engine.events import Summary
from halab.errors import HalabError, RefusedError
from halab.labels import label
from halab.screen.progress import Reporter
from halab.stack import pinned, upgrades
from halab.stack.connection import Connection, connected
from halab.stack.connection.remote import RemoteError
from halab.stack.record import Record
from halab.stack.workspace import Workspace
from halab.status import Reason, Report, waiting
from halab.status.advice import next_command
from halab.up import holdings, preview, up, votes
from halab.up.options import UpOptions
from halab.up.report import UpResult
from halab.up.views import diff

_RESUME_FENCING = Path(__file__).with_suffix(".sh")
#: Seconds for that script.
_TIMEOUT = 120.0


def run(
    workspace: Workspace, name: str, options: UpOptions, reporter: Reporter, discard: bool, confirm: Callable[[], bool]
) -> UpResult:
    """Raises RefusedError before anything is done if a quorum would be lost, or data without `discard`."""
    workspace.require_state()
    workspace = workspace.with_contents()
    _require_changes_applied(workspace)
    node = ssh.node(workspace.topology, name)
    health = waiting.health(workspace)
    lost_data = _require_dispensable(workspace, node, health, reporter, discard=discard)
    servers = _require_movable(workspace, node, discard=discard)

    replaced = (f"{node.name}-root",)
    targets = scope(workspace, node)
    planned = preview.changes(workspace, reporter, targets, replaced)
    if not planned.ok:
        lines = (f"failed: {label(failure.urn)}: {failure.error.strip()}" for failure in planned.failures)
        raise HalabError("\n".join(lines))
    _announce(workspace.topology, node, planned, health, reporter)
    for line in servers.lines:
        reporter.say(f"  {line}")
    for line in servers.obstacles:
        reporter.warn(f"  {line}; it stops until the node is back (--discard-data)")
    for line in lost_data:
        reporter.warn(f"  {line}: discarded (--discard-data)")
    if not confirm():
        raise RefusedError(f"replace {node.name}: not confirmed; nothing was done")

    workspace.mark_touched()
    fencing_was_on = all(cause.reason is not Reason.FENCING_OFF for cause in health.causes)
    options = replace(
        options, fence_proof=False, doctor=False, golden=False, replace=replaced, only=targets, discard_data=discard
    )
    try:
        return up.run(workspace, options, reporter)
    finally:
        # A run of the program clears `built` until it has done everything, the push that ends the pause included.
        if fencing_was_on and node.cluster and not (workspace.record() or Record()).built:
            connected(workspace, lambda connection: _resume_fencing(connection, node, reporter))


def _require_changes_applied(workspace: Workspace) -> None:
    if not workspace.description.exists():
        return
    wanted = workspace.topology.stack
    deployed = workspace.as_deployed().topology.stack
    keys = overlay.differing_keys(wanted, deployed)
    if wanted.history != deployed.history or upgrades.can_be_dropped(workspace.topology, workspace.resources()):
        keys.append("release")
    if keys:
        advice = f"only the new node would get that; run ./halab up --stack {workspace.stack} first"
        raise RefusedError(f"replace: {', '.join(keys)} changed since the last up, and {advice}")


def _require_dispensable(
    workspace: Workspace, node: Node, health: Report, reporter: Reporter, *, discard: bool
) -> list[str]:
    """Raises RefusedError if the cloud needs the node. Returns a line for each piece of data that only it holds."""
    problems = refusals(workspace.topology, node, health)
    lost_data = []
    if not problems:
        if sole_copy := impact.sole_copy(workspace.topology, node.name):
            lost_data.append(sole_copy)
        lost_data += holdings.tell(workspace, [node.name], reporter).lost
    if lost_data and not discard:
        override = f"./halab replace {node.name} --discard-data --stack {workspace.stack}"
        problems = [*lost_data, f"nothing was changed; to continue and lose that data: {override}"]
    if problems:
        raise RefusedError("\n".join(f"replace {node.name}: {problem}" for problem in problems))
    return lost_data


def _require_movable(workspace: Workspace, node: Node, *, discard: bool) -> Plan:
    """What happens to the node's servers. Raises RefusedError if some cannot move."""
    change = impact.Change(rebuilt=(node.name,))
    departure = Departure.foresee(workspace.as_deployed(), workspace.topology, change, in_turns=False)
    stuck = departure.refusal(f"./halab replace {node.name} --discard-data --stack {workspace.stack}")
    if stuck and not discard:
        raise RefusedError("\n".join([f"replace {node.name}: nothing was changed:", *stuck]))
    return departure.plan


def _announce(topology: Topology, node: Node, planned: Summary, health: Report, reporter: Reporter) -> None:
    counts = diff.counts(planned.steps)
    reporter.say(
        f"{node.name}: a new node with an empty disk; {counts['replace']} to replace, {counts['same']} unchanged"
    )
    vip_owners = {vip.name: vip.owner for vip in health.vips}
    for line in impact.words(topology, impact.change(planned.steps), vip_owners):
        reporter.say(f"  {line}")


async def _resume_fencing(connection: Connection, node: Node, reporter: Reporter) -> None:
    """End the pause of fencing with which the rebuild began (components/cluster/pacemaker.sh)."""
    (cluster,) = (cluster for cluster in connection.topology.clusters if cluster.name == node.cluster)
    is_off = False
    with ignoring(HalabError):
        is_off = not connection.power.vms()[node.name].id
    script = f"NODE={node.name} OFF={'yes' if is_off else ''}\n{_RESUME_FENCING.read_text()}"
    for member in cluster.members:
        if member.name == node.name:
            continue
        with ignoring(RemoteError):
            if await connection.remote.run(member.name, script, timeout=_TIMEOUT):
                reporter.say(f"fencing in cluster {cluster.name} was paused for {node.name}, and is on again")
            return
    command = f"./halab up --stack {connection.workspace.stack}"
    reporter.say(f"fencing in cluster {cluster.name} may be off, and no member answers; {command} turns it on", "error")


def refusals(topology: Topology, node: Node, health: Report) -> list[str]:
    """A line for each quorum that would be lost without the node, followed by the command that helps."""
    lines = votes.lost_quorums(topology, node.name, health)
    if lines and (advice := next_command(topology, health)):
        lines.append(f"repair the cloud first: {advice}")
    return lines


def scope(workspace: Workspace, node: Node) -> tuple[str, ...]:
    """The resources that a replacement may change: the node's machine, its steps, and other nodes' steps about it."""
    topology = workspace.topology
    steps = {step.name for step in workspace.plan.steps if step.node == node.name or node.name in step.members}
    if Fence(workspace.paths).setting("port") not in (None, str(fencing.port(topology))):
        # A cloud of halab 0.1.0: the daemon and all clusters must take the new port together.
        steps |= {"fencing", *(name for name in workspace.plan.by_name if name.startswith("pacemaker.push@"))}
    # After ./halab image update, the node's image has yet to be uploaded.
    image = pinned.recorded(workspace.paths).get(node.image)
    upload_names = image.uploads(node.image) if image else ()
    uploads = [naming.on_host(name, topology, topology.host_of(node.name)) for name in upload_names]
    machine = [f"{node.name}-{part}" for part in ("root", "seed", "domain")]
    return (*uploads, naming.LAYERS, naming.HOST_LINK, *machine, *sorted(steps))
