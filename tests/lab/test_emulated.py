"""A small cloud of emulated VMs: what lab hosts use, with its own kernels and with NFS."""

import time

import pytest

from halab import Cloud
from halab.backend.hypervisor.namespaces import in_network
from tests.lab.catalog import ON_VMS, survives
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import down, own_cloud, sh, was_verified
from tests.lab.support.clocks import worst_errors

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


pytestmark = [
    pytest.mark.long("vms"),
    pytest.mark.timeout(2 * LIMIT),
    own_cloud("small", STACK, "qemu", fence_proof=False),
]


def test_a_cloud_of_vms_comes_up_verified_and_after_a_down_comes_back_with_its_memory(cloud: Cloud) -> None:
    assert was_verified(cloud)
    assert "storage-1:" in sh(cloud, "controller-1", "findmnt --types nfs4")
    boot = sh(cloud, "controller-1", "cat /proc/sys/kernel/random/boot_id")
    down(cloud)
    assert cli(cloud).json("up", "--no-fence-proof", "--overcommit")["golden"]["from"]
    network = in_network(cli(cloud).hypervisor.holder())
    errors = worst_errors(network, [node.address for node in cloud.nodes], seconds=60)
    print(f"[lab] the clocks' worst errors in the minute after a restore: {errors}")
    assert max(errors) < 0.25
    cloud.wait_healthy(300)
    assert cloud.openstack().authorize()
    assert sh(cloud, "controller-1", "cat /proc/sys/kernel/random/boot_id") == boot


@pytest.mark.parametrize("name", [*reversed(ON_VMS), "network-lossy"])
def test_the_catalog_s_fault_is_survived(cloud: Cloud, name: str) -> None:
    """VMs lose packets by netem, and containers by halab's own relay."""
    result = survives(cloud, name, 1200)
    if name == "clock-jump":
        assert abs(int(sh(cloud, "controller-1", "date +%s")) - time.time()) < 600
    assert any(probe["failures"] for probe in result["probes"].values()), "the fault did nothing"
