"""Users' servers on a live cloud, and what removing or rebuilding a compute must leave of them and of the node."""

from __future__ import annotations

import time
import uuid
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

from halab import Cloud
from halab.components.variant import Service
from halab.fault import workloads
from halab.fault.history import Operation
from halab.fault.measure.harm import harm
from halab.fault.runner import Runner
from halab.verify.checks import instances
from halab.verify.client import User
from halab.verify.command import context
from tests.lab.cloud import sh


@contextmanager
def servers_on(cloud: Cloud, computes: Sequence[str]) -> Iterator[list[workloads.Canary]]:
    """A server on each of these computes, named like it with "on-" in front, and with a floating IP."""
    user = User(context(cloud.connection))

    async def boot() -> list[workloads.Canary]:
        booted = [await instances.boot(user, f"on-{name}", availability_zone=f"nova:{name}") for name in computes]
        for server, address in booted:
            await instances.answering(user, server, address)
        return [workloads.Canary(server, address) for server, address in booted]

    try:
        yield cloud.connection.wait(boot())
    finally:
        assert cloud.connection.wait(user.cleanup()) == []


@contextmanager
def undisturbed(cloud: Cloud, servers: Sequence[workloads.Canary], most_lost: float = 3.0) -> Iterator[None]:
    """None of the servers restarts within the block, and none loses more than so many seconds.

    They are pinged. Two HTTP requests a second would cost each emulated guest an eighth of a core.
    """
    requests: dict[str, list[Operation]] = {server.server: [] for server in servers}
    boots = _boot_ids(cloud, servers)
    with ExitStack() as running, cloud.network():
        for server in servers:
            probe = workloads.Pings(server.address)
            probe.interval, probe.fast_interval = 0.2, None
            probe.setup(cloud)
            runner = Runner(probe, probe.pace(cloud), time.monotonic, requests[server.server].append)
            running.callback(runner.join)
            running.callback(runner.stop)
            runner.start()
        yield
    losses = {}
    for server, operations in requests.items():
        operations.sort(key=lambda operation: operation.start)
        losses[server] = harm(operations, usual=probe.usual)
        moments = [f"{lost.seconds:.1f} at {lost.start - operations[0].start:.0f}" for lost in losses[server].intervals]
        print(f"[lab] server {server} lost {losses[server].lost:.1f} s in {len(operations)} requests: {moments}")
        assert operations[-1].ok
    assert _boot_ids(cloud, servers) == boots, "a server has restarted"
    assert max(loss.lost for loss in losses.values()) <= most_lost


def _boot_ids(cloud: Cloud, servers: Sequence[workloads.Canary]) -> list[str]:
    user = User(context(cloud.connection))
    return [cloud.connection.wait(instances.answering(user, server.server, server.address)) for server in servers]


def hosts(cloud: Cloud, servers: Sequence[workloads.Canary]) -> list[str]:
    nova = cloud.openstack().compute
    return [nova.get_server(server.server).compute_host for server in servers]


def fencings(cloud: Cloud) -> list[str]:
    history = sh(cloud, "controller-1", "stonith_admin --history '*'")
    return [line for line in history.splitlines() if "origin=" in line]


def leak_an_allocation(cloud: Cloud, compute: str) -> None:
    """As nova makes them, and as a broken migration leaves one."""
    placement = cloud.openstack().placement
    (provider,) = (each for each in placement.resource_providers() if each.name.partition(".")[0] == compute)
    body = {
        "allocations": {provider.id: {"resources": {"VCPU": 1}}},
        "project_id": "leak",
        "user_id": "leak",
        "consumer_generation": None,
    }
    placement.put(f"/allocations/{uuid.uuid4()}", json=body, microversion="1.28").raise_for_status()


def services_that_list(cloud: Cloud, node: str) -> set[str]:
    """By each service's own listing."""
    api, topology = cloud.openstack(), cloud.topology
    listings = {
        "nova": [service.host for service in api.compute.services()],
        "hypervisors": [hypervisor.name for hypervisor in api.compute.hypervisors()],
        "placement": [provider.name for provider in api.placement.resource_providers()],
        "neutron": [agent.host for agent in api.network.agents()],
        "OVN": sh(cloud, topology.running(Service.OVN)[0].name, "ovn-sbctl --no-leader-only show").split(),
    }
    if topology.running(Service.CINDER):
        listings["cinder"] = [service.host for service in api.block_storage.services()]
    if topology.running(Service.HEAT):
        listings["heat"] = [service["host"] for service in api.orchestration.get("/services").json()["services"]]
    return {service for service, names in listings.items() if node in (name.partition(".")[0] for name in names)}
