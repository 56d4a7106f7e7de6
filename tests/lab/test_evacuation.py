"""The reference architectures' main feature on the smallest cloud that has it: an instance outlives its compute.

The tests share that instance, and run in order.
"""

import math
from functools import partial

import pytest

from halab import Cloud
from halab.components.services import cinder_volume
from halab.components.services.nfs import CINDER_ID
from halab.fault import faults, workloads
from halab.host.probe import virt_type
from halab.host.waiting import wait_for
from halab.verify.checks.instances import answering
from halab.verify.client import User
from halab.verify.command import context
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud, sh, undone
from tests.lab.day_two import hosts, leak_an_allocation, services_that_list, undisturbed
from tests.lab.incidents.health import follow, members, status
from tests.lab.instances import (
    ONE_CONTROLLER,
    assert_a_snapshot_keeps_a_volume_s_content,
    assert_evacuated,
    assert_outlives,
)
from tests.lab.support.own_changes import UP, change
from tests.lab.tenants_data import observe

#: A verification would boot a second instance.
pytestmark = [
    pytest.mark.thorough,
    pytest.mark.early(5),
    pytest.mark.timeout(LIMIT),
    own_cloud("evacuation", ONE_CONTROLLER, fence_proof=False, golden=False, verify=False),
]


@pytest.fixture(scope="module")
def booted() -> list[tuple[object, workloads.Canary]]:
    """The canary, with the block that is never left: it goes with the cloud."""
    return []


@pytest.fixture
def instance(cloud: Cloud, booted: list[tuple[object, workloads.Canary]]) -> workloads.Canary:
    if not booted:
        block = workloads.canary(cloud)
        booted.append((block, block.__enter__()))
    return booted[0][1]


def test_only_computes_have_the_host_s_kvm_and_only_if_it_works(cloud: Cloud) -> None:
    cloud.wait_healthy(600)
    works = virt_type(cli(cloud).workspace.state).kvm
    having = [node.name for node in cloud.nodes if sh(cloud, node.name, "find /dev -name kvm")]
    assert having == (["compute-1", "compute-2"] if works else [])
    said = "on KVM" if works else "emulated (the host has no KVM that works)"
    assert f"instances: {said}" in cli(cloud).run("status")


def test_a_new_compute_has_started_once_and_gets_libvirt_s_events(cloud: Cloud) -> None:
    log = sh(cloud, "compute-1", "journalctl --unit nova-compute --output cat")
    assert (log.count("Starting compute node"), "does not support events" in log) == (1, False)


@pytest.mark.parametrize(("node", "user"), [("controller-1", "cinder"), ("compute-1", "nova")])
def test_sudo_tells_rootwrap_not_to_load_eventlet_s_resolver(cloud: Cloud, node: str, user: str) -> None:
    sh(cloud, node, "visudo --check --strict")
    assert "env_keep+=EVENTLET_NO_GREENDNS" in sh(cloud, node, f"sudo --list --other-user {user}")


def test_open_vswitch_goes_before_the_other_services_of_a_compute(cloud: Cloud) -> None:
    listing = sh(cloud, "compute-1", "ps --no-headers -o comm,nice -C ovs-vswitchd,sshd")
    niceness = dict(line.split() for line in listing.splitlines())
    assert niceness == {"ovs-vswitchd": "-10", "sshd": "0"}


def test_neutron_reads_its_hash_ring_for_each_event_and_a_silent_member_leaves_it(cloud: Cloud) -> None:
    """The gateway, which has no neutron, stands for a lost controller."""
    sql = partial(cloud.sql, node="controller-1")
    sql("INSERT INTO neutron.ovn_hash_ring VALUES ('lost', 'mechanism_driver', 'gateway-1', NOW(), UTC_TIMESTAMP())")
    members = "SELECT hostname FROM neutron.ovn_hash_ring WHERE updated_at > UTC_TIMESTAMP() - INTERVAL 120 SECOND"
    assert wait_for(lambda: sql(members) == [("controller-1",)], 60)
    # Only a neutron that does not cache the ring counts the members of its own host.
    counts = "SELECT 1 FROM mysql.general_log WHERE argument LIKE 'SELECT ovn_hash_ring%ovn_hash_ring.hostname = %'"
    network = cloud.openstack().network
    sql("SET GLOBAL log_output = 'TABLE', GLOBAL general_log = ON")
    try:
        network.delete_network(network.create_network(name="events"))
        assert wait_for(lambda: len(sql(counts)) > 2, 60)
    finally:
        sql("SET GLOBAL general_log = OFF")


