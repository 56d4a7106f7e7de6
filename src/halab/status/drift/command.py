"""`halab status --drift`: queries all nodes concurrently, and prints the differences and how to undo them."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping
from typing import Any

from rich.text import Text

from halab.components.model.topology import Node, Topology
from halab.errors import DONE, FAILED
from halab.screen import text
from halab.stack.connection import Connection, connected
from halab.stack.connection.remote import Remote, RemoteError
from halab.stack.workspace import Workspace
from halab.status.drift import Difference, Drift, Fix, compare, facts
from halab.status.drift.facts import Facts

#: Seconds for a login, and for the answer: both are for an emulated guest on a busy host.
_LOGIN, _ANSWER = 30.0, 120.0


def run(workspace: Workspace, *, as_json: bool) -> int:
    found = connected(workspace, look)
    if as_json:
        print(json.dumps(document(workspace.topology, found), indent=1))
    else:
        console = text.console()
        for line in (*found.differences, *found.unknown):
            console.print(Text(str(line)), soft_wrap=True)
        console.print(Text(verdict(workspace.stack, found), style="green" if found.clean else "bold red"))
        for command in commands(workspace.topology, found):
            console.print(Text(f"next: {command}"), soft_wrap=True)
    return DONE if found.clean else FAILED


async def look(connection: Connection) -> Drift:
    workspace = connection.workspace
    return compare.drift(
        workspace.topology, workspace.plan, await ask(workspace, connection.remote, connection.power.states())
    )


async def ask(workspace: Workspace, remote: Remote, vms: Mapping[str, str]) -> dict[str, Facts | str]:
    """Each node's facts, or why there are none. `vms` has libvirt's state of each node."""

    async def one(node: Node) -> Facts | str:
        if vms[node.name] != "running":
            return f"the node is {vms[node.name]}"
        try:
            await remote.dial(node.name, timeout=_LOGIN)
            script = facts.script(workspace.topology, workspace.plan, node)
            done = await remote.execute(node.name, script, timeout=_ANSWER)
        except RemoteError as error:
            return error.reason
        return facts.read(done.stdout) or f"its answer was cut short: {done.stderr.strip()[-200:] or 'no message'}"

    nodes = workspace.topology.nodes
    return dict(zip((node.name for node in nodes), await asyncio.gather(*map(one, nodes)), strict=True))


def verdict(stack: str, found: Drift) -> str:
    if found.differences:
        return f"{stack} has drifted: {text.counted(len(found.differences), 'difference')}"
    return f"{stack} has no drift" if found.clean else f"{stack}: drift is unknown"


def end_maintenance(topology: Topology, cluster: str, node: str) -> str:
    """The command that ends the maintenance mode of a node, or with `node` "" of the cluster."""
    members = next(one.members for one in topology.clusters if one.name == cluster)
    member = next((one for one in members if one.name != node), members[0])
    change = f"node unmaintenance {node}" if node else "property set maintenance-mode=false"
    return f"./halab ssh --stack {topology.stack.name} {member.name} -- pcs {change}"


def command_for(topology: Topology, difference: Difference) -> str:
    stack = f"--stack {topology.stack.name}"
    if Fix.END_MAINTENANCE in difference.fixes:
        return end_maintenance(topology, difference.where, difference.path)
    if Fix.REPLACE in difference.fixes:
        return f"./halab replace {difference.where} {stack}"
    return f"./halab {'up --repair' if difference.by_repair else 'recover'} {stack}"


def commands(topology: Topology, found: Drift) -> list[str]:
    """What to run, in order: nothing else works during maintenance, and `replace` needs a healthy cloud."""
    order = {Fix.END_MAINTENANCE: 0, Fix.RECOVER: 2, Fix.REPLACE: 3}
    differences = sorted(found.differences, key=lambda one: max(order.get(fix, 1) for fix in one.fixes))
    stack = f"--stack {topology.stack.name}"
    unknown = (f"./halab {'status' if one.silent else 'up'} {stack}" for one in found.unknown)
    return list(dict.fromkeys((*(command_for(topology, one) for one in differences), *unknown)))


def row(topology: Topology, one: Difference) -> dict[str, str]:
    said = {"where": one.where, "kind": str(one.kind), "subject": one.subject, "problem": one.problem}
    return {**said, "command": command_for(topology, one)}


def document(topology: Topology, found: Drift) -> dict[str, Any]:
    """What `status --drift --json` prints."""
    return {
        "stack": topology.stack.name,
        "ok": found.clean,
        "drift": [row(topology, one) for one in found.differences],
        "unknown": [{"where": one.where, "why": one.why} for one in found.unknown],
    }
