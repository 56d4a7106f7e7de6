"""The checks' client of a cloud's OpenStack APIs: it logs in, follows pagination, and deletes what it created."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from halab.components.model.topology import Node
from halab.components.services import openstack
from halab.components.services.openstack import Api
from halab.components.variant import Service
from halab.components.variant.service import api_of
from halab.host.waiting import Wait
from halab.stack.connection.keystone import TOKEN_HEADER, Issuer, log_in_as_member
from halab.verify.context import Context, Response

#: Seconds for a deletion.
_TASK = 600.0
#: Seconds between two polls. A poll that takes less than `_CHEAP` is repeated four times as often.
_PAUSE, _CHEAP = 0.75, 0.05


async def get_token(context: Context, node: Node | None) -> str:
    """A token through one backend, or through the VIP over TLS. Raises NoToken with what came instead.

    After one 401 it raises Rejected without another request.
    """
    issued = await context.logins.log_in_cautiously(context.account, _issuer(context, node))
    return issued.headers[TOKEN_HEADER]


async def member_token(context: Context) -> str:
    """A token without the admin role; admin's on a cloud of an older release. Raises NoToken like `get_token`."""
    if not context.account.member:
        return await get_token(context, None)
    if not context.logins.accepted:
        await get_token(context, None)
    issued = await log_in_as_member(context.account, _issuer(context, None))
    return issued.headers[TOKEN_HEADER]


def _issuer(context: Context, node: Node | None) -> Issuer:
    """The node's keystone, or without a node the VIP."""
    port = openstack.KEYSTONE.port
    if node:
        return Issuer(node.name, lambda path, body: context.http("POST", str(node.ip), port, path, body=body))
    vip = str(context.topology.vip(Service.KEYSTONE).ip)
    name = context.topology.endpoint_host(Service.KEYSTONE)
    return Issuer("the VIP", lambda path, body: context.http("POST", vip, port, path, body=body, tls_name=name))


class Refused(Exception):
    """A request failed. The message names the API, the request and the response."""


