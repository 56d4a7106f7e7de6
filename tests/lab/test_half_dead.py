"""What becomes of half-dead members. The benchmarks `hung` and `cut` measure what they cost."""

from __future__ import annotations

import math

import pytest

from halab import Cloud
from halab.fault.catalog import find
from halab.fault.targets import Targets
from tests.lab.catalog import WITH_REDIS, survives
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud
from tests.lab.support.half_dead import PAIRS, assert_only_its_victim_has_restarted, cut_link, measure

pytestmark = [pytest.mark.long("half-dead"), pytest.mark.timeout(LIMIT)]


@own_cloud("collapsed", fence_proof=False, golden=False)
class TestWithPacemaker:
    def test_another_member_takes_the_writes_while_the_writer_still_hangs(self, cloud: Cloud) -> None:
        hang = find("database-hang")
        assert 0 < measure(cloud, hang, limit=math.inf).measured("database") < hang.lasts / 2

    def test_a_broker_whose_cluster_port_is_blocked_pauses_and_no_other_restarts(self, cloud: Cloud) -> None:
        assert_only_its_victim_has_restarted(measure(cloud, find("queue-port-cut"), limit=math.inf))

    @pytest.mark.parametrize("pair", PAIRS, ids=str)
    def test_a_cut_link_costs_one_node_once_and_galera_keeps_its_primary_component(
        self, cloud: Cloud, pair: tuple[int, int]
    ) -> None:
        cut_link(cloud, pair, limit=math.inf)


@own_cloud("endpoint", fence_proof=False, golden=False)
def test_without_pacemaker_rabbitmq_is_whole_after_a_freeze(cloud: Cloud) -> None:
    """test_outages.py freezes a node of `keepalived`."""
    assert measure(cloud, find("freeze"), limit=math.inf).verdict == "pass"


@own_cloud("keepalived", fence_proof=False, golden=False)
class TestRedis:
    @pytest.mark.parametrize("name", WITH_REDIS)
    def test_the_sentinels_replace_a_half_dead_master_unless_it_is_only_slow(self, cloud: Cloud, name: str) -> None:
        (victim,) = survives(cloud, name)["victims"]
        assert (Targets(cloud).redis_master.name == victim) is (name == "redis-slow")
