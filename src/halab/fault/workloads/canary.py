"""The canary: an instance that runs through the faults, with a floating IP and marked for evacuation."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any

import urllib3

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.components.services.cloud import SIZE
from halab.components.services.openstack import NOVA
from halab.components.variant import Service
from halab.errors import HalabError
from halab.fault.runner import Workload
from halab.fault.targets import busiest_compute, running
from halab.fault.workloads.api import accepted
from halab.verify.checks import instances
from halab.verify.client import Refused, User
from halab.verify.command import context


@dataclass(frozen=True, slots=True)
class Canary:
    """`server` is nova's id for it, and `address` its floating IP."""

    server: str
    address: str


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
        return Canary(server, address)

    try:
        try:
            booted = connection.wait(boot())
        except (Refused, OSError, ValueError) as error:
            raise HalabError(f"the canary instance did not boot: {error}; no fault was injected") from None
        yield booted
    finally:
        with suppress(HalabError, OSError, ValueError):
            cloud.connection.wait(user.cleanup())


class CanaryRequests(Workload):
    """Each request fetches the canary's boot id. The final read is nova's `status` for it."""

    timeout = 2.0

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
        with suppress(HalabError):
            count = compute.run(f"pgrep -fc 'qemu-system.*{self._canary.server}' || :", timeout=self._patience).stdout
            self._seen[compute] = run if int(count or 0) else ""
