"""Create and delete ports, volumes and servers, as a user does, and list afterwards what is stuck."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Iterable
from dataclasses import astuple
from typing import Any

import urllib3

from halab.api.cloud import Cloud
from halab.components.model.topology import Topology
from halab.components.services.cloud import GUEST, OUTER
from halab.components.variant import Service
from halab.debug import ignoring
from halab.departure.control import Control
from halab.errors import HalabError
from halab.fault.runner import FailedError, Pace, SkippedError, Workload, stopwatch
from halab.fleet.placing import MEMORY, VCPU, is_too_full
from halab.host.waiting import Wait, wait_for

#: Seconds between two looks at a resource, and for which the final read waits for a resource to leave its transition.
_POLL, _GRACE = 1.0, 30.0
#: Seconds for the database to say how full the computes are.
_LOOK = 3.0
#: Seconds in which a quiet cloud creates and deletes a port, up to which the paces below suit it.
_QUICK_PORT = 0.6
#: The ports of which the quickest counts, since an API's first request is slow, and the most that a pace is slowed.
_TIMED_PORTS, _SLOWEST = 3, 4.0


class _Lifecycle(Workload):
    """A request succeeds when its resource has been ready and is gone again.

    The final read lists this kind's resources, of any project, that are in an error or a transition and were not so
    before the scenario. See `checkers.nothing_stuck`.

    A port or a volume costs the cloud about a CPU second, and a server eleven. Shorter intervals saturate two cores,
    and the other probes then report outages that the fault did not cause.
    """

    kind, concurrency, spares_victim, costly = "", 3, True, True
    at_rest: tuple[str, ...] = ()

    def setup(self, cloud: Cloud) -> None:
        self._name = f"halab-fault-{secrets.token_hex(4)}"
        self._connect(cloud)
        self._before = {line for line, _ in self._stuck()}

    def final_read(self) -> list[str]:
        stuck: dict[str, bool] = {}

        def settled() -> bool:
            nonlocal stuck
            stuck = {line: moving for line, moving in self._stuck() if line not in self._before}
            return not any(stuck.values())

        wait_for(settled, _GRACE, 2 * _POLL, awaited=f"the work on {self._name} to end")
        return sorted(stuck)

    def teardown(self) -> None:
        for resource in self._all():
            if resource.name == self._name:
                with ignoring(Exception):
                    self._remove(resource)

    def _connect(self, cloud: Cloud) -> None:
        self._timeout = self.pace(cloud).timeout
        self._api: Any = cloud.openstack(timeout=self._timeout)
        # A request on a pooled connection to a lost VIP would fail, whatever the cloud does.
        self._api.session.additional_headers["Connection"] = "close"

    def _stuck(self) -> Iterable[tuple[str, bool]]:
        """A line for each resource that is not at rest, and whether its state may still change."""
        for resource in self._all():
            task = getattr(resource, "task_state", None)
            if task or resource.status not in self.at_rest:
                line = f"{self.kind} {resource.id}: {resource.status}" + (f" ({task})" if task else "")
                yield line, bool(task) or str(resource.status).upper() != "ERROR"

    def _all(self) -> Iterable[Any]:
        raise NotImplementedError

    def _remove(self, resource: Any) -> None:
        """Delete it in any state."""
        raise NotImplementedError


class _OnOwnNetwork(_Lifecycle):
    """It times a port on its network before the scenario. A slow cloud gets fewer requests, and more time for each."""

    _slowness = 1.0

    def setup(self, cloud: Cloud) -> None:
        super().setup(cloud)
        self._network = self._api.network.create_network(name=self._name)
        self._api.network.create_subnet(network_id=self._network.id, ip_version=4, cidr="10.0.0.0/22")
        # The pace for emulated nodes is slow already.
        timed_ports = cloud.connection.kind.paced(_TIMED_PORTS, emulated=0)
        quickest = min((self._time_a_port() for _ in range(timed_ports)), default=0.0)
        self._slowness = min(max(1.0, round(quickest / _QUICK_PORT, 1)), _SLOWEST)
        self._connect(cloud)

    def pace(self, cloud: Cloud) -> Pace:
        return Pace(*(self._slowness * seconds for seconds in astuple(super().pace(cloud))))

    def _time_a_port(self) -> float:
        clock = stopwatch()
        self._create_and_delete_port()
        return clock()

    def _create_and_delete_port(self) -> str:
        port = self._api.network.create_port(name=self._name, network_id=self._network.id)
        self._api.network.delete_port(port)
        return str(port.id)


class Ports(_OnOwnNetwork):
    """Ports on a network of their own."""

    kind, at_rest = "port", ("ACTIVE", "DOWN", "N/A")
    interval, fast_interval, timeout, usual = 8.0, 2.0, 20.0, 5.0

    def invoke(self, n: int) -> str:
        return self._create_and_delete_port()

    def teardown(self) -> None:
        super().teardown()
        self._api.network.delete_network(self._network)

    def _all(self) -> Iterable[Any]:
        return list(self._api.network.ports())

    def _remove(self, resource: Any) -> None:
        self._api.network.delete_port(resource)


class Volumes(_Lifecycle):
    """Volumes of 1 GiB."""

    kind, at_rest = "volume", ("available", "in-use")
    interval, fast_interval, timeout, usual = 15.0, 5.0, 60.0, 15.0

    def invoke(self, n: int) -> str:
        storage = self._api.block_storage
        volume = storage.create_volume(name=self._name, size=1)
        storage.wait_for_status(volume, "available", ["error"], _POLL, self._timeout)
        storage.delete_volume(volume)
        storage.wait_for_delete(volume, _POLL, self._timeout)
        return str(volume.id)

    def _all(self) -> Iterable[Any]:
        return list(self._api.block_storage.volumes(all_projects=True))

    def _remove(self, resource: Any) -> None:
        self._api.block_storage.delete_volume(resource, force=True)


class Servers(_OnOwnNetwork):
    """Servers of the tiny image and flavor, on a network of their own. One is ready when it answers at its floating IP.

    Their requests overlap, so that one which hangs hides no other, but only while the cloud could still do without
    a compute. Nova admits more small servers than a compute survives.
    """

    kind, interval, fast_interval, timeout, usual = "server", 20.0, 15.0, 90.0, 45.0
    concurrency = 6
    at_rest = ("ACTIVE", "SHUTOFF", "PAUSED", "SUSPENDED", "SHELVED", "SHELVED_OFFLOADED", "RESCUE", "VERIFY_RESIZE")

    def setup(self, cloud: Cloud) -> None:
        super().setup(cloud)
        self._image = self._api.image.find_image(GUEST, ignore_missing=False).id
        self._flavor = self._api.compute.find_flavor(GUEST, ignore_missing=False)
        self._cloud = cloud
        self._under_way: set[int] = set()
        #: The ids of the servers whose requests have failed.
        self._abandoned: set[str] = set()
        neutron = self._api.network
        self._outer = neutron.find_network(OUTER, ignore_missing=False).id
        self._group = neutron.create_security_group(name=self._name)
        neutron.create_security_group_rule(security_group_id=self._group.id, direction="ingress", protocol="tcp")
        router = neutron.create_router(name=self._name, external_gateway_info={"network_id": self._outer})
        (subnet,) = neutron.get_network(self._network).subnet_ids
        neutron.add_interface_to_router(router, subnet_id=subnet)

    def invoke(self, n: int) -> str:
        if self._under_way and self._is_too_full():
            raise SkippedError
        self._under_way.add(n)
        try:
            self._delete_late_servers()
            return self._create_and_delete()
        finally:
            self._under_way.remove(n)

    def _is_too_full(self) -> bool:
        """A cloud that does not say gets the request, since its outage is what is measured."""
        connection = self._cloud.connection
        control = Control(connection, say=lambda _: None)
        with ignoring(HalabError, TimeoutError):
            fleet = connection.wait(asyncio.wait_for(control.fleet(), control.patience(_LOOK)))
            return is_too_full(fleet, control.topology, {MEMORY: self._flavor.ram, VCPU: self._flavor.vcpus})
        return False

    def _delete_late_servers(self) -> None:
        """One that was built after its request had failed would take room for good. One that is stuck stays."""
        compute = self._api.compute
        for server_id in list(self._abandoned):
            server = compute.find_server(server_id)
            if server and server.status == "ACTIVE":
                self._remove(server)
                self._await_unlisted(server)
            if not server or server.status != "BUILD":
                self._abandoned.discard(server_id)

    def _create_and_delete(self) -> str:
        wait = Wait("a new server to answer", self._timeout, _POLL)
        server = self._api.compute.create_server(
            name=self._name,
            image_id=self._image,
            flavor_id=self._flavor.id,
            networks=[{"uuid": self._network.id}],
            security_groups=[{"name": self._group.id}],
        )
        try:
            self._await_and_delete(server, wait)
        except Exception:
            self._abandoned.add(server.id)
            raise
        return str(server.id)

    def _await_and_delete(self, server: Any, wait: Wait) -> None:
        compute, neutron = self._api.compute, self._api.network
        self._await_unlisted(server, status="BUILD")
        compute.wait_for_server(server, interval=_POLL, wait=self._timeout)
        (port,) = neutron.ports(device_id=server.id)
        floating = neutron.create_ip(floating_network_id=self._outer, port_id=port.id, description=self._name)
        try:
            while not _answers(floating.floating_ip_address):
                if not wait.again():
                    raise FailedError(f"server {server.id} is ACTIVE, but does not answer")
        finally:
            neutron.delete_ip(floating)
            self._remove(server)
        self._await_unlisted(server)

    def _await_unlisted(self, server: Any, **filters: str) -> None:
        """For each look at one server, nova would ask neutron twice. For a list without details it does not."""

        def is_unlisted() -> bool:
            return not list(self._api.compute.servers(details=False, id=server.id, **filters))

        if not wait_for(is_unlisted, self._timeout, _POLL, awaited=f"the server {server.id} to change"):
            raise TimeoutError

    def teardown(self) -> None:
        super().teardown()
        wait_for(self._remove_network, 2 * _GRACE, _POLL, awaited="the servers' network to be gone")

    def _remove_network(self) -> bool:
        """Returns whether it is gone. Neutron refuses that while a server or a floating IP is left."""
        from openstack.exceptions import ConflictException  # The SDK is slow to import.

        neutron = self._api.network
        with ignoring(ConflictException):
            for floating in neutron.ips(description=self._name):
                neutron.delete_ip(floating)
            for router in neutron.routers(name=self._name):
                for port in neutron.ports(device_id=router.id, device_owner="network:router_interface"):
                    neutron.remove_interface_from_router(router, port_id=port.id)
                neutron.delete_router(router)
            neutron.delete_network(self._network)
            for group in neutron.security_groups(name=self._name):
                neutron.delete_security_group(group)
            return True
        return False

    def _all(self) -> Iterable[Any]:
        return list(self._api.compute.servers(all_projects=True))

    def _remove(self, resource: Any) -> None:
        self._api.compute.delete_server(resource)


def _answers(address: str) -> bool:
    with (
        ignoring(urllib3.exceptions.HTTPError),
        urllib3.HTTPConnectionPool(address, timeout=2 * _POLL, retries=False) as pool,
    ):
        return pool.request("GET", "/boot-id").status == 200
    return False


_NEEDS = {Ports: Service.COMPUTE, Servers: Service.COMPUTE, Volumes: Service.VOLUME}
KINDS = tuple(workload.kind for workload in _NEEDS)


def lifecycles(topology: Topology) -> dict[str, Workload]:
    """A workload for each kind of resource that such a cloud offers, named after that kind."""
    return {workload.kind: workload() for workload, service in _NEEDS.items() if topology.running(service)}
