"""Every fault of the catalog that the default cloud can have in containers."""

from __future__ import annotations

import pytest

from halab import Cloud
from tests.lab.catalog import IN_CONTAINERS, outages, survives
from tests.lab.cli import LIMIT
from tests.lab.cloud import assert_survivors_were_told, own_cloud, sh

pytestmark = [
    pytest.mark.long("faults"),
    pytest.mark.timeout(LIMIT),
    own_cloud("collapsed", fence_proof=False, golden=False),
]
#: For each fault that clients must notice, a probe that does. Otherwise the fault may have done nothing.
NOTICED = {
    **dict.fromkeys(("vip-owner-off", "network-cut", "freeze", "all-off", "all-reset", "network-lossy"), "ping"),
    **dict.fromkeys(("member-off", "database-kill", "partition", "proxy-hang", "vip-owner-lost"), "database"),
    **dict.fromkeys(("queue-kill", "queue-restart"), "message"),
}


@pytest.mark.parametrize("name", IN_CONTAINERS)
def test_the_catalog_s_fault_is_survived(cloud: Cloud, name: str) -> None:
    result = survives(cloud, name)
    if name in NOTICED:
        assert result["probes"][NOTICED[name]]["failures"] > 0
    if name in ("member-off", "corosync-kill"):
        assert list(result["fenced"]) == result["victims"]
        assert "database writer" not in result["held"][result["victims"][0]]
    if name == "node-lost":
        assert_survivors_were_told(cloud, result["victims"][0], result["began"])
    if name == "vip-owner-lost":
        assert min(result["fenced"].values()) >= 180, "the victim stayed off"
        assert outages(result)["rpc"] < 60, "without the fencing's notice, oslo.messaging waits for its heartbeat"


def test_a_rabbitmq_whose_quorum_queues_have_stopped_is_reported_and_restarted(cloud: Cloud) -> None:
    """A full disk does this to a VM in some runs of `disk-full`."""
    cloud.wait_healthy(600)
    before = sh(cloud, "controller-2", "pgrep beam.smp")
    sh(cloud, "controller-2", "crm_resource --resource rabbitmq-clone --meta --set-parameter maintenance -v true")
    try:
        sh(cloud, "controller-2", "rabbitmqctl eval 'ra_system:stop(quorum_queues).'")
        (service,) = (service for service in cloud.status().services if service.service == "rabbitmq")
        assert [member.reason for member in service.members] == [None, "queues_stopped", None]
    finally:
        sh(cloud, "controller-2", "crm_resource --resource rabbitmq-clone --meta --delete-parameter maintenance")
    cloud.wait_healthy(180)
    assert sh(cloud, "controller-2", "pgrep beam.smp") != before
