"""The example `ceph`: resets, its faults, a rebuilt node, a snapshot, and tempest."""

import json

import pytest

from halab import Cloud
from halab.components.variant import Service
from halab.fault import Scenario, checkers, workloads
from halab.host.waiting import wait_for
from halab.verify import volumes
from halab.verify.command import context
from tests.lab import tempest
from tests.lab.catalog import WITH_CEPH, survives
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud, sh, undone
from tests.lab.incidents.health import status
from tests.lab.instances import assert_evacuated
from tests.lab.support.resets import assert_resets_to_both_baselines

pytestmark = [
    pytest.mark.long("ceph"),
    pytest.mark.timeout(2 * LIMIT),
    own_cloud("ceph", fence_proof=False, golden=False),
]


def test_after_its_tenants_work_a_reset_makes_the_cloud_equal_its_baseline(cloud: Cloud) -> None:
    assert_resets_to_both_baselines(cloud)


@pytest.mark.parametrize("name", WITH_CEPH)
def test_the_catalog_s_fault_loses_no_synced_block(cloud: Cloud, name: str) -> None:
    result = survives(cloud, name)
    assert [check["ok"] for check in result["checks"] if check["check"].startswith("ceph: ")] == [True]
    assert result["probes"]["disk"]["outage"] > 0 or name != "ceph-node-off"


def test_an_instance_is_evacuated_with_its_volume(cloud: Cloud) -> None:
    cloud.wait_healthy(300)
    with workloads.canary(cloud) as instance:
        assert_evacuated(cloud, instance)
        # The lost compute had a lock on the volume, which the new one has to break.
        writes = workloads.CanaryWrites(instance)
        with Scenario(cloud, {"disk": writes}) as run:
            run.sleep(5)
    assert run.check(checkers.no_lost_blocks("disk")).ok


def test_a_deleted_image_is_freed_when_its_last_clone_has_gone(cloud: Cloud) -> None:
    def trash() -> str:
        return sh(cloud, "storage-1", "rbd trash ls images")

    api = cloud.openstack()
    image = api.image.create_image("parent", data=b"x" * (1 << 20), disk_format="raw", container_format="bare")
    volume = api.block_storage.create_volume(size=1, image_id=image.id)
    api.block_storage.wait_for_status(volume, "available")
    api.image.delete_image(image)
    sh(cloud, "storage-1", "systemctl start halab-ceph-purge")
    assert image.id in trash()
    api.block_storage.delete_volume(volume)
    assert wait_for(lambda: image.id not in trash(), 300, 5)


def test_a_stopped_osd_degrades_the_cloud_and_no_other_node_is_replaced_meanwhile(cloud: Cloud) -> None:
    with undone(cloud, "storage-2", "systemctl stop ceph-osd", "systemctl start ceph-osd"):
        # The placement groups are inactive while they peer, and until the manager's next report.
        assert wait_for(lambda: status(cloud)["health"] == "degraded", 60)
        report = status(cloud)
        refusal = cli(cloud).run("replace", "storage-1", "--yes", code=2)
    cloud.wait_healthy(300)
    assert (report["reason"], report["troubles"][0]) == ("unit_stopped", "ceph on storage-2: ceph-osd is inactive")
    assert "ceph: without storage-1, only 1 of 3 members would be healthy" in refusal


def test_a_volume_survives_the_rebuild_of_every_node_and_a_snapshot(cloud: Cloud) -> None:
    storage = cloud.openstack().block_storage
    volume = storage.wait_for_status(storage.create_volume(size=1), "available").id
    cloud.connection.wait(volumes.write(context(cloud.connection), volume, 0, "saved"))
    for node in cloud.topology.running(Service.CEPH):
        cli(cloud).run("replace", node.name, "--yes")
    cli(cloud).run("snapshot", "save", "written")
    cloud.connection.wait(volumes.write(context(cloud.connection), volume, 0, "later"))
    cloud.restore("written")
    assert cloud.connection.wait(volumes.read(context(cloud.connection), volume, [0], 5)) == ["saved"]
    assert json.loads(sh(cloud, "storage-1", "ceph health --format json"))["status"] == "HEALTH_OK"
    cli(cloud).openstack(f"volume delete {volume}")


def test_tempest_s_smoke_tests_pass(cloud: Cloud) -> None:
    tempest.smoke_passes_with_logins(cli(cloud))


@pytest.mark.long("ceph-tempest")
def test_all_of_tempest_s_api_tests_of_identity_and_storage_pass(cloud: Cloud) -> None:
    areas = r"api\.(identity|image|object_storage|volume)\."
    statuses = list(tempest.passes(cli(cloud), "all", areas).values())
    assert statuses.count("excluded") <= len(statuses) / 100


@pytest.mark.long("ceph-tempest")
def test_every_test_that_the_interoperability_guideline_requires_passes(cloud: Cloud) -> None:
    assert set(tempest.passes(cli(cloud), "interop").values()) <= {"success", "absent"}
