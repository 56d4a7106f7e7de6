"""The reference architectures' main feature on the smallest cloud that has it: an instance outlives its compute."""

import pytest

from halab import Cloud
from halab.fault import Scenario, faults, workloads
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud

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
    pytest.mark.timeout(LIMIT),
    own_cloud("evacuation", STACK, fence_proof=False, golden=False, verify=False),
]


def test_status_says_that_instances_are_emulated_and_why(cloud: Cloud) -> None:
    cloud.wait_healthy(600)
    assert "instances: emulated (containers have no /dev/kvm)" in cli(cloud).run("status")


def test_an_instance_answers_from_the_other_compute_after_its_own_has_lost_power(cloud: Cloud) -> None:
    nova = cloud.openstack().compute
    with workloads.canary(cloud) as instance:
        victim = cloud.node(nova.get_server(instance.server).compute_host)
        with Scenario(cloud, {"instance": workloads.CanaryRequests(instance)}) as run:
            with run.inject(faults.PowerOff(victim)):
                run.wait_fenced(victim)
            run.wait_recovered()
        server = nova.get_server(instance.server)
    assert server.status == "ACTIVE"
    assert {victim.name, server.compute_host} == {"compute-1", "compute-2"}
    boot_ids = {request.value for request in run.history["instance"].ok}
    assert len(boot_ids) == 2
