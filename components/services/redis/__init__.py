"""Runs Redis, whose master Sentinel elects. Services use it for coordination through tooz, and for their own data."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, starts
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("redis.sh"))
PASSWORD = "REDIS_AUTH"
PORT = 6379
SENTINEL_PORT = 26379
#: This many sentinels must miss the master to begin an election. The majority of all sentinels then decides it, so the
#: number need not change when members join or leave.
_QUORUM = 2


def url(topology: Topology) -> str:
    """The URL by which tooz finds the master through the sentinels. A timeout keeps a dead node from blocking it."""
    first, *others = (f"{node.ip}:{SENTINEL_PORT}" for node in topology.running(Service.REDIS))
    options = {"sentinel": topology.stack.cloud, "sentinel_password": f"@{{{PASSWORD}}}", "socket_timeout": "30"}
    query = [f"{key}={value}" for key, value in options.items()] + [f"sentinel_fallback={other}" for other in others]
    return f"redis://:@{{{PASSWORD}}}@{first}?{'&'.join(query)}"


def config(topology: Topology, node: Node) -> str:
    """A node's initial redis.conf. It is installed only once, because Redis rewrites the file from then on.

    `hz` is lowered, because the default of ten rounds of housekeeping a second takes most of an idle server's CPU time.
    """
    first = topology.running(Service.REDIS)[0]
    replica = "" if node is first else f"replicaof {first.ip} {PORT}\n"
    return f"""bind {node.ip}
port {PORT}
protected-mode yes
requirepass @{{{PASSWORD}}}
masterauth @{{{PASSWORD}}}
dir /var/lib/redis
appendonly yes
supervised systemd
hz 1
{replica}"""


def sentinel(topology: Topology, node: Node) -> str:
    """A node's initial sentinel.conf. It is installed only once, because Sentinel rewrites the file from then on.

    `hz` is raised, which halves Sentinel's CPU time. Most of that time goes into asking the allocator for statistics,
    which Sentinel does in every round at the default of 10, but only in every tenth round at 100.
    """
    nodes = topology.running(Service.REDIS)
    return f"""bind {node.ip}
port {SENTINEL_PORT}
dir /var/lib/redis
supervised systemd
hz 100
requirepass @{{{PASSWORD}}}
sentinel sentinel-pass @{{{PASSWORD}}}
sentinel monitor {topology.stack.cloud} {nodes[0].ip} {PORT} {_QUORUM}
sentinel auth-pass {topology.stack.cloud} @{{{PASSWORD}}}
sentinel down-after-milliseconds {topology.stack.cloud} 10000
sentinel failover-timeout {topology.stack.cloud} 60000
"""


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.REDIS)
    configure = tuple(
        configured(
            RECIPE,
            node.name,
            files=(
                File("/etc/redis/halab-redis.conf", config(topology, node), group="redis", mode=0o640),
                File("/etc/redis/halab-sentinel.conf", sentinel(topology, node), group="redis", mode=0o640),
            ),
            secrets=frozenset({PASSWORD}),
        )
        for node in nodes
    )
    start = starts(RECIPE, configure)
    ready = Step(
        name="redis.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={
            "SENTINELS": " ".join(str(node.ip) for node in nodes),
            "PORT": str(SENTINEL_PORT),
            "NAME": topology.stack.cloud,
            "OTHERS": str(len(nodes) - 1),
        },
        after=frozenset(step.name for step in start),
    )
    return (*configure, *start, ready)


PART = ServicePart(Service.REDIS, steps)
