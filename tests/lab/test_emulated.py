"""A small cloud of emulated VMs: what lab hosts use, with its own kernels and with NFS."""

import pytest

from tests.lab.cloud import LIMIT, described

STACK = """
config:
  halab:stack:
    variant: collapsed
    trial: true
    roles:
      controller:
        count: 1
        memory: 1536
        cluster: core
        membership: full
        services: [galera, rabbitmq, memcached, haproxy, keystone, glance]
      storage: {count: 1, services: [nfs]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy]
"""


@pytest.mark.long
@pytest.mark.timeout(2 * LIMIT)
def test_a_cloud_of_vms_comes_up_verified_and_after_a_down_comes_back_with_its_memory() -> None:
    with described("small", STACK, "qemu") as cloud:
        assert cloud.json("up", "--no-fence-proof", "--overcommit")["checks"]
        assert "storage-1:" in cloud.ssh("controller-1", "findmnt --types nfs4")
        boot = cloud.ssh("controller-1", "cat /proc/sys/kernel/random/boot_id")
        cloud.down()
        assert cloud.json("up", "--no-fence-proof", "--overcommit")["golden"]["from"]
        cloud.token()
        assert cloud.ssh("controller-1", "cat /proc/sys/kernel/random/boot_id") == boot
        cloud.down()
