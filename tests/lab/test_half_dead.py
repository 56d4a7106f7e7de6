"""A half-dead member costs clients at most twice what a lost node costs them, on the same machine."""

from __future__ import annotations

import itertools
import math
from dataclasses import replace

import pytest

from halab import Cloud
from halab.fault import experiment, faults, store
from halab.fault.catalog import core, find
from halab.fault.catalog.entry import Entry
from halab.fault.result import Result
from halab.fault.targets import Targets
from tests.lab.catalog import WITH_REDIS, survives
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud

pytestmark = [pytest.mark.long("cut"), pytest.mark.timeout(2 * LIMIT)]
RUNS = 5
#: A run during which the host was starved is tried so many times in all.
_ATTEMPTS = 3
COLLAPSED = own_cloud("collapsed", fence_proof=False, golden=False)
_NODE_LOST: dict[str, float] = {}


def measure(cloud: Cloud, entry: Entry, node: str = "", *, limit: float = 0.0) -> Result:
    """A starved host only adds seconds, so a starved run counts if it stays within the `limit` all the same."""
    for _ in range(_ATTEMPTS):
        cloud.wait_healthy(300)
        options = experiment.Options(restore="", timeout=400, node=node)
        (result,) = experiment.run(cloud, [entry], options, lambda line: None)
        figures = " ".join(f"{name} {probe['lost']:.1f}" for name, probe in result.probes.items())
        print(f"[lab] {entry.name} {result.victims}: {figures}{', starved' * bool(result.starved)} {result.problem}")
        assert result.ok, result.problem
        if not result.starved or worst(result) <= limit:
            return result
    pytest.fail(f"{entry.name} was starved in {_ATTEMPTS} runs, last thus: {result.starved}")


def worst(result: Result) -> float:
    return max(float(probe["lost"]) for probe in result.probes.values())


def node_lost(cloud: Cloud) -> float:
    """The worst probe's seconds in the worst run; measured once."""
    if cloud.name not in _NODE_LOST:
        victims = itertools.islice(itertools.cycle(core(cloud.topology)), RUNS)
        _NODE_LOST[cloud.name] = max(worst(measure(cloud, find("node-lost"), victim)) for victim in victims)
    return _NODE_LOST[cloud.name]


def assert_routed_around(cloud: Cloud, name: str) -> list[Result]:
    limit = 2 * node_lost(cloud)
    results = [measure(cloud, find(name), limit=limit) for _ in range(RUNS)]
    assert max(map(worst, results)) <= limit
    return results


@COLLAPSED
class TestWithPacemaker:
    @pytest.mark.long("hung")
    @pytest.mark.parametrize("name", ["queue-hang", "proxy-hang", "database-hang", "cache-hang", "api-deaf"])
    def test_a_hung_member_is_routed_around(self, cloud: Cloud, name: str) -> None:
        assert_routed_around(cloud, name)

    @pytest.mark.parametrize("name", ["database-port-cut", "corosync-port-cut"])
    def test_a_member_whose_cluster_port_is_blocked_is_routed_around(self, cloud: Cloud, name: str) -> None:
        assert_routed_around(cloud, name)

    def test_a_broker_whose_cluster_port_is_blocked_pauses_and_no_other_restarts(self, cloud: Cloud) -> None:
        for result in assert_routed_around(cloud, "queue-port-cut"):
            history = store.load(result.history)
            assert history.logs is not None
            stops = {"rabbitmq-paused", "rabbitmq-started", "monitor-failed"}
            assert {event.node for event in history.logs.events if event.kind in stops} == set(result.victims)

    @pytest.mark.parametrize("pair", [(1, 2), (1, 3), (2, 3)], ids=str)
    def test_a_cut_link_costs_one_node_once_and_galera_keeps_its_primary_component(
        self, cloud: Cloud, pair: tuple[int, int]
    ) -> None:
        senior, junior = (cloud.node(f"controller-{number}") for number in pair)
        entry = replace(find("database-peer-cut"), plan=lambda targets, chance: faults.LinkCut(senior, junior))
        for _ in range(4):
            result = measure(cloud, entry, limit=2 * node_lost(cloud))
            history = store.load(result.history)
            assert history.logs is not None
            events = history.logs.events
            assert {event.node for event in events if event.kind == "galera-not-primary"} <= {junior.name}
            assert [event.subject for event in events if event.kind == "fencing-requested"] == [junior.name]
            assert worst(result) <= 2 * node_lost(cloud)


@pytest.mark.parametrize(
    "stack",
    [pytest.param(name, marks=own_cloud(name, fence_proof=False, golden=False)) for name in ("keepalived", "endpoint")],
)
def test_without_pacemaker_rabbitmq_is_whole_after_every_freeze(cloud: Cloud, stack: str) -> None:
    for _ in range(RUNS):
        assert measure(cloud, find("freeze"), limit=math.inf).verdict == "pass"


@own_cloud("keepalived", fence_proof=False, golden=False)
class TestRedis:
    @pytest.mark.parametrize("name", WITH_REDIS)
    def test_the_sentinels_replace_a_half_dead_master_unless_it_is_only_slow(self, cloud: Cloud, name: str) -> None:
        (victim,) = survives(cloud, name)["victims"]
        assert (Targets(cloud).redis_master.name == victim) is (name == "redis-slow")
