"""The canary: an instance that runs through the faults, with a floating IP and marked for evacuation."""

from __future__ import annotations

import base64
import secrets
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import urllib3

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.components.model.topology import Topology
from halab.components.services import rbd
from halab.components.services.cloud import GUEST, SIZE
from halab.components.services.openstack import GLANCE, NEUTRON, NOVA
from halab.components.variant import Service
from halab.debug import ignoring
from halab.errors import HalabError
from halab.fault.explain.patterns import tenants
from halab.fault.runner import Workload
from halab.fault.targets import busiest_compute, running
from halab.fault.workloads.api import accepted
from halab.host.waiting import wait_for
from halab.verify import volumes
from halab.verify.checks import instances
from halab.verify.client import Refused, User, until
from halab.verify.command import context

_PEERS_USER_DATA = Path(__file__).with_name("peer.sh")
#: Prints something if the server's QEMU is there, and is not paused as at the ends of a live migration.
_RUNS = """state=$(grep -ls '<uuid>{server}' /run/libvirt/qemu/*.xml)
grep -qs "<domstatus state='paused'" "$state" || pgrep -f 'qemu-system.*{server}' || :"""
_WRITE = "/cgi-bin/block?"
#: Bytes of a block and of one of Ceph's objects, and the objects that get the writes: enough to reach every OSD.
_BLOCK, _OBJECT, _OBJECTS = 4096, 4 << 20, 16


@dataclass(frozen=True, slots=True)
class Canary:
    """`server` is nova's id for it, `address` its floating IP, and `volume` the id of its volume, if it has one.

    `mac` and `private_address` are its port's, and `gateway_port` is the id of its router's port to the outside.
    `peer` is a second instance on its network, if it was asked for.
    """

    server: str
    address: str
    volume: str = ""
    mac: str = ""
    private_address: str = ""
    gateway_port: str = ""
    peer: Canary | None = None

    @property
    def subjects(self) -> tuple[str, ...]:
        """What the nodes' logs call it."""
        return tuple(tenants(name) for name in (self.server, self.mac) if name)


def writes(topology: Topology) -> bool:
    """Whether the canary gets a volume."""
    return rbd.used(topology) and bool(topology.running(Service.VOLUME))


@contextmanager
def canary(cloud: Cloud, *, peer: bool = False) -> Iterator[Canary]:
    """Boot it on the busiest compute, and remove all that was created for it at the end. Raises HalabError.

    With `peer`, a second instance runs on another compute, if there is one.
    """
    connection, name, host = cloud.connection, f"fault-{secrets.token_hex(4)}", busiest_compute(cloud)
    other_hosts = [node for node in reversed(running(cloud, Service.COMPUTE)) if node != host]
    user = User(context(connection))

    async def boot() -> Canary:
        flavor = (await user.create(NOVA, "flavor", name=name, **SIZE))["id"]
        await user.request_json(
            NOVA, "POST", f"/flavors/{flavor}/os-extra_specs", {"extra_specs": {"evacuable": "true"}}
        )
        server, address = await instances.boot(user, name, flavorRef=flavor, availability_zone=f"nova:{host}")
        (floating,) = await user.list_all(NEUTRON, f"/floatingips?floating_ip_address={address}")
        port = (await user.request_json(NEUTRON, "GET", f"/ports/{floating['port_id']}"))["port"]
        outward = f"/ports?device_id={floating['router_id']}&device_owner=network:router_gateway"
        (gateway,) = await user.list_all(NEUTRON, outward)
        booted = Canary(server, address, "", port["mac_address"], floating["fixed_ip_address"], gateway["id"])
        if peer and other_hosts:
            booted = replace(booted, peer=await _boot_peer(user, name, flavor, other_hosts[0], port, floating))
        await instances.answering(user, server, address)
        if not writes(cloud.topology):
            return booted
        volume = await instances.new_volume(user)
        await instances.attach_volume(user, server, volume)
        await until(lambda: instances.says(user.context, address, f"{_WRITE}0"), "a write to its volume", 600.0)
        return replace(booted, volume=volume)

    try:
        try:
            booted = connection.wait(boot())
        except (Refused, OSError, ValueError) as error:
            raise HalabError(f"the canary instance did not boot: {error}; no fault was injected") from None
        yield booted
    finally:
        with ignoring(HalabError, OSError, ValueError):
            cloud.connection.wait(user.cleanup())


async def _boot_peer(user: User, name: str, flavor: str, host: Node, beside: Any, floating: Any) -> Canary:
    """`beside` and `floating` are the canary's port and floating IP."""
    port = await user.create(
        NEUTRON, "port", network_id=beside["network_id"], security_groups=beside["security_groups"]
    )
    server = await user.create(
        NOVA,
        "server",
        name=f"{name}-peer",
        imageRef=await user.id_of(GLANCE, "image", GUEST),
        flavorRef=flavor,
        networks=[{"port": port["id"]}],
        availability_zone=f"nova:{host}",
        user_data=base64.b64encode(_PEERS_USER_DATA.read_bytes()).decode(),
    )
    own = await user.create(
        NEUTRON, "floatingip", floating_network_id=floating["floating_network_id"], port_id=port["id"]
    )
    address = own["floating_ip_address"]
    await instances.answering(user, server["id"], address)
    await until(
        lambda: instances.says(user.context, address, "/cgi-bin/pings?127.0.0.1&first&0"), "the peer's page", 600.0
    )
    return Canary(server["id"], address, mac=port["mac_address"], private_address=own["fixed_ip_address"])