@dataclass
class User:
    """The account of the checks. `undo`: the requests that delete what they created, repeated until it is gone.

    `headers` go with every request.
    """

    context: Context
    token: str = ""
    undo: list[tuple[Api | Service, str, str, Any]] = field(default_factory=list)
    headers: Mapping[str, str] = field(default_factory=dict)

    async def request(self, api: Api | Service, method: str, path: str, body: Any = None) -> Response:
        """One request through the API's VIP. Raises Refused if keystone gives no token."""
        api = _api(api)
        answer = await self._send(api, method, path, body) if self.token else None
        if answer is None or answer.status == 401:
            # A token is good for an hour, and an emulated cloud's tasks may take longer.
            try:
                self.token = await get_token(self.context, None)
            except ValueError as error:
                raise Refused(f"no token: {error}") from None
            answer = await self._send(api, method, path, body)
        return answer

    async def _send(self, api: Api, method: str, path: str, body: Any) -> Response:
        topology = self.context.topology
        vip, name = topology.vip(api.service), topology.endpoint_host(api.service)
        path = api.version + path
        headers = {**self.headers, "X-Auth-Token": self.token}
        return await self.context.http(method, str(vip.ip), api.port, path, body=body, headers=headers, tls_name=name)

    async def request_json(self, api: Api | Service, method: str, path: str, body: Any = None) -> Any:
        """The JSON of a successful response. Raises Refused for any other."""
        answer = await self.request(api, method, path, body)
        if answer.status >= 300:
            body = answer.body[:200].decode(errors="replace")
            raise Refused(f"{_api(api).user} answered {answer.status} to {method} {path}: {body}")
        return answer.json() if answer.body else None

    async def create(self, api: Api | Service, kind: str, **values: Any) -> Any:
        """Create a resource of a kind such as "network"."""
        made = (await self.request_json(api, "POST", f"/{kind.replace('_', '-')}s", {kind: values}))[kind]
        self.undo.append((api, "DELETE", f"/{kind.replace('_', '-')}s/{made['id']}", None))
        return made

    async def list_all(self, api: Api | Service, path: str, kind: str = "") -> list[Any]:
        """All pages of a list. `kind`: its key in the response, if that is not the last word of its path."""
        path, _, query = path.partition("?")
        kind, found = kind or path.rpartition("/")[2], []
        while True:
            page = await self.request_json(api, "GET", f"{path}?{query}" if query else path)
            found += page[kind]
            # Only the query: a link has the name of the VIP, which this host cannot resolve.
            if not page[kind] or not (query := _next(page, kind).partition("?")[2]):
                return found

    async def id_of(self, api: Api | Service, kind: str, name: str) -> str:
        """The id of one of the cloud's shared resources (components/services/cloud.py)."""
        # Nova has no such filter for flavors.
        query = "" if _api(api) is openstack.NOVA else f"?name={name}"
        for found in await self.list_all(api, f"/{kind}s{query}"):
            if found["name"] == name:
                return str(found["id"])
        raise Refused(f"{_api(api).user} has no {kind} named {name}; ./halab up --fresh builds a cloud that has")

    async def wait_for_status(self, api: Api | Service, kind: str, id_: str, wanted: str, timeout: float) -> None:
        """Raises Refused if the resource fails, or after `timeout` seconds."""

        async def reached() -> bool:
            found = (await self.request_json(api, "GET", f"/{kind}s/{id_}"))[kind]
            if found["status"].lower().startswith("error"):
                why = found.get("fault", {}).get("message") or found.get("fail_reason") or found["status"]
                raise Refused(f"the {kind} failed: {why}")
            return bool(found["status"] == wanted)

        await until(reached, f"the {kind} to be {wanted}", timeout)

    async def cleanup(self) -> list[str]:
        """Delete everything that was created, newest first. Returns a line for each failure.

        Servers and volumes do not wait for neutron's resources, none of which keeps them from going.
        """
        removals: list[tuple[Api, asyncio.Task[str]]] = []
        while self.undo:
            owner, method, path, body = self.undo.pop()
            api = _api(owner)
            overtaken = openstack.NEUTRON if api in (openstack.NOVA, openstack.CINDER) else None
            earlier = [task for other, task in removals if other is not overtaken]
            removals.append((api, asyncio.create_task(self._remove_after(earlier, api, method, path, body))))
        return [failure for failure in await asyncio.gather(*(task for _, task in removals)) if failure]

    async def _remove_after(self, earlier: list[asyncio.Task[str]], api: Api, method: str, path: str, body: Any) -> str:
        """Returns the line for a failure, or ""."""
        await asyncio.gather(*earlier)
        try:
            await self._remove(api, method, path, body)
        except (Refused, OSError) as error:
            return f"{path} was not deleted: {error}"
        return ""

    async def _remove(self, api: Api, method: str, path: str, body: Any) -> None:
        begun = False

        async def gone() -> bool:
            nonlocal begun
            if begun:
                # Nova would work through each further DELETE of a server before the server is gone.
                seen = await self.request(api, "GET", path)
                server = seen.json().get("server", {}) if seen.status == 200 else {}
                begun = server.get("OS-EXT-STS:task_state") == "deleting" or server.get("status") == "DELETED"
                return seen.status == 404
            answer = await self.request(api, method, path, body)
            begun = api is openstack.NOVA and answer.status == 204
            # Neutron has done it when it answers; others have only begun.
            return answer.status == 404 or (api is openstack.NEUTRON and answer.status < 300)

        await until(gone, f"{path} to be gone", _TASK)


def _api(named: Api | Service) -> Api:
    return api_of(named) if isinstance(named, Service) else named


def _next(page: Any, kind: str) -> str:
    """The link to the next page, as glance, keystone or the other APIs give it; "" on the last."""
    links = page.get(f"{kind}_links") or page.get("links") or {}
    by_name = links if isinstance(links, dict) else {link["rel"]: link["href"] for link in links}
    return str(page.get("next") or by_name.get("next") or "")


async def admin(context: Context) -> tuple[User, str]:
    """The account of the checks, which has the admin role, and the id of its project."""
    user = User(context)
    return user, await user.id_of(openstack.KEYSTONE, "project", context.account.project)


async def until[T](poll: Callable[[], Awaitable[T]], what: str, timeout: float) -> T:
    """The first true result of `poll`. Raises Refused after `timeout` seconds.

    The pause is at least as long as the last poll took, or an emulated API would do nothing but answer polls.
    """
    wait = Wait(what, timeout)
    asked_at = wait.elapsed
    while not (answer := await poll()):
        took = wait.elapsed - asked_at
        if not await wait.again_async(pause=_PAUSE / 4 if took < _CHEAP else max(_PAUSE, took)):
            raise Refused(f"waited {timeout:.0f} s for {what}")
        asked_at = wait.elapsed
    return answer
