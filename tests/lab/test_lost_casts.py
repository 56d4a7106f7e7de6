"""oslo.messaging before 17.3 deletes a quorum queue whose consumer gets error 541 (Launchpad 2133389).

The trial has a consumer reconnect while its queue has no majority, and counts the confirmed casts that never arrive.
"""

from __future__ import annotations

import pytest
import yaml

from halab import Cloud
from halab.fault import Scenario, faults
from tests.lab.cli import LIMIT
from tests.lab.cloud import own_cloud, shipped
from tests.lab.support.casts import Casts

pytestmark = [pytest.mark.long, pytest.mark.timeout(LIMIT)]
#: Seconds in which casts pile up, and for which the majority is gone.
BACKLOG, GONE = 15, 75


def cloud_of(release: str) -> pytest.MarkDecorator:
    """With `ignore`, as in TripleO, the last member goes on accepting clients."""
    tree = yaml.safe_load(shipped("collapsed"))
    tree["config"]["halab:stack"] |= {
        "release": release,
        "settings": {"rabbitmq": {"cluster_partition_handling": "ignore"}},
    }
    return own_cloud("collapsed", yaml.safe_dump(tree), fence_proof=False, golden=False)


def lost_casts(cloud: Cloud) -> tuple[int, str]:
    """Their number, and the server's log."""
    survivor, *majority = (cloud.node(f"controller-{number}") for number in (1, 2, 3))
    casts = Casts(survivor, broker=majority[0])
    # A stopped unit would be restarted by Pacemaker; a stopped application looks to it like a paused member.
    stop = (faults.Script(node, "rabbitmqctl stop_app", undo="rabbitmqctl start_app") for node in reversed(majority))
    with Scenario(cloud, {"casts": casts}) as run:
        run.sleep(BACKLOG)
        with run.inject(faults.Together(stop)):
            run.sleep(GONE)
        run.wait_recovered(300)
        log = casts.log()
    track = run.history["casts"]
    lost = {request.value for request in track.ok} - set(track.final)
    print(f"[lab] {len(track.ok)} casts confirmed, {len(lost)} lost; 541: {log.count('(541)')}", log[-6000:])
    return len(lost), log


@cloud_of("2025.1")
def test_2025_1(cloud: Cloud) -> None:
    lost_casts(cloud)