def separate(cloud: Cloud, instance: Canary) -> None:
    """Migrate the peer away if an earlier fault has brought it to the canary's compute. Raises HalabError."""
    if instance.peer is None:
        return
    nova: Any = cloud.openstack().compute
    host = nova.get_server(instance.server).compute_host
    peer = instance.peer.server

    def is_elsewhere() -> bool:
        server = nova.get_server(peer)
        return bool(server.compute_host != host and not server.task_state)

    if not is_elsewhere():
        nova.live_migrate_server(peer, block_migration="auto")
        if not wait_for(is_elsewhere, 600.0, 1.0, awaited="the peer's migration"):
            raise HalabError(f"the canary's peer did not leave {host}; no fault was injected")


class CanaryRequests(Workload):
    """Each request fetches the canary's boot id. The final read is nova's `status` for it."""

    timeout, usual = 2.0, 0.3

    def __init__(self, instance: Canary) -> None:
        self._canary = instance
        self.needs = (*instance.subjects, tenants(instance.gateway_port))

    def setup(self, cloud: Cloud) -> None:
        self._cloud, self._timeout = cloud, self.pace(cloud).timeout

    def invoke(self, n: int) -> str:
        with urllib3.HTTPConnectionPool(self._canary.address, timeout=self._timeout, retries=False) as pool:
            return accepted(pool.request("GET", "/boot-id")).data.decode().strip()

    def final_read(self) -> str:
        api: Any = self._cloud.openstack()
        return str(api.compute.get_server(self._canary.server).status)


class CanaryWrites(Workload):
    """The canary writes a line to a new block of its volume, and syncs it. A value is the block's number and that line.

    The final read has the line of each of those blocks, as the storage has it.
    """

    interval, fast_interval, timeout, concurrency, usual = 1.0, 0.5, 2.0, 4, 0.3

    def __init__(self, instance: Canary) -> None:
        self._canary, self._written = instance, list[int]()
        self.needs = (*instance.subjects, tenants(instance.gateway_port))
        # It tells this scenario's lines from those that an earlier scenario has left in the same blocks.
        self._word = secrets.token_hex(8)

    def setup(self, cloud: Cloud) -> None:
        self._cloud, self._timeout = cloud, self.pace(cloud).timeout

    def invoke(self, n: int) -> tuple[int, str]:
        turn, place = divmod(n, _OBJECTS)
        block = place * _OBJECT // _BLOCK + turn
        with urllib3.HTTPConnectionPool(self._canary.address, timeout=self._timeout, retries=False) as pool:
            line = accepted(pool.request("GET", f"{_WRITE}{block}&{self._word}")).data.decode().strip()
        self._written.append(block)
        return block, line

    def final_read(self) -> dict[str, str]:
        connection, blocks = self._cloud.connection, list(self._written)
        offsets = [block * _BLOCK for block in blocks]
        lines = connection.wait(volumes.read(context(connection), self._canary.volume, offsets, 100))
        return {str(block): line.strip() for block, line in zip(blocks, lines, strict=True)}


class CanaryHosts(Workload):
    """Each value lists the computes that run the canary.

    A compute that does not answer still runs what it ran, unless the hypervisor has stopped or restarted it since.
    """

    interval, fast_interval, timeout, concurrency, probe = 2.0, None, 60.0, 1, False

    def __init__(self, instance: Canary) -> None:
        self._canary = instance
        #: By compute, the id of the run in which the canary was last seen there.
        self._seen: dict[str, str] = {}

    def setup(self, cloud: Cloud) -> None:
        self._cloud, self._patience = cloud, self.pace(cloud).interval

    def invoke(self, n: int) -> list[str]:
        hosts = self._hosts()
        # A live migration may have handed over between the looks at two computes.
        return self._hosts() if len(hosts) > 1 else hosts

    def _hosts(self) -> list[str]:
        """A watched command may add and remove computes."""
        computes = running(self._cloud, Service.COMPUTE)
        with ThreadPoolExecutor() as pool:
            list(pool.map(partial(self._look, self._runs()), computes))
        runs = self._runs()
        return [node.name for node in computes if (run := self._seen.get(node.name)) and run == runs.get(node.name)]

    def _runs(self) -> dict[str, str]:
        return {name: state.id for name, state in self._cloud.connection.power.vms().items()}

    def _look(self, runs: Mapping[str, str], compute: Node) -> None:
        if run := runs.get(compute.name):
            with ignoring(HalabError):
                answer = compute.run(_RUNS.format(server=self._canary.server), timeout=self._patience).stdout
                self._seen[compute.name] = run if answer.strip() else ""
