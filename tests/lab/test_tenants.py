"""What the tenants of `instances` notice of trouble among the controllers."""

from __future__ import annotations

import time

import pytest

from halab import Cloud
from halab.fault import faults, targets, workloads
from halab.fault.catalog import core
from halab.fault.injection import Together
from halab.host.waiting import wait_for
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import sh, undone
from tests.lab.instances import INSTANCES, assert_outlives
from tests.lab.support.requests import assert_requests_succeed_without
from tests.lab.tenant import tenant

pytestmark = [pytest.mark.long("tenants"), pytest.mark.timeout(2 * LIMIT), INSTANCES]


def test_no_compute_is_fenced_after_a_blip_or_a_reset_of_all_controllers(cloud: Cloud) -> None:
    controllers = [cloud.node(name) for name in core(cloud.topology)]
    synced = (faults.Script(node, "sync --file-system /") for node in controllers)
    reset = Together([*synced, faults.PowerOff(controllers)], "all controllers reset")
    cloud.wait_healthy(600)
    with workloads.canary(cloud) as instance:
        for seconds in (3, 10, 60):
            assert_outlives(cloud, instance, faults.LinkDown(controllers), seconds)
        assert_outlives(cloud, instance, reset, 0)


def test_servers_and_volumes_are_created_while_the_owner_of_the_database_s_vip_stays_off(cloud: Cloud) -> None:
    """The benchmark `data-plane` loses each controller in turn."""
    cloud.wait_healthy(600)
    assert_requests_succeed_without(cloud, [targets.vip_owner(cloud).name])


def test_what_no_scheduler_ever_places_ends_in_an_error_and_can_be_deleted(cloud: Cloud) -> None:
    """The casts are dropped from their queues, as if a lost controller had taken them."""
    cloud.wait_healthy(600)
    controllers, workers = core(cloud.topology), "nova-conductor cinder-scheduler"
    with tenant(cloud) as user:
        try:
            for node in controllers:
                sh(cloud, node, f"systemctl stop {workers}")
            requests = [user.request("server"), user.request("volume")]
            purge = "rabbitmqctl purge_queue -p nova conductor; rabbitmqctl purge_queue -p cinder cinder-scheduler"
            time.sleep(10)
            sh(cloud, controllers[0], purge)
        finally:
            for node in controllers:
                sh(cloud, node, f"systemctl start --no-block {workers}")
        endings = [request.result() for request in requests]
    print("[lab]", *endings)
    assert [ending.status for ending in endings] == ["ERROR", "error"]
    assert all(ending.seconds <= 180 for ending in endings)
    assert not any("Traceback" in sh(cloud, node, "journalctl --unit nova-unplaced") for node in controllers)


def test_status_lists_a_volume_that_is_stuck_and_stays_healthy(cloud: Cloud) -> None:
    cloud.wait_healthy(600)
    storage = cloud.openstack().block_storage
    volume = storage.wait_for_status(storage.create_volume(size=1), "available").id
    an_hour_ago = "updated_at = UTC_TIMESTAMP() - INTERVAL 1 HOUR"
    change = f"mysql -e \"UPDATE cinder.volumes SET status = '{{}}', {an_hour_ago} WHERE id = '{volume}'\""
    with undone(cloud, "controller-1", change.format("extending"), change.format("available")):
        assert wait_for(lambda: cloud.status().stuck, 30)
        assert f"stuck: volume {volume} has been extending for 1 h" in cli(cloud).run("status")
    storage.delete_volume(volume)