def test_status_and_a_repair_find_a_stopped_libvirt(cloud: Cloud) -> None:
    sh(cloud, "compute-2", "systemctl stop 'libvirtd*.socket' libvirtd")
    report = status(cloud)
    assert (report["health"], members(report, "nova-compute")) == (
        "degraded",
        {"compute-1": None, "compute-2": "request_failed"},
    )
    assert report["troubles"][0].startswith("nova-compute on compute-2: libvirt does not answer: ")
    assert report["next"].startswith("./halab up --repair")
    assert wait_for(lambda: cloud.sql("SELECT 1 FROM nova.services WHERE disabled"), 60, 0.5)
    assert "repaired: compute-2: libvirtd.service is stopped" in cli(cloud).run(*UP, "--no-verify", "--repair")
    assert cloud.sql("SELECT 1 FROM nova.services WHERE disabled") == []
    cloud.wait_healthy(120)


def test_status_fails_if_cinder_cannot_write_to_its_export(cloud: Cloud) -> None:
    export = cinder_volume.EXPORT
    damage, repair = (
        f"chown 0:0 {export}; chmod 755 {export}",
        f"chown {CINDER_ID}:{CINDER_ID} {export}; chmod 2770 {export}",
    )
    with undone(cloud, "storage-1", damage, repair):
        report = status(cloud)
    assert (report["health"], report["reason"]) == ("failed", "store_read_only")
    assert report["troubles"][0].startswith("cinder-volume on controller-1: cannot write to /var/lib/cinder/mnt/")


def test_an_instance_outlives_a_blip_of_the_controller_and_then_the_power_loss_of_its_compute(
    cloud: Cloud, instance: workloads.Canary
) -> None:
    assert_outlives(cloud, instance, faults.LinkDown(cloud.node("controller-1")), 10)
    assert_evacuated(cloud, instance)
    said = sh(cloud, "controller-1", "journalctl --identifier halab-unanswered --output cat")
    assert set(said.splitlines()) > {f"compute-{number} answers again, and is not fenced" for number in (1, 2)}
    assert said.count("has not answered for 3 s, and is fenced") == 1


def test_a_disabled_compute_is_reported_and_the_other_is_then_not_removed(
    cloud: Cloud, instance: workloads.Canary
) -> None:
    assert hosts(cloud, [instance]) == ["compute-2"]
    nova = cloud.openstack().compute
    (service,) = nova.services(host="compute-1")
    nova.disable_service(service, disabled_reason="new disks")
    report = status(cloud)
    assert (report["health"], report["troubles"]) == (
        "degraded",
        [
            "nova-compute on compute-1: nova-compute is disabled in nova: new disks",
            "if compute-2 were lost, 1 server would have nowhere to go: compute-1 is disabled",
        ],
    )
    change(cli(cloud), "roles: {compute: {count: 1}}")
    assert f"({instance.server}) cannot leave compute-2: compute-1 is disabled" in cli(cloud).run(*UP, code=2)
    assert "compute-2" in cli(cloud).containers()
    follow(cloud, report)


def test_a_compute_is_removed_after_its_instance_has_moved_live_and_is_forgotten(
    cloud: Cloud, instance: workloads.Canary
) -> None:
    leak_an_allocation(cloud, "compute-2")
    with undisturbed(cloud, [instance], most_lost=math.inf):
        output = cli(cloud).run(*UP, "--no-verify")
    print(output)
    assert f"({instance.server}) has moved live from compute-2 to compute-1" in output
    assert services_that_list(cloud, "compute-2") == set() != services_that_list(cloud, "compute-1")
    cloud.wait_healthy(120)


def test_a_reset_needs_a_baseline_of_this_stack_and_then_brings_a_deleted_instance_back(
    cloud: Cloud, instance: workloads.Canary
) -> None:
    assert "node compute-2 is missing" in cli(cloud).run("reset", "--yes", code=2)
    cli(cloud).run("reset", "--mark")
    expected, api = observe(cloud, has_booted=True), cloud.openstack()
    api.compute.delete_server(instance.server)
    api.network.create_network(name="later")
    assert_a_snapshot_keeps_a_volume_s_content(cloud)
    assert cli(cloud).reset()["restored"] == ""
    cloud.connection.wait(answering(User(context(cloud.connection)), instance.server, instance.address))
    assert observe(cloud, has_booted=True) == expected
