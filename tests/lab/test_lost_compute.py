"""A cloud that runs instances, and loses a compute."""

import json
from collections.abc import Iterator

import pytest

from halab.components.services.cloud import GUEST
from halab.components.variant import Service
from halab.host.waiting import wait_for
from tests.lab.cloud import LIMIT, Cloud, described, shipped
from tests.lab.incidents.health import follow, members, status

pytestmark = [pytest.mark.long, pytest.mark.timeout(2 * LIMIT)]


@pytest.fixture(scope="module")
def cloud() -> Iterator[Cloud]:
    with described("instances", shipped("instances")) as made:
        assert made.json("up", "--no-fence-proof", "--no-golden", "--overcommit")["checks"]
        yield made
        made.down()


def test_status_finds_stopped_workers(cloud: Cloud) -> None:
    cloud.becomes_healthy()
    workers = "heat-engine neutron-periodic-workers neutron-ovn-maintenance-worker"
    nodes = [node.name for node in cloud.workspace.topology.running(Service.HEAT)]
    try:
        for node in nodes:
            cloud.ssh(node, f"systemctl stop {workers}")
        report = status(cloud)
    finally:
        for node in nodes:
            cloud.ssh(node, f"systemctl start {workers}")
    cloud.becomes_healthy()
    assert (report["health"], report["reason"]) == ("failed", "unit_stopped")
    assert members(report, "heat") == members(report, "neutron") == dict.fromkeys(nodes, "unit_stopped")


def test_status_finds_a_worker_that_runs_but_is_down_in_its_service_list(cloud: Cloud) -> None:
    change = "--os-compute-api-version 2.53 compute service set compute-2 nova-compute"
    cloud.openstack(f"{change} --down")
    try:
        report = status(cloud)
    finally:
        cloud.openstack(f"{change} --up")
    cloud.becomes_healthy()
    assert members(report, "nova-compute") == {"compute-1": None, "compute-2": "not_reporting"}


def test_the_api_refuses_a_volume_snapshot_which_could_only_fail(cloud: Cloud) -> None:
    cloud.openstack("volume create --size 1 one")
    assert "volume:create_snapshot" in cloud.openstack("volume snapshot create --volume one never", code=1)


def test_a_cold_migration_and_a_resize_move_an_instance(cloud: Cloud) -> None:
    host = "server show cold -f value -c OS-EXT-SRV-ATTR:host"
    # The tiny guest ignores the power button, for which nova would wait a minute.
    cloud.openstack(f"image set --property os_shutdown_timeout=1 {GUEST}")
    cloud.openstack(f"server create --image {GUEST} --flavor {GUEST} --no-network --wait cold")
    before = cloud.openstack(host)
    cloud.openstack("server migrate --wait cold")
    assert {before, cloud.openstack(host)} == {"compute-1", "compute-2"}
    cloud.openstack("server migration confirm cold")
    flavor = json.loads(cloud.openstack(f"flavor show -f json {GUEST}"))
    cloud.openstack(f"flavor create --ram {flavor['ram'] + 32} --disk {flavor['disk']} larger")
    assert wait_for(lambda: cloud.openstack("server show cold -f value -c status") == "ACTIVE", 120)
    cloud.openstack("server resize --flavor larger --wait cold")
    assert "larger" in cloud.openstack("server show cold -f value -c flavor")
    cloud.openstack("server delete --wait cold")


def test_status_names_an_instance_whose_evacuation_failed_until_it_is_deleted(cloud: Cloud) -> None:
    service = "--os-compute-api-version 2.53 compute service set {} nova-compute"
    source, other = service.format("compute-1"), service.format("compute-2")
    cloud.openstack(f"{other} --disable")
    try:
        cloud.openstack(f"server create --image {GUEST} --flavor {GUEST} --no-network --wait stranded")
        cloud.openstack(f"{source} --down")
        cloud.openstack("server evacuate stranded")
        assert wait_for(lambda: cloud.openstack("server show stranded -f value -c status") == "ERROR", 120)
    finally:
        cloud.openstack(f"{source} --up")
        cloud.openstack(f"{other} --enable")
    assert wait_for(lambda: status(cloud)["reason"] == "instance_stranded", 120)
    report = status(cloud)
    assert report["health"] == "degraded"
    assert report["troubles"][0].startswith("instance stranded (")
    assert "evacuate" in follow(cloud, report)
    cloud.openstack("server delete --wait stranded")
    cloud.becomes_healthy()


def test_an_instance_answers_on_the_other_compute_after_its_own_was_switched_off(cloud: Cloud) -> None:
    cut, result = cloud.json("fault", "run", "storage-cut", "compute-off", "--no-restore", "--limit", "600")["results"]
    assert "NFS" in cut["limitation"]
    assert not result["limitation"]
    assert list(result["fenced"]) == result["victims"]
    assert result["probes"]["instance"]["outage"] > 0
    assert result["lost"] == 0
