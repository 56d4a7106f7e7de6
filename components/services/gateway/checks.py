"""The gateway exposes exactly the declared ports, and resolves the cloud's names."""

from __future__ import annotations

import asyncio
from ipaddress import IPv4Address

from halab import debug
from halab.components.model.topology import Node
from halab.components.services import egress, gateway
from halab.components.variant import Service
from halab.verify.context import Context, script
from halab.verify.report import Finding, all_of

#: The scan opens this many connections at once, which stays below the usual limit of 1024 open files.
_AT_ONCE = 600
#: The connection timeout in seconds. It is shorter for a container, for which this host's own kernel answers.
_TIMEOUT = 3.0
_CONTAINER_TIMEOUT = 1.2
_LOOKUP = 'busybox nslookup -type=a "$name" "$server" || true\n'


async def _open(address: IPv4Address, port: int, gate: asyncio.Semaphore, limit: float) -> bool:
    async with gate:
        try:
            _, writer = await asyncio.wait_for(asyncio.open_connection(str(address), port), limit)
        except TimeoutError, OSError:
            debug.handled()
            return False
        writer.close()
        return True


async def _listening(context: Context) -> set[int]:
    """Every TCP port on which any node of the stack listens."""
    nodes = tuple(node.name for node in context.topology.nodes)
    answers = await context.everywhere(nodes, "ss -Hltn | awk '{print $4}'\n")
    return {int(line.rpartition(":")[2]) for text in answers.values() for line in text.split() if ":" in line}


def _outside(node: Node) -> IPv4Address:
    return node.nics[1].ip


async def ports(context: Context) -> list[Finding]:
    """From the outer network exactly the declared ports answer."""
    found: list[Finding] = []
    asked = sorted(set(range(1, 1025)) | await _listening(context) | set(gateway.ports(context.topology)))
    gate = asyncio.Semaphore(_AT_ONCE)
    limit = _TIMEOUT if context.kind.has_own_kernel else _CONTAINER_TIMEOUT
    for node in context.topology.running(Service.GATEWAY):
        answers = await asyncio.gather(*(_open(_outside(node), port, gate, limit) for port in asked))
        seen = {port for port, answered in zip(asked, answers, strict=True) if answered}
        wanted = set(gateway.ports(context.topology))
        problems = [f"port {port} is open, but should be closed" for port in sorted(seen - wanted)]
        problems += [f"port {port} should be open, but does not answer" for port in sorted(wanted - seen)]
        evidence = f"scanned {len(asked)} TCP ports of {_outside(node)} from outside; open: {sorted(seen)}"
        found.append(all_of(f"{node.name}: exactly the declared ports are open", problems, evidence))
    return found


async def names(context: Context) -> list[Finding]:
    """The gateway's DNS answers for every VIP."""
    found: list[Finding] = []
    for node in context.topology.running(Service.GATEWAY):
        problems = []
        asker = context.topology.running(Service.KEYSTONE)[0]
        for vip in context.topology.vips:
            name = f"{vip.name}.{context.topology.domain}"
            answer = await context.run(asker.name, script(_LOOKUP, name=name, server=str(node.ip)))
            if str(vip.ip) not in answer:
                problems.append(f"{name} is not {vip.ip}: {' '.join(answer.split())}")
        evidence = f"{len(context.topology.vips)} VIP names resolved from {asker.name}"
        found.append(all_of(f"{node.name}: names of the VIPs resolve", problems, evidence))
    return found


async def uplink(context: Context) -> list[Finding]:
    """With `networks.egress`, each gateway reaches the router on the host. Nothing is sent beyond the host."""
    if not context.topology.stack.networks.egress:
        return []
    found: list[Finding] = []
    for node in context.topology.running(Service.GATEWAY):
        answer = await context.run(node.name, f"busybox ping -c 2 -W 3 {egress.UPLINK} || true\n")
        problems = [] if "bytes from" in answer else ["the egress router does not answer; ./halab up restarts it"]
        evidence = f"{egress.UPLINK} answers through {egress.address(context.topology)}"
        found.append(all_of(f"{node.name}: egress is connected", problems, evidence))
    return found


CHECKS = (ports, names, uplink)
