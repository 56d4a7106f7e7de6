"""The one client of a cloud's OpenStack APIs: it logs in, reads lists to their end, and removes what it made."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from halab.components.services import openstack
from halab.components.services.openstack import Api
from halab.components.services.swift import SWIFT
from halab.components.topology import Node
from halab.components.variant import Service
from halab.verify.context import Context, Response

#: Seconds for something to go, and between two questions.
_TASK, _PAUSE = 600.0, 2.0
_T = TypeVar("_T")
_VERSIONS = {
    openstack.NOVA: "/v2.1",
    openstack.NEUTRON: "/v2.0",
    openstack.CINDER: "/v3",
    openstack.GLANCE: "/v2",
    openstack.OCTAVIA: "/v2.0/lbaas",
    openstack.HEAT: "/v1",
    openstack.GNOCCHI: "/v1",
    openstack.AODH: "/v2",
    openstack.TROVE: "/v1.0",
    openstack.KEYSTONE: "/v3",
    SWIFT: "/v1",
}


class Rejected(ValueError):
    """Keystone has answered 401 to the account's password."""


async def get_token(context: Context, node: Node | None) -> str:
    """A token through one backend, or through the VIP over TLS. Raises ValueError with what came instead.

    After one 401 it raises Rejected without another request.
    """
    async with context.logins.first:
        if not context.logins.accepted:
            return await _log_in(context, node)
    return await _log_in(context, node)


async def _log_in(context: Context, node: Node | None) -> str:
    logins, port, body = context.logins, openstack.KEYSTONE.port, context.account.request()
    if logins.rejection:
        raise Rejected(logins.rejection)
    if node is None:
        vip = context.topology.vip(Service.KEYSTONE)
        name = context.topology.endpoint_host(Service.KEYSTONE)
        answer = await context.http("POST", str(vip.ip), port, "/v3/auth/tokens", body=body, tls_name=name)
    else:
        answer = await context.http("POST", str(node.ip), port, "/v3/auth/tokens", body=body)
    answered = f"{node.name if node else 'the VIP'} answered {answer.status}"
    if answer.status == 401:
        logins.rejection = f"{answered} to the login of {context.account.user}"
        raise Rejected(logins.rejection)
    if answer.status != 201:
        raise ValueError(answered)
    logins.accepted = True
    return answer.headers["x-subject-token"]


class Refused(Exception):
    """Something was not done: who was asked for what, and what came instead."""


@dataclass
class User:
    """The account of the checks. `made`: how to undo what they did, which is repeated until it is gone."""

    context: Context
    token: str = ""
    made: list[tuple[Api, str, str, Any]] = field(default_factory=list)

    async def ask(self, api: Api, method: str, path: str, body: Any = None) -> Response:
        """One request through the API's VIP. Raises Refused where there is no token for it."""
        answer = await self._ask(api, method, path, body) if self.token else None
        if answer is None or answer.status == 401:
            # A token is good for an hour, and an emulated cloud's tasks may take longer.
            try:
                self.token = await get_token(self.context, None)
            except ValueError as error:
                raise Refused(f"no token: {error}") from None
            answer = await self._ask(api, method, path, body)
        return answer

    async def _ask(self, api: Api, method: str, path: str, body: Any) -> Response:
        topology = self.context.topology
        vip, name = topology.vip(api.service), topology.endpoint_host(api.service)
        path, headers = _VERSIONS.get(api, "") + path, {"X-Auth-Token": self.token}
        return await self.context.http(method, str(vip.ip), api.port, path, body=body, headers=headers, tls_name=name)

    async def get(self, api: Api, method: str, path: str, body: Any = None) -> Any:
        """The JSON of a good answer. Raises Refused for another."""
        answer = await self.ask(api, method, path, body)
        if answer.status >= 300:
            raise Refused(f"{api.user} answered {answer.status} to {method} {path}: {answer.body[:200].decode()}")
        return answer.json() if answer.body else None

    async def make(self, api: Api, kind: str, **values: Any) -> Any:
        """A new thing of a kind, like "network"."""
        made = (await self.get(api, "POST", f"/{kind.replace('_', '-')}s", {kind: values}))[kind]
        self.made.append((api, "DELETE", f"/{kind.replace('_', '-')}s/{made['id']}", None))
        return made

    async def every(self, api: Api, path: str, kind: str = "") -> list[Any]:
        """A list, to its last page. `kind`: its key in the answer, if that is not the last word of its path."""
        path, _, query = path.partition("?")
        kind, found = kind or path.rpartition("/")[2], []
        while True:
            page = await self.get(api, "GET", f"{path}?{query}" if query else path)
            found += page[kind]
            # Only the query: a link has the name of the VIP, which this host cannot resolve.
            if not page[kind] or not (query := _next(page, kind).partition("?")[2]):
                return found

    async def named(self, api: Api, kind: str, name: str) -> str:
        """The id of what is there for everyone (components/services/cloud.py)."""
        # Nova has no such filter for flavors.
        query = "" if api is openstack.NOVA else f"?name={name}"
        for found in await self.every(api, f"/{kind}s{query}"):
            if found["name"] == name:
                return str(found["id"])
        raise Refused(f"{api.user} has no {kind} named {name}; ./halab up --fresh builds a cloud that has")

    async def status(self, api: Api, kind: str, id_: str, wanted: str, limit: float) -> None:
        """Until it has the status. Raises Refused where it failed, or at the limit."""

        async def reached() -> bool:
            found = (await self.get(api, "GET", f"/{kind}s/{id_}"))[kind]
            if found["status"].lower().startswith("error"):
                why = found.get("fault", {}).get("message") or found.get("fail_reason") or found["status"]
                raise Refused(f"the {kind} failed: {why}")
            return bool(found["status"] == wanted)

        await until(reached, f"the {kind} to be {wanted}", limit)

    async def leave(self) -> list[str]:
        """Undo everything, the last thing first; what stays all the same is returned."""
        left = []
        while self.made:
            api, method, path, body = self.made.pop()

            async def gone(api: Api = api, method: str = method, path: str = path, body: Any = body) -> bool:
                answer = await self.ask(api, method, path, body)
                # Neutron has done it when it answers; others have only begun.
                return answer.status == 404 or (api is openstack.NEUTRON and answer.status < 300)

            try:
                await until(gone, f"{path} to be gone", _TASK)
            except (Refused, OSError) as error:
                left.append(f"{path} stays: {error}")
        return left


def _next(page: Any, kind: str) -> str:
    """The link to the next page, as glance, keystone or the other APIs give it; "" on the last."""
    links = page.get(f"{kind}_links") or page.get("links") or {}
    by_name = links if isinstance(links, dict) else {link["rel"]: link["href"] for link in links}
    return str(page.get("next") or by_name.get("next") or "")


async def admin(context: Context) -> tuple[User, str]:
    """The account of the checks, which has the admin role, and the id of its project."""
    user = User(context)
    return user, await user.named(openstack.KEYSTONE, "project", context.account.project)


async def until(ask: Callable[[], Awaitable[_T]], what: str, limit: float) -> _T:
    """The first answer that is true. Raises Refused at the limit (seconds).

    An API has as long for its work as it took for the question: an emulated one may do nothing but answer else.
    """
    now = asyncio.get_running_loop().time
    began = asked = now()
    while not (answer := await ask()):
        if now() - began > limit:
            raise Refused(f"waited {limit:.0f} s for {what}")
        await asyncio.sleep(max(_PAUSE, now() - asked))
        asked = now()
    return answer
