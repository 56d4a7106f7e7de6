"""The configuration, the ring and the fence daemon of each Pacemaker cluster."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Awaitable, Callable

from halab.components.cluster.fencing import devices, key_file, targets
from halab.components.model.topology import Cluster
from halab.verify.context import Context, converging
from halab.verify.report import Finding, all_of

#: Without the status section, whose records of past failures crm_verify would report.
_CONFIGURATION = """cibadmin --query | sed '/^  <status>/,/^  <\\/status>/c <status/>' |
    crm_verify --xml-pipe --verbose 2>&1 || echo "exit code $?"
echo ---
corosync-cmapctl -g totem.crypto_cipher 2>&1 || true
echo ---
corosync-cfgtool -n 2>&1 || true
"""
#: Ends crm_verify's output where it has only warnings, which a user's own resources may cause.
_WARNINGS_ONLY = "(with warnings)"
#: A domain, its UUID and its power. The agent also prints a line each time that it finds its port busy.
_LISTED_NODE = re.compile(r"^(\S+) +\S+ +(?:on|off)$", re.MULTILINE)


async def _each(context: Context, ask: Callable[[Context, Cluster], Awaitable[list[Finding]]]) -> list[Finding]:
    """Run a script on all clusters concurrently."""
    answers = await asyncio.gather(*(ask(context, cluster) for cluster in context.topology.clusters))
    return [finding for answer in answers for finding in answer]


@converging
async def configuration(context: Context) -> list[Finding]:
    """The live CIB passes crm_verify, and the corosync ring is encrypted and complete."""
    return await _each(context, _configuration)


async def _configuration(context: Context, cluster: Cluster) -> list[Finding]:
    checked, cipher, ring = (await context.run(cluster.members[0].name, _CONFIGURATION)).split("---\n")
    valid = "exit code" not in checked or _WARNINGS_ONLY in checked
    connected = ring.count("connected") - ring.count("disconnected")
    encrypted = "=" in cipher and "none" not in cipher
    whole = connected >= len(cluster.members) - 1 and "disconnected" not in ring
    peers = f"{cipher.strip()}; {connected} of {len(cluster.members) - 1} peers connected"
    return [
        Finding(f"{cluster.name}: crm_verify finds no error", valid, " ".join(checked.split()) or "no message"),
        Finding(f"{cluster.name}: the corosync ring is encrypted and complete", encrypted and whole, peers),
    ]


async def fencing(context: Context) -> list[Finding]:
    """Every member reaches each fence daemon, and sees exactly the nodes that its cluster may fence."""
    return await _each(context, _fencing)


async def _fencing(context: Context, cluster: Cluster) -> list[Finding]:
    # Pacemaker tries twice too: a busy emulated member may miss the answer to the first.
    listing = ""
    for device in {one.host: one for one in reversed(devices(context.topology, cluster)) if one.level == 1}.values():
        ask = f'listed=$(fence_xvm -o list -t 20 -k {key_file(device.host)} ${{port:+-p "$port"}} 2>&1)'
        listing += f"port=$(crm_resource --resource {device.id} --get-parameter ipport 2>/dev/null) || true\n"
        listing += f'{ask} || {ask} || true\necho "$listed"\n'
    expected = {node.domain for node in targets(context.topology, cluster)}
    answers = await context.everywhere(tuple(node.name for node in cluster.members), listing)
    problems = []
    for node, listed in answers.items():
        seen = set(_LISTED_NODE.findall(listed))
        if not expected <= seen:
            problems.append(f"{node} does not see {', '.join(sorted(expected - seen)) or listed.strip()}")
        if seen - expected:
            problems.append(f"{node} sees nodes of another cluster: {', '.join(sorted(seen - expected))}")
    evidence = f"each member sees {len(expected)} nodes"
    return [all_of(f"{cluster.name}: fencing reaches only this cluster's nodes", problems, evidence)]


CHECKS = (configuration, fencing)
