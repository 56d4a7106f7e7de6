"""The faults that the default cloud can have in containers, apart from those of test_member_faults.py."""

from __future__ import annotations

import pytest

from halab import Cloud
from tests.lab.catalog import IN_CONTAINERS, OF_MEMBERS, outages, survives_and_is_noticed
from tests.lab.cli import LIMIT
from tests.lab.cloud import assert_survivors_were_told, own_cloud, sh

pytestmark = [
    pytest.mark.long("faults"),
    pytest.mark.timeout(LIMIT),
    own_cloud("collapsed", fence_proof=False, golden=False),
]


@pytest.mark.parametrize("name", [name for name in IN_CONTAINERS if name not in OF_MEMBERS])
def test_the_catalog_s_fault_is_survived(cloud: Cloud, name: str) -> None:
    result = survives_and_is_noticed(cloud, name)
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
