"""oslo.messaging before 17.3 deletes a quorum queue whose consumer gets error 541 (Launchpad 2133389).

The trial has a consumer reconnect while its queue has no majority, and counts the confirmed casts that never arrive.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

import pytest
import yaml

from halab import Cloud
from halab.fault import Scenario, faults
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud, sh, shipped
from tests.lab.support.casts import Casts

pytestmark = [pytest.mark.long("imports"), pytest.mark.timeout(LIMIT)]
#: Seconds in which casts pile up, and for which the majority is gone. The error comes after a minute without it.
BACKLOG, GONE = 15, 150
MAINTENANCE = "crm_attribute --name maintenance-mode"


def cloud_of(release: str) -> pytest.MarkDecorator:
    """With `ignore`, as in TripleO, the last member goes on accepting clients."""
    tree = yaml.safe_load(shipped("collapsed"))
    tree["config"]["halab:stack"] |= {
        "release": release,
        "settings": {"rabbitmq": {"cluster_partition_handling": "ignore"}},
    }
    return own_cloud("collapsed", yaml.safe_dump(tree), fence_proof=False, golden=False)


@dataclass(frozen=True)
class Seen:
    """`errors`: how often the broker failed a consumer. `deletions`: how often it then deleted a queue.

    `lost`: the confirmed casts that never arrived. `queued`: those that were still in their queue at the end.
    """

    errors: int
    deletions: int
    confirmed: int
    lost: int
    queued: int


def without_majority(cloud: Cloud) -> Seen:
    """An operator stops two members, in maintenance mode, so that Pacemaker does not start them again."""
    survivor, *majority = (cloud.node(f"controller-{number}") for number in (1, 2, 3))
    casts = Casts(survivor, broker=majority[0])
    maintenance = faults.Script(survivor, f"{MAINTENANCE} --update true; sleep 2", undo=f"{MAINTENANCE} --delete")
    stops = (faults.Script(node, "rabbitmqctl stop_app", undo="rabbitmqctl start_app") for node in reversed(majority))
    with Scenario(cloud, {"casts": casts}) as run:
        run.sleep(BACKLOG)
        with run.inject(faults.Together([maintenance, *stops])):
            run.sleep(GONE)
        run.wait_recovered(120)
    track, log = run.history["casts"], sh(cloud, survivor.name, "journalctl --unit=rabbitmq-server --output=cat")
    queues = sh(cloud, survivor.name, "rabbitmqctl --quiet list_queues --no-table-headers name messages")
    seen = Seen(
        errors=log.count("{'basic.consume',0,"),
        deletions=log.count("Attempting force delete"),
        confirmed=len(track.ok),
        queued=sum(int(count) for count in re.findall(r"^halab-rpc-probe\t(\d+)", queues, re.MULTILINE)),
        lost=len({request.value for request in track.ok} - set(track.final)),
    )
    print(f"[lab] {seen}; {queues}")
    assert seen.errors
    return seen


@cloud_of("2025.1")
def test_2025_1_deletes_a_queue_that_has_lost_its_majority(cloud: Cloud) -> None:
    assert without_majority(cloud).deletions


@cloud_of("2026.2")
def test_2026_2_keeps_that_queue_and_its_casts(cloud: Cloud) -> None:
    seen = without_majority(cloud)
    assert (seen.deletions, seen.lost) == (0, 0)
