"""A cloud that runs instances, and loses a compute."""

import json
from contextlib import suppress

import pytest
from urllib3.exceptions import HTTPError

from halab import Cloud
from halab.components.services.cloud import GUEST
from halab.components.variant import Service
from halab.fault import Scenario, faults, targets, workloads
from halab.fault.catalog import find
from halab.host.waiting import wait_for
from tests.lab import tempest
from tests.lab.catalog import WITH_INSTANCES, survives
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud, sh
from tests.lab.incidents.health import follow, members, status

pytestmark = [
    pytest.mark.long("instances"),
    pytest.mark.timeout(2 * LIMIT),
    own_cloud("instances", fence_proof=False, golden=False),
]


def test_status_finds_stopped_workers(cloud: Cloud) -> None:
    cloud.wait_healthy(300)
    workers = "heat-engine neutron-periodic-workers neutron-ovn-maintenance-worker"
    nodes = [node.name for node in cloud.topology.running(Service.HEAT)]
    try:
        for node in nodes:
            sh(cloud, node, f"systemctl stop {workers}")
        report = status(cloud)
    finally:
        for node in nodes:
            sh(cloud, node, f"systemctl start {workers}")
    cloud.wait_healthy(300)
    assert (report["health"], report["reason"]) == ("failed", "unit_stopped")
    assert members(report, "heat") == members(report, "neutron") == dict.fromkeys(nodes, "unit_stopped")


def test_status_finds_a_compute_that_runs_but_is_forced_down(cloud: Cloud) -> None:
    change = "--os-compute-api-version 2.53 compute service set compute-2 nova-compute"
    cli(cloud).openstack(f"{change} --down")
    try:
        report = status(cloud)
    finally:
        cli(cloud).openstack(f"{change} --up")
    cloud.wait_healthy(300)
    assert members(report, "nova-compute") == {"compute-1": None, "compute-2": "forced_down"}


def test_the_api_refuses_a_volume_snapshot_which_could_only_fail(cloud: Cloud) -> None:
    cli(cloud).openstack("volume create --size 1 one")
    assert "volume:create_snapshot" in cli(cloud).openstack("volume snapshot create --volume one never", code=1)


def test_a_cold_migration_and_a_resize_move_an_instance(cloud: Cloud) -> None:
    host = "server show cold -f value -c OS-EXT-SRV-ATTR:host"
    cli(cloud).openstack(f"server create --image {GUEST} --flavor {GUEST} --no-network --wait cold")
    before = cli(cloud).openstack(host)
    cli(cloud).openstack("server migrate --wait cold")
    assert {before, cli(cloud).openstack(host)} == {"compute-1", "compute-2"}
    cli(cloud).openstack("server migration confirm cold")
    flavor = json.loads(cli(cloud).openstack(f"flavor show -f json {GUEST}"))
    cli(cloud).openstack(f"flavor create --ram {flavor['ram'] + 32} --disk {flavor['disk']} larger")
    assert wait_for(lambda: cli(cloud).openstack("server show cold -f value -c status") == "ACTIVE", 120)
    cli(cloud).openstack("server resize --flavor larger --wait cold")
    assert "larger" in cli(cloud).openstack("server show cold -f value -c flavor")
    cli(cloud).openstack("server delete --wait cold")


def test_status_names_an_instance_whose_evacuation_failed_until_it_is_deleted(cloud: Cloud) -> None:
    service = "--os-compute-api-version 2.53 compute service set {} nova-compute"
    source, other = service.format("compute-1"), service.format("compute-2")
    cli(cloud).openstack(f"{other} --disable")
    try:
        cli(cloud).openstack(f"server create --image {GUEST} --flavor {GUEST} --no-network --wait stranded")
        cli(cloud).openstack(f"{source} --down")
        cli(cloud).openstack("server evacuate stranded")
        assert wait_for(lambda: cli(cloud).openstack("server show stranded -f value -c status") == "ERROR", 120)
    finally:
        cli(cloud).openstack(f"{source} --up")
        cli(cloud).openstack(f"{other} --enable")
    assert wait_for(lambda: status(cloud)["reason"] == "instance_stranded", 120)
    report = status(cloud)
    assert report["health"] == "degraded"
    assert report["troubles"][0].startswith("instance stranded (")
    assert "evacuate" in follow(cloud, report)
    cli(cloud).openstack("server delete --wait stranded")
    cloud.wait_healthy(300)


def test_libvirt_sets_up_the_tap_of_a_new_instance_that_open_vswitch_has_left_down(cloud: Cloud) -> None:
    """The race itself is rare. A hook that runs before halab's has its effect."""
    hook = "/etc/libvirt/hooks/qemu.d/00-taps-down"
    down = """[ "$2" != started ] || ip link set dev "$(grep -o 'tap[0-9a-f-]*' | head -n 1)" down"""
    cloud.node("compute-1").run(f"cat >{hook} <<'END'\n#!/bin/sh\n{down} && touch /run/taps-$2\nEND\nchmod +x {hook}")
    try:
        with workloads.canary(cloud):
            assert sh(cloud, "compute-1", "ls /run/taps-started")
    finally:
        sh(cloud, "compute-1", f"rm {hook}")


def test_an_instance_has_its_network_when_its_qemu_starts_again_on_the_same_port(cloud: Cloud) -> None:
    with workloads.canary(cloud) as canary, cloud.network():
        probe = workloads.CanaryRequests(canary)
        probe.setup(cloud)
        before = probe.invoke(0)
        virsh = "virsh --connect qemu:///system"
        host = cloud.openstack().compute.get_server(canary.server).compute_host
        sh(cloud, host, f"{virsh} destroy {canary.server} && {virsh} start {canary.server}")

        def has_rebooted() -> bool:
            with suppress(HTTPError):
                return probe.invoke(1) != before
            return False

        assert wait_for(has_rebooted, 120)


def test_tempest_s_smoke_tests_pass(cloud: Cloud) -> None:
    tempest.smoke_passes_with_logins(cli(cloud))


def test_the_smoke_tests_of_the_apis_pass_while_a_controller_is_off(cloud: Cloud) -> None:
    victim = targets.galera_writer(cloud)
    with Scenario(cloud, {"sql": workloads.SqlInserts()}) as run:
        with run.inject(faults.PowerOff(victim, stay_off=True)):
            run.sleep(30)  # until the VIPs and cinder-volume have moved
            tempest.passes(cli(cloud), "smoke", r"^tempest\.api\.")
            assert not victim.power_state().runs
        run.wait_recovered()


@pytest.mark.parametrize("name", WITH_INSTANCES)
def test_the_catalog_s_fault_is_survived(cloud: Cloud, name: str) -> None:
    result = survives(cloud, name, 900)
    assert "instance" in result["probes"]
    assert ({"port", "volume", "server"} <= result["probes"].keys()) == find(name).lifecycles
    assert ("NFS" in result["limitation"]) is (name == "storage-cut")
    if result["fenced"] and name != "migration-target-off":
        assert result["probes"]["instance"]["outage"] > 0
    if name == "gateway-off":
        assert result["probes"]["peer"]["lost"] == 0
