"""A half-dead member costs clients at most twice what a lost node costs them, on the same machine."""

from __future__ import annotations

import itertools
import math

import pytest

from halab import Cloud
from halab.fault.catalog import core, find
from halab.fault.result import Result
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud
from tests.lab.support.half_dead import PAIRS, assert_only_its_victim_has_restarted, cut_link, measure, worst

pytestmark = [pytest.mark.long("cut"), pytest.mark.timeout(2 * LIMIT)]
RUNS = 5
COLLAPSED = own_cloud("collapsed", fence_proof=False, golden=False)
_NODE_LOST: dict[str, float] = {}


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
            assert_only_its_victim_has_restarted(result)

    @pytest.mark.parametrize("pair", PAIRS, ids=str)
    def test_a_cut_link_costs_one_node_once_and_galera_keeps_its_primary_component(
        self, cloud: Cloud, pair: tuple[int, int]
    ) -> None:
        limit = 2 * node_lost(cloud)
        for _ in range(4):
            assert worst(cut_link(cloud, pair, limit=limit)) <= limit


@pytest.mark.parametrize(
    "stack",
    [pytest.param(name, marks=own_cloud(name, fence_proof=False, golden=False)) for name in ("keepalived", "endpoint")],
)
def test_without_pacemaker_rabbitmq_is_whole_after_every_freeze(cloud: Cloud, stack: str) -> None:
    for _ in range(RUNS):
        assert measure(cloud, find("freeze"), limit=math.inf).verdict == "pass"
