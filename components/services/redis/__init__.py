"""Redis with Sentinel: coordination through tooz, and other services' data. The sentinels choose the master."""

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
_NOTICE = 2


def url(topology: Topology) -> str:
    """The URL by which tooz finds the master through the sentinels. Its timeout keeps a dead one from blocking."""
    first, *others = (f"{node.ip}:{SENTINEL_PORT}" for node in topology.running(Service.REDIS))
    options = {"sentinel": topology.stack.cloud, "sentinel_password": f"@{{{PASSWORD}}}", "socket_timeout": "30"}
    query = [f"{key}={value}" for key, value in options.items()] + [f"sentinel_fallback={other}" for other in others]
    return f"redis://:@{{{PASSWORD}}}@{first}?{'&'.join(query)}"


def config(topology: Topology, node: Node) -> str:
    """The first redis.conf of a node. Redis rewrites it: it is placed once and then belongs to Redis.

    `hz`: looking after itself ten times a second, its default, is most of what an idle one costs.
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
    """The first sentinel.conf of a node, likewise Sentinel's own from then on.

    `hz`: at its default of ten it asks its allocator for statistics at every turn, which is most of what it costs; at a
    hundred at every tenth, and costs half.
    Two sentinels that miss the master begin an election, in which the majority of all decides: so the text is the same
    whoever joins or leaves later.
    """
    nodes = topology.running(Service.REDIS)
    return f"""bind {node.ip}
port {SENTINEL_PORT}
dir /var/lib/redis
supervised systemd
hz 100
requirepass @{{{PASSWORD}}}
sentinel sentinel-pass @{{{PASSWORD}}}
sentinel monitor {topology.stack.cloud} {nodes[0].ip} {PORT} {_NOTICE}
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
                File("/etc/redis/halab-redis.conf", config(topology, node), "root", "redis", 0o640),
                File("/etc/redis/halab-sentinel.conf", sentinel(topology, node), "root", "redis", 0o640),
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
