"""The canary: an instance that runs through the faults, with a floating IP and marked for evacuation."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import urllib3

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.components.model.topology import Topology
from halab.components.services import rbd
from halab.components.services.cloud import SIZE
from halab.components.services.openstack import NOVA
from halab.components.variant import Service
from halab.debug import ignoring
from halab.errors import HalabError
from halab.fault.runner import Workload
from halab.fault.targets import busiest_compute, running
from halab.fault.workloads.api import accepted
from halab.verify import volumes
from halab.verify.checks import instances
from halab.verify.client import Refused, User, until
from halab.verify.command import context

_WRITE = "/cgi-bin/block?"
#: Bytes of a block and of one of Ceph's objects, and the objects that get the writes: enough to reach every OSD.
_BLOCK, _OBJECT, _OBJECTS = 4096, 4 << 20, 16


@dataclass(frozen=True, slots=True)
class Canary:
    """`server` is nova's id for it, `address` its floating IP, and `volume` the id of its volume, if it has one."""

    server: str
    address: str
    volume: str = ""


def writes(topology: Topology) -> bool:
    """Whether the canary gets a volume."""
    return rbd.used(topology) and bool(topology.running(Service.VOLUME))


@contextmanager
def canary(cloud: Cloud) -> Iterator[Canary]:
    """Boot it on the busiest compute, and remove all that was created for it at the end. Raises HalabError."""
    connection, name, host = cloud.connection, f"fault-{secrets.token_hex(4)}", busiest_compute(cloud)
    user = User(context(connection))

    async def boot() -> Canary:
        flavor = (await user.create(NOVA, "flavor", name=name, **SIZE))["id"]
        await user.request_json(
            NOVA, "POST", f"/flavors/{flavor}/os-extra_specs", {"extra_specs": {"evacuable": "true"}}
        )
        server, address = await instances.boot(user, name, flavorRef=flavor, availability_zone=f"nova:{host}")
        await instances.answering(user, server, address)
        if not writes(cloud.topology):
            return Canary(server, address)
        volume = await instances.new_volume(user)
        await instances.attach_volume(user, server, volume)
        await until(lambda: instances.says(user.context, address, f"{_WRITE}0"), "a write to its volume", 600.0)
        return Canary(server, address, volume)

    try:
        try:
            booted = connection.wait(boot())
        except (Refused, OSError, ValueError) as error:
            raise HalabError(f"the canary instance did not boot: {error}; no fault was injected") from None
        yield booted
    finally:
        with ignoring(HalabError, OSError, ValueError):
            cloud.connection.wait(user.cleanup())


class CanaryRequests(Workload):
    """Each request fetches the canary's boot id. The final read is nova's `status` for it."""

    timeout, usual = 2.0, 0.3
    needs = (Service.COMPUTE, Service.NEUTRON)

    def __init__(self, instance: Canary) -> None:
        self._canary = instance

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
    needs = (Service.CEPH, Service.COMPUTE)

    def __init__(self, instance: Canary) -> None:
        self._canary, self._written = instance, list[int]()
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
        self._seen: dict[Node, str] = {}

    def setup(self, cloud: Cloud) -> None:
        self._computes, self._patience = running(cloud, Service.COMPUTE), self.pace(cloud).interval

    def invoke(self, n: int) -> list[str]:
        with ThreadPoolExecutor() as pool:
            list(pool.map(self._look, self._computes))
        return [
            node.name for node in self._computes if self._seen.get(node) and self._seen[node] == node.power_state().id
        ]

    def _look(self, compute: Node) -> None:
        run = compute.power_state().id
        with ignoring(HalabError):
            count = compute.run(f"pgrep -fc 'qemu-system.*{self._canary.server}' || :", timeout=self._patience).stdout
            self._seen[compute] = run if int(count or 0) else ""
