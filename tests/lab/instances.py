"""The clouds that evacuate instances, and what a running instance must survive."""

from __future__ import annotations

from typing import Any

from halab import Cloud
from halab.fault import Fault, Scenario, checkers, faults, workloads
from halab.fault.catalog import core
from halab.verify import volumes
from halab.verify.command import context
from tests.lab.cloud import own_cloud

#: The files of the part `tenants` share this cloud.
INSTANCES = own_cloud("instances", fence_proof=False, golden=False)
ONE_CONTROLLER = """
config:
  halab:stack:
    variant: collapsed
    trial: true
    roles:
      controller:
        count: 1
        memory: 3584
        cluster: core
        membership: full
        services:
          [galera, rabbitmq, memcached, haproxy, keystone, glance, placement, nova, neutron, ovn, evacuator, cinder,
           cinder-volume]
      compute: {count: 2, memory: 1536, cluster: core, membership: remote, services: [nova-compute]}
      storage: {count: 1, services: [nfs]}
      gateway: {count: 1, services: [gateway]}
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy, evacuator, cinder-volume]
"""


def assert_outlives(cloud: Cloud, instance: workloads.Canary, fault: Fault, seconds: float) -> None:
    """A fault of the control plane: no compute is fenced, and the instance does not restart."""
    load = {"instance": workloads.CanaryRequests(instance), "hosts": workloads.CanaryHosts(instance)}
    with Scenario(cloud, load) as run:
        with run.inject(fault):
            run.sleep(seconds)
        run.wait_recovered(900)
    survived = checkers.instance_survived("instance", "hosts")
    report = run.check(checkers.recovered, checkers.only_fenced(*core(cloud.topology)), survived)
    print(f"[lab] {fault} for {seconds} s; ended after {run.clock():.0f} s\n{report}")
    assert report.ok


def assert_evacuated(cloud: Cloud, instance: workloads.Canary) -> None:
    """Its compute loses power, and it answers again from the other compute."""
    nova = cloud.openstack().compute
    victim = cloud.node(nova.get_server(instance.server).compute_host)
    with Scenario(cloud, {"instance": workloads.CanaryRequests(instance)}) as run:
        with run.inject(faults.PowerOff(victim)):
            run.wait_fenced(victim)
        run.wait_recovered()
    print(f"[lab] evacuation: {run.check(checkers.max_lost('instance', seconds=600))}")
    named = {phase.name for phase in run.explain("instance")}
    assert {"fencing", "nova chooses a compute", "nova spawns the instance", "the guest boots"} <= named
    server = nova.get_server(instance.server)
    assert server.status == "ACTIVE"
    assert {victim.name, server.compute_host} == {"compute-1", "compute-2"}
    boot_ids = {request.value for request in run.history["instance"].ok}
    assert len(boot_ids) == 2


def assert_a_snapshot_keeps_a_volume_s_content(cloud: Cloud) -> None:
    """And so does a clone. What this creates is left for a reset, which is quicker than their deletion."""
    cinder, connection = cloud.openstack().block_storage, cloud.connection

    def available(resource: Any) -> Any:
        return cinder.wait_for_status(resource, "available", ["error"], 1, 900)

    original = available(cinder.create_volume(size=1))
    connection.wait(volumes.write(context(connection), original.id, 4096, "kept"))
    clone = available(cinder.create_volume(size=1, source_volid=original.id))
    snapshot = available(cinder.create_snapshot(volume_id=original.id))
    restored = available(cinder.create_volume(size=1, snapshot_id=snapshot.id))
    for copy in (clone, restored):
        assert connection.wait(volumes.read(context(connection), copy.id, [4096], 4)) == ["kept"]
