"""The way of a user's client to an API: to the URLs that keystone's catalog names, and only within the cloud."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from halab.access.console import plain
from halab.components.model.topology import Topology
from halab.components.services import openstack
from halab.components.services.openstack import Api
from halab.screen.text import listed
from halab.stack.connection.keystone import Token
from halab.status.answers import Reply
from halab.status.model import Reason
from halab.status.polling import clients, users

_PORTS = {"http": 80, "https": 443}
_OUTSIDE = Reply("its host is none of this cloud's names or addresses", Reason.REQUEST_FAILED)


@dataclass(frozen=True, slots=True)
class Edit:
    """A URL of the catalog that is not the stack's, or "" for none at all. `added`: the stack's URL is there too."""

    kind: str
    interfaces: tuple[str, ...]
    url: str
    added: bool = False

    def failure(self, why: str = "") -> Reply:
        endpoint = f"{listed(self.interfaces)} {self.kind} endpoint"
        if not self.url:
            return Reply(f"the catalog has no enabled {endpoint}", Reason.ENDPOINT_WRONG)
        reason = Reason.ENDPOINT_ADDED if self.added else Reason.ENDPOINT_WRONG
        return Reply(f"the catalog's {endpoint} {_shown(self.url)} fails: {why}", reason)


def edits(topology: Topology, api: Api, token: Token) -> Iterator[Edit]:
    """How the API's endpoints in the stack's region differ from those that `up` made."""
    for kind, path in api.paths.items():
        differing: dict[tuple[str, bool], list[str]] = {}
        for interface, wanted in openstack.interfaces(topology, api, token.expand(path)).items():
            urls = _urls(token.catalog, kind, interface)
            for url in urls or [""]:
                if url != wanted:
                    differing.setdefault((url, wanted in urls), []).append(interface)
        for (url, added), interfaces in differing.items():
            yield Edit(kind, tuple(interfaces), url, added)


def _urls(catalog: Sequence[Mapping[str, Any]], kind: str, interface: str) -> list[str]:
    endpoints = (endpoint for service in catalog if service["type"] == kind for endpoint in service["endpoints"])
    return [
        endpoint["url"].rstrip("/")
        for endpoint in endpoints
        if endpoint["interface"] == interface and endpoint.get("region_id") == openstack.REGION
    ]


def _shown(url: str) -> str:
    """Without a password, and without anything that moves a terminal's cursor."""
    scheme, separator, rest = url.partition("://")
    return " ".join(plain(f"{scheme}{separator}{rest.rpartition('@')[2]}").split())


def listing_below(base: str, api: Api) -> str:
    """The path that a client requests below an endpoint's path. That may end with the version, as in /v3 or /v2."""
    listing = users.listing(api).removeprefix(api.path)
    version = f"/{listing.split('/')[1]}" if listing.startswith("/v") and not api.path else ""
    return base.removesuffix(version) + listing


@dataclass(frozen=True, slots=True)
class Client:
    """A client that trusts the stack's CA, and resolves the cloud's names as the gateway does."""

    topology: Topology
    tls: ssl.SSLContext
    timeout: float

    async def check_edits(self, api: Api, changed: Sequence[Edit], token: Token) -> Reply | None:
        """Why clients cannot use the edited endpoints, if they cannot. An edit that works is the user's business."""
        failures = await asyncio.gather(*(self._check(api, edit, token) for edit in changed))
        if not (failing := [failure for failure in failures if failure]):
            return None
        return Reply("; ".join(failure.text for failure in failing), failing[0].reason)

    async def _check(self, api: Api, edit: Edit, token: Token) -> Reply | None:
        if not edit.url:
            return edit.failure()
        if edit.kind != api.catalog_type:
            return edit.failure("it is not the stack's URL")
        reply = await self.follow(api, edit.url, token)
        return edit.failure(reply.text) if reply.reason else None

    async def follow(self, api: Api, url: str, token: Token) -> Reply:
        """Requests the API's listing below the URL of an endpoint."""
        return await clients.within(self.timeout, self._request(api, url, token))

    async def _request(self, api: Api, url: str, token: Token) -> Reply:
        parts = urlsplit(url)
        if parts.scheme not in _PORTS:
            return Reply("it is no http or https URL", Reason.REQUEST_FAILED)
        if (address := self._addresses().get(parts.hostname or "")) is None:
            return _OUTSIDE
        path = token.expand(listing_below(parts.path, api))
        response = await clients.http(
            address,
            parts.port or _PORTS[parts.scheme],
            path,
            {"X-Auth-Token": token.value},
            tls=self.tls if parts.scheme == "https" else None,
            name=parts.hostname,
        )
        return clients.listed(response, path, token.roles)

    def _addresses(self) -> dict[str, str]:
        """The address of each name and address of the cloud."""
        topology = self.topology
        named = [(vip.name, str(vip.ip)) for vip in topology.vips]
        named += [(node.name, str(node.ip)) for node in topology.nodes]
        return {
            **{str(address): str(address) for address in topology.certified},
            **{address: address for _, address in named},
            **{f"{name}.{topology.domain}": address for name, address in named},
        }
