"""memcached on its node's address; clients hold the list of all members, nothing is proxied or replicated."""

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
    """A client's seconds: an entry's `lifetime`, the `timeout` of a request, and how long it avoids a silent member.

    A silent member misses invalidations and keeps its memory. So `dead_retry` is never shorter than `lifetime`: when a
    client returns to the member, the entries there have expired. oslo.cache's `memcache_pool_flush_on_reconnect` is no
    alternative: towards a member that still hangs, the flush fails the API request with an uncaught timeout, and its
    late reply puts every later answer on that connection out of step.
    """

    lifetime: int
    timeout: float
    dead_retry: int
    #: keystonemiddleware takes only whole seconds.
    token_timeout: int


LIFETIME, DEAD_RETRY = 10, 20
EMULATED = Timing(lifetime=60, timeout=3, dead_retry=60, token_timeout=3)


def native(topology: Topology) -> Timing:
    """A login uses five of keystone's connection pools, and each waits for a hung member once."""
    timing = topology.timing
    return Timing(LIFETIME, timing.cache_timeout, DEAD_RETRY, timing.token_cache_timeout)


def places(nodes: Iterable[Node]) -> tuple[str, ...]:
    """address:port of the memcached on each of the nodes."""
    return tuple(f"{node.ip}:{PORT}" for node in nodes)


def used(topology: Topology, node: Node) -> tuple[str, ...]:
    """The places of those that an API on the node uses."""
    shared = topology.stack.cache is CacheScope.SHARED
    return places(one for one in topology.running(Service.MEMCACHED) if shared or one == node)


def config(node: Node) -> str:
    """memcached.conf as Debian's wrapper reads it: one option a line. UDP is off (amplification)."""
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
    monitor = Operation("monitor", topology.timing.monitors.others, 60)
    operations = (Operation("start", timeout=300), Operation("stop", timeout=120), monitor)
    unit = {"unit": "memcached.service"}
    return Resource(Service.MEMCACHED, UNIT_AGENT, operations, unit, meta={"interleave": "true"})


PART = ServicePart(Service.MEMCACHED, steps, resource)
