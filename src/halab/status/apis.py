"""Authenticated requests to each API backend, and the lists in which OpenStack's workers report."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from halab.components.services import APIS, horizon
from halab.components.services.files.evacuator import FINISH
from halab.components.services.openstack import KEYSTONE, NOVA, Api
from halab.components.topology import Node, Topology
from halab.components.variant import Service
from halab.stack.account import Login
from halab.status import clients
from halab.status.answers import Reply
from halab.status.model import Reason, Trouble
from halab.status.session import Session, Token

#: The APIs that take a token.
AUTHENTICATED = tuple(api for api in APIS if api is not horizon.HORIZON)
#: The path of each list of workers, and the field and value that mean alive.
_LISTS: Mapping[Service, tuple[str, str, object]] = {
    Service.NOVA: ("/v2.1/os-services", "state", "up"),
    Service.CINDER: ("/v3/%(project_id)s/os-services", "state", "up"),
    Service.HEAT: ("/v1/%(project_id)s/services", "status", "up"),
    Service.NEUTRON: ("/v2.0/agents", "alive", True),
}
_REFUSED = Reply("refuses a valid token (HTTP 401)", Reason.REQUEST_FAILED)


@dataclass
class Apis:
    """One poll of the APIs on `nodes`. The fields after `timeout` are its results; `replies` by service and node."""

    topology: Topology
    nodes: tuple[Node, ...]
    session: Session
    login: Callable[[], Login]
    timeout: float
    replies: dict[tuple[str, str], Reply] = field(default_factory=dict)
    reporting: dict[tuple[str, str], bool] = field(default_factory=dict)
    listed: set[str] = field(default_factory=set)
    stranded: list[Trouble] = field(default_factory=list)

    async def poll(self, obstacle: Callable[[Api], Awaitable[str]]) -> None:
        """`obstacle`: the broken dependency of an API, or "". A request would only hang, and hold a thread there."""
        why, token = await obstacle(KEYSTONE), None
        if not why:
            token = await self._keystone()
            why = "" if token else "keystone issues no token"

        async def one(api: Api) -> None:
            if hindered := why or await obstacle(api):
                for node in self._members(api):
                    skipped = Reply(f"not checked: {hindered}", Reason.NOT_CHECKED)
                    self.replies.setdefault((api.service, node.name), skipped)
            elif token and api is not KEYSTONE:
                await self._request(api, token, self._members(api))
                await self._list(api, token)

        async def rest() -> None:
            if token and self._unverified:
                await self._request(KEYSTONE, token, self._unverified)

        await asyncio.gather(rest(), *(one(api) for api in AUTHENTICATED if self._members(api)))

    def _members(self, api: Api) -> list[Node]:
        return [node for node in self.nodes if api.service in node.services]

    @property
    def _unverified(self) -> list[Node]:
        return [node for node in self._members(KEYSTONE) if (KEYSTONE.service, node.name) not in self.replies]

    async def _keystone(self) -> Token | None:
        """The token of an earlier poll unless keystone has stopped accepting it; else a new one."""
        members = self._members(KEYSTONE)
        if token := self.session.token:
            await self._request(KEYSTONE, token, members)
            replies = list(self.replies.values())
            if _REFUSED not in replies or any(reply.reason is None for reply in replies):
                return token if any(reply.reason is None for reply in replies) else None
            self.session.forget_token()
            self.replies.clear()
        backends = {node.name: (str(node.ip), KEYSTONE.port) for node in members}
        failures = await self.session.log_in(self.login, backends, self.timeout)
        self.replies |= {(KEYSTONE.service, node): reply for node, reply in failures.items()}
        return self.session.token

    async def _get(self, api: Api, node: Node, token: Token, path: str) -> clients.Response:
        path = path.replace("%(project_id)s", token.project)
        response = await clients.http(str(node.ip), api.port, path, {"X-Auth-Token": token.value})
        if response.status == 401:
            raise clients.RequestError(_REFUSED)
        return response

    async def _request(self, api: Api, token: Token, nodes: Iterable[Node]) -> None:
        async def request(node: Node) -> Reply:
            clients.accepted(await self._get(api, node, token, api.listing))
            return Reply("answers")

        async def record(node: Node) -> None:
            self.replies[api.service, node.name] = await clients.within(self.timeout, request(node))

        await asyncio.gather(*map(record, nodes))

    async def _list(self, api: Api, token: Token) -> None:
        """From one backend only: concurrent listings of neutron's agents make live agents look dead for a moment."""
        answering = [node for node in self._members(api) if self.replies[api.service, node.name].reason is None]
        if api.service not in _LISTS or not answering:
            return
        node, (listing, name, alive) = answering[0], _LISTS[api.service]

        async def read() -> Reply:
            document = json.loads(clients.accepted(await self._get(api, node, token, listing)).body)
            for row in document["agents" if api.service is Service.NEUTRON else "services"]:
                key = (row["binary"], row["host"])
                # heat keeps a row for each earlier engine of a host
                self.reporting[key] = self.reporting.get(key, False) or row[name] == alive
            self.listed.add(api.service)
            if api is NOVA:
                await self._find_stranded(node, token)
            return Reply("answers")

        self.replies[api.service, node.name] = await clients.within(self.timeout, read())

    async def _find_stranded(self, node: Node, token: Token) -> None:
        response = await self._get(NOVA, node, token, f"{NOVA.path}/os-migrations?migration_type=evacuation")
        moves = json.loads(clients.accepted(response).body)["migrations"]
        for move in unfinished(moves, self.reporting, datetime.now(UTC)):
            instance = move["instance_uuid"]
            response = await self._get(NOVA, node, token, f"{NOVA.path}/servers/{instance}")
            if response.status == 404:
                continue
            server = json.loads(clients.accepted(response).body)["server"]
            if server["status"] in ("ERROR", "REBUILD"):
                text = (
                    f"instance {server['name']} ({instance}) was not rebuilt after its evacuation from "
                    f"{move['source_compute']}: its status is {server['status']}"
                )
                self.stranded.append(Trouble(text, Reason.INSTANCE_STRANDED, subject=instance))


def unfinished(
    moves: Iterable[Mapping[str, Any]], reporting: Mapping[tuple[str, str], bool], now: datetime
) -> list[Mapping[str, Any]]:
    """Each instance's last evacuation, if it failed, or is still open although it is overdue or its target is down."""

    def abandoned(move: Mapping[str, Any]) -> bool:
        age = now - datetime.fromisoformat(move["created_at"]).replace(tzinfo=UTC)
        return age.total_seconds() > FINISH or not reporting.get((Service.COMPUTE, move["dest_compute"]), True)

    last = {move["instance_uuid"]: move for move in sorted(moves, key=lambda move: move["id"])}
    return [
        move
        for move in last.values()
        if move["status"] in ("error", "failed")
        or (move["status"] in ("accepted", "pre-migrating") and abandoned(move))
    ]
