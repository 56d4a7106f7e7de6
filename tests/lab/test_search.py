"""What the search does with failed trials, live. Its schedules are given, since chance takes hours to them."""

from __future__ import annotations

import pytest

from halab import Cloud
from halab.fault.explore import telling
from halab.fault.explore.laboratory import Laboratory
from halab.fault.explore.schedule import NODE, Harm, Role, Schedule, Step
from halab.fault.explore.search import Search
from halab.fault.explore.space import Agenda
from halab.fault.explore.trial import Attempt, Trial
from halab.screen.progress import Callback
from halab.status.limits import limits
from tests.lab.cloud import own_cloud, shipped

UNFLUSHED = "    settings: {galera: {mariadbd: {innodb_flush_log_at_trx_commit: 0}}}\n"
pytestmark = [
    pytest.mark.long("explore"),
    pytest.mark.timeout(3600),
    own_cloud("keepalived", shipped("keepalived") + UNFLUSHED, fence_proof=False),
]
KILLED_DATABASES = Step("database", Harm.KILL, Role.ALL)
KILLED_CACHE = Step("cache", Harm.KILL, Role.BYSTANDER)
#: More than any of these faults costs a probe.
OUTAGE = 300


class Given(Agenda):
    def __init__(self, cloud: Cloud, schedules: tuple[Schedule, ...]) -> None:
        super().__init__(cloud.topology, changed=(), seed=0)
        self._given = iter(schedules)

    def take(self) -> Schedule | None:
        return next(self._given, None)


def searched(cloud: Cloud, *schedules: Schedule) -> Search:
    """It is told of no settings, and so builds no control."""
    laboratory = Laboratory(cloud, (), 0, OUTAGE, Callback(lambda progress: print(progress.text)))
    trials: list[Trial] = []

    def run(attempt: Attempt) -> Trial:
        trials.append(laboratory.run(attempt))
        print(telling.progress(len(trials), trials[-1]))
        return trials[-1]

    search = Search(Given(cloud, schedules), (), limits(cloud.topology))
    search.run(run)
    return search


def test_two_owners_of_a_vip_in_a_partition_are_named_as_a_known_limitation(cloud: Cloud) -> None:
    search = searched(cloud, (Step(NODE, Harm.PARTITION, Role.OWNER),))
    assert [limit.name for limit in search.known] == ["VRRP partition"]
    assert not search.examined


def test_a_finding_loses_its_needless_step_and_a_like_failure_is_added_to_it(cloud: Cloud) -> None:
    padded, alike = (KILLED_CACHE, KILLED_DATABASES), (KILLED_DATABASES, KILLED_CACHE)
    (finding,) = searched(cloud, padded, alike).findings
    assert finding.schedule == (KILLED_DATABASES,)
    assert finding.also == (alike,)
    assert not finding.failed_before
