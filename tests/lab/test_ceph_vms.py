"""Ceph in emulated VMs, behind glance, cinder and nova."""

from dataclasses import replace

import pytest

from halab import Cloud
from halab.verify import volumes
from halab.verify.command import context
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud, sh

STACK = """
config:
  halab:stack:
    variant: collapsed
    trial: true
    roles:
      controller:
        count: 1
        memory: 4096
        vcpus: 2
        cluster: core
        membership: full
        services:
          [galera, rabbitmq, memcached, haproxy, keystone, glance, placement, nova, neutron, ovn, cinder, cinder-volume]
      compute: {count: 1, memory: 2048, cluster: core, membership: remote, services: [nova-compute]}
      storage: {count: 3, memory: 1536, disk: 24, services: [ceph]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy, cinder-volume]
"""
pytestmark = [
    pytest.mark.long("ceph-vms"),
    pytest.mark.timeout(4 * LIMIT),
    own_cloud("small", STACK, "qemu", fence_proof=False, golden=False, verify=False),
]


def test_an_instance_boots_from_ceph_and_writes_to_its_volume(cloud: Cloud) -> None:
    checks = replace(cli(cloud), timeout=2 * LIMIT).json("verify")["checks"]
    assert {check["check"] for check in checks if check["ok"]} >= {
        "nova: an instance boots and answers through its floating IP",
        "cinder: an instance writes to its volume",
    }
    assert sh(cloud, "storage-1", "rbd ls images")


def test_a_volume_is_read_and_written_while_a_node_is_off(cloud: Cloud) -> None:
    storage, checks = cloud.openstack().block_storage, context(cloud.connection)
    volume = storage.wait_for_status(storage.create_volume(size=1), "available", wait=600).id
    cloud.connection.wait(volumes.write(checks, volume, 0, "first"))
    cli(cloud).run("node", "off", "storage-3")
    cloud.connection.wait(volumes.write(checks, volume, 512, "later"))
    assert cloud.connection.wait(volumes.read(checks, volume, [0, 512], 5)) == ["first", "later"]
    cli(cloud).run("node", "on", "storage-3")
    cloud.wait_healthy(1200)
