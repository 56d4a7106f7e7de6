"""Runs memcached on each node's address. Clients list the members themselves, so nothing is proxied or replicated."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import UNIT_AGENT, Operation, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, starts
from halab.components.variant import CacheScope, Service

RECIPE = Recipe(Path(__file__).with_name("memcached.sh"))
PORT = 11211


@dataclass(frozen=True, slots=True)
class Timing:
    """The timers of a memcached client, in seconds.

    A silent member misses invalidations and keeps its memory. So `dead_retry` is never shorter than `lifetime`: when a
    client returns to the member, the entries there have expired. oslo.cache's `memcache_pool_flush_on_reconnect` is no
    alternative: towards a member that still hangs, the flush fails the API request with an uncaught timeout, and its
    late reply puts every later answer on that connection out of step.
    """

    #: How long an entry stays valid.
    lifetime: int
    #: How long a client waits for the answer to a request.
    timeout: float
    #: How long a client avoids a member that did not answer.
    dead_retry: int
    #: The request timeout of keystonemiddleware, which takes only whole seconds.
    token_timeout: int


LIFETIME = 10
DEAD_RETRY = 20
EMULATED = Timing(lifetime=60, timeout=3, dead_retry=60, token_timeout=3)


def native(topology: Topology) -> Timing:
    """The clients' timers on nodes that are not emulated.

    A login uses five of keystone's connection pools, so it can wait five times the timeout for a hung member.
    """
    return Timing(
        lifetime=LIFETIME,
        timeout=topology.timing.cache_timeout,
        dead_retry=DEAD_RETRY,
        token_timeout=topology.timing.token_cache_timeout,
    )


def places(nodes: Iterable[Node]) -> tuple[str, ...]:
    """The address of memcached on each of these nodes, as ADDRESS:PORT."""
    return tuple(f"{node.ip}:{PORT}" for node in nodes)


def used(topology: Topology, node: Node) -> tuple[str, ...]:
    """The addresses of the memcached servers that an API on this node uses: all of them, or only the node's own."""
    shared = topology.stack.cache is CacheScope.SHARED
    return places(member for member in topology.running(Service.MEMCACHED) if shared or member == node)


def config(node: Node) -> str:
    """The text of memcached.conf, with one option a line for Debian's wrapper.

    UDP is off, because it allows amplification attacks.
    """
    return f"-m 64\n-p {PORT}\n-U 0\n-u memcache\n-l {node.ip}\n-c 1024\n-P /var/run/memcached/memcached.pid\n"


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.MEMCACHED)
    managed = topology.managed(Service.MEMCACHED)
    configure = tuple(
        configured(RECIPE, node.name, files=(File("/etc/memcached.conf", config(node)),)) for node in nodes
    )
    start = () if managed else starts(RECIPE, configure)
    ready = Step(
        name="memcached.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={"MEMBERS": " ".join(str(node.ip) for node in nodes), "PORT": str(PORT)},
        after=frozenset({"pacemaker.ready"} if managed else {step.name for step in start}),
        timeout=900,
    )
    return (*configure, *start, ready)


def resource(topology: Topology) -> Resource:
    return Resource(
        service=Service.MEMCACHED,
        agent=UNIT_AGENT,
        operations=(
            Operation("start", timeout=300),
            Operation("stop", timeout=120),
            Operation("monitor", interval=topology.timing.monitors.others, timeout=60),
        ),
        parameters={"unit": "memcached.service"},
        meta={"interleave": "true"},
    )


PART = ServicePart(Service.MEMCACHED, steps, resource)
