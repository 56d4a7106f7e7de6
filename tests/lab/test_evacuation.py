"""The reference architectures' main feature on the smallest cloud that has it: an instance outlives its compute."""

from functools import partial

import pytest

from halab import Cloud
from halab.fault import faults, workloads
from halab.host.waiting import wait_for
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud, sh
from tests.lab.instances import assert_evacuated, assert_outlives

STACK = """
config:
  halab:stack:
    variant: collapsed
    trial: true
    roles:
      controller:
        count: 1
        memory: 3072
        cluster: core
        membership: full
        services: [galera, rabbitmq, memcached, haproxy, keystone, glance, placement, nova, neutron, ovn, evacuator]
      compute: {count: 2, memory: 1536, cluster: core, membership: remote, services: [nova-compute]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy, evacuator]
"""
#: A verification would boot a second instance.
pytestmark = [
    pytest.mark.thorough,
    pytest.mark.early(5),
    pytest.mark.timeout(LIMIT),
    own_cloud("evacuation", STACK, fence_proof=False, golden=False, verify=False),
]


def test_status_says_that_instances_are_emulated_and_why(cloud: Cloud) -> None:
    cloud.wait_healthy(600)
    assert "instances: emulated (containers have no /dev/kvm)" in cli(cloud).run("status")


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


def test_an_instance_outlives_a_blip_of_the_controller_and_then_the_power_loss_of_its_compute(cloud: Cloud) -> None:
    with workloads.canary(cloud) as instance:
        assert_outlives(cloud, instance, faults.LinkDown(cloud.node("controller-1")), 10)
        assert_evacuated(cloud, instance)
    said = sh(cloud, "controller-1", "journalctl --identifier halab-unanswered --output cat")
    assert set(said.splitlines()) > {f"compute-{number} answers again, and is not fenced" for number in (1, 2)}
    assert said.count("has not answered for 3 s, and is fenced") == 1
