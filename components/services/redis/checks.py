"""Checks that the sentinels agree on one Redis master, which all other members follow."""

from __future__ import annotations

from halab.components.services import redis
from halab.components.variant import Service
from halab.verify.context import Context, converging, script
from halab.verify.report import Finding, all_of

#: This script prints what a node's sentinel knows about the master. It sends the password over the connection, and
#: never puts it into a command's arguments.
_ASK = """password=$(sed -n 's/^REDIS_AUTH=//p' /etc/halab/secrets.env)
exec 5<>"/dev/tcp/$address/$port"
printf 'AUTH %s\\r\\nINFO sentinel\\r\\n' "$password" >&5
line=
while [[ $line != *"name=$name,"* ]] && IFS= read -r -t 10 line <&5; do :; done
printf '%s\\n' "${line%$'\\r'}"
"""


@converging
async def sentinels(context: Context) -> list[Finding]:
    """Every sentinel sees the same Redis master, with all replicas and sentinels."""
    topology = context.topology
    nodes = topology.running(Service.REDIS)
    if not nodes:
        return []
    problems: list[str] = []
    masters: set[str] = set()
    for node in nodes:
        values = {"address": str(node.ip), "port": str(redis.SENTINEL_PORT), "name": topology.stack.cloud}
        answer = await context.run(node.name, script(_ASK, **values))
        fields = dict(pair.partition("=")[::2] for pair in answer.strip().split(","))
        masters.add(fields.get("address", "none"))
        status = fields.get("status")
        replicas = fields.get("slaves")
        watchers = fields.get("sentinels")
        if (status, replicas, watchers) != ("ok", str(len(nodes) - 1), str(len(nodes))):
            problems.append(
                f"{node.name}: its sentinel sees status {status}, {replicas} replicas, {watchers} sentinels"
            )
    if len(masters) != 1:
        problems.append(f"{len(masters)} masters: {', '.join(sorted(masters))}")
    evidence = f"master {', '.join(masters)}, {len(nodes) - 1} replicas, seen from {len(nodes)} sentinels"
    return [all_of("redis: all sentinels agree on the master", problems, evidence)]


SUBJECT = "coordination"
CHECKS = (sentinels,)
