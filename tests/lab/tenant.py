"""What a tenant asks of a cloud with instances, and how each request ends."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any

from keystoneauth1.exceptions import ClientException
from openstack.exceptions import SDKException

from halab import Cloud
from halab.components.services.cloud import GUEST
from halab.host.waiting import wait_for

_READY, _ENDED = ("ACTIVE", "available"), ("ACTIVE", "available", "ERROR", "error")
_NO_ANSWER = (SDKException, ClientException, OSError)
#: Seconds between two looks at a resource, and after which a request counts as hanging.
_POLL, _LIMIT = 2.0, 300.0


@dataclass(frozen=True)
class Ending:
    """`status` is "refused" if nothing was created, and the last one seen if the request never ended."""

    kind: str
    status: str
    seconds: float

    @property
    def succeeded(self) -> bool:
        return self.status in _READY

    @property
    def ended(self) -> bool:
        return self.status in (*_ENDED, "refused")

    def __str__(self) -> str:
        return f"{self.kind} {self.status} {self.seconds:.0f} s"


class Tenant:
    def __init__(self, cloud: Cloud, pool: ThreadPoolExecutor) -> None:
        self._api: Any = cloud.openstack(timeout=30)
        self._api.session.additional_headers["Connection"] = "close"
        self._pool, self._prefix = pool, f"tenant-{secrets.token_hex(3)}"
        self.network = self._api.network.create_network(name=self._prefix)
        self._api.network.create_subnet(network_id=self.network.id, ip_version=4, cidr="10.0.0.0/24")
        self._image = self._api.image.find_image(GUEST, ignore_missing=False).id
        self._flavor = self._api.compute.find_flavor(GUEST, ignore_missing=False).id
        self._has_volumes = self._api.has_service("block-storage")

    def request(self, kind: str, after: float = 0.0) -> Future[Ending]:
        """Asks for a "server" or a "volume" so many seconds from now."""
        return self._pool.submit(self._request, kind, after)

    def _request(self, kind: str, after: float) -> Ending:
        time.sleep(after)
        began, name = time.monotonic(), f"{self._prefix}-{secrets.token_hex(3)}"
        # A request without an answer may have created its resource all the same.
        with suppress(*_NO_ANSWER):
            self._create(kind, name)
        status = "unknown"
        while status not in (*_ENDED, "refused") and time.monotonic() - began < _LIMIT:
            time.sleep(_POLL)
            with suppress(*_NO_ANSWER):
                status = next((resource.status for resource in self._list(kind, name=name)), "refused")
        return Ending(kind, status, time.monotonic() - began)

    def _create(self, kind: str, name: str) -> None:
        if kind == "volume":
            self._api.block_storage.create_volume(name=name, size=1)
        else:
            ports = [{"uuid": self.network.id}]
            self._api.compute.create_server(name=name, image_id=self._image, flavor_id=self._flavor, networks=ports)

    def _list(self, kind: str, **query: str) -> list[Any]:
        if kind == "volume":
            return list(self._api.block_storage.volumes(**query)) if self._has_volumes else []
        return list(self._api.compute.servers(**query))

    def _own(self, kind: str) -> list[Any]:
        return [resource for resource in self._list(kind) if (resource.name or "").startswith(self._prefix)]

    def delete_all(self) -> None:
        """As any user may: without force."""
        for server in self._own("server"):
            self._api.compute.delete_server(server)
        for volume in self._own("volume"):
            self._api.block_storage.delete_volume(volume)
        assert wait_for(lambda: not self._own("server") and not self._own("volume"), _LIMIT, _POLL)

    def leave(self) -> None:
        self.delete_all()
        self._api.network.delete_network(self.network)


@contextmanager
def tenant(cloud: Cloud) -> Iterator[Tenant]:
    with cloud.network(), ThreadPoolExecutor(16) as pool:
        user = Tenant(cloud, pool)
        yield user
        user.leave()
