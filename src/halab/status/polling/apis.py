"""Authenticated requests to each API backend, and the lists in which OpenStack's workers report."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from halab.components.model.topology import Node, Topology
from halab.components.recipes.observing import WorkerList
from halab.components.services import cloud, openstack
from halab.components.services.evacuator.files.evacuator import FINISH
from halab.components.services.openstack import CINDER, KEYSTONE, NOVA, PLACEMENT, Api
from halab.components.services.registry import declared
from halab.components.variant import Service
from halab.stack.connection.account import Login
from halab.stack.connection.keystone import Token
from halab.status.answers import Deciders, Reply
from halab.status.model import Reason, Trouble
from halab.status.polling import catalog, clients, users
from halab.status.polling.session import Session

_LISTS = {workers.service: workers for workers in declared(WorkerList)}
#: What nova's scheduler asks placement for the smallest flavor.
_CANDIDATES = (
    "/allocation_candidates?resources=VCPU:{vcpus},MEMORY_MB:{ram},DISK_GB:{disk}&root_required=!COMPUTE_STATUS_DISABLED"
).format_map(cloud.SIZE)
_POOLS, _DEFAULT_TYPE = "/v3/scheduler-stats/get_pools?detail=true", "/v3/types/default"
_REFUSED = Reply("refuses a valid token (HTTP 401)", Reason.REQUEST_FAILED)


def authenticated(services: Iterable[Service] = Service) -> tuple[Api, ...]:
    """The APIs of these services that take a token."""
    return tuple(service.api for service in services if service.api and service.api.catalog_type)


@dataclass
class Apis:
    """One poll of the APIs on `nodes`. With a `client` it goes an ordinary user's way; without, admin lists things.

    `spacing`: seconds between the starts of two listings, which all need keystone's one process.
    The fields after it are its results: `replies` by service and node; `through_vip` and `endpoints`, the
    failures of the stack's own URLs and of edited ones, by service; `undecided`, those of the questions in `deciders`.
    """

    topology: Topology
    nodes: tuple[Node, ...]
    session: Session
    login: Callable[[], Login]
    timeout: float
    client: catalog.Client | None = None
    spacing: float = 0.0
    #: Whether a scheduler of cinder runs. Otherwise a question for it would hold a thread of the API for a minute.
    schedules: Callable[[], Awaitable[bool]] = lambda: asyncio.sleep(0, True)
    replies: dict[tuple[str, str], Reply] = field(default_factory=dict)
    through_vip: dict[str, Reply] = field(default_factory=dict)
    endpoints: dict[str, Reply] = field(default_factory=dict)
    reporting: dict[tuple[str, str], bool] = field(default_factory=dict)
    listed: set[str] = field(default_factory=set)
    stranded: list[Trouble] = field(default_factory=list)
    undecided: dict[str, Reply] = field(default_factory=dict)
    deciders: Deciders = field(default_factory=Deciders)
    _turns: asyncio.Lock = field(default_factory=asyncio.Lock, init=False)

    async def poll(self, obstacle: Callable[[Api], Awaitable[str]]) -> None:
        """`obstacle`: the broken dependency of an API, or "". A request would only hang, and hold a thread there."""
        if why := await obstacle(KEYSTONE):
            self._skip(authenticated(self.topology.stack.services), why)
            return
        earlier = self.session.token
        if (admin := await self._keystone()) is None:
            self._skip(authenticated(self.topology.stack.services), "keystone issues no token")
            return
        just_issued = {} if admin is earlier else {self.session.issuer: admin}
        user = users.User(self._not_failed(KEYSTONE), self.login(), self.timeout, just_issued) if self.client else None

        async def check(api: Api) -> None:
            if api is KEYSTONE:
                await self._check_keystone(admin, user)
            elif why := await obstacle(api):
                self._skip([api], why)
                return
            elif api.engine and user:
                await self._check_through_engine(api, admin, user)
                return
            else:
                await self._check_backends(api, admin, user)
            await self._ask_further(api, admin, user)

        await asyncio.gather(*(check(api) for api in authenticated(self.topology.stack.services) if self._members(api)))

    async def _ask_further(self, api: Api, admin: Token, user: users.User | None) -> None:
        """The questions for the backends that have not failed."""
        listing, decision = self._list(api, admin), self._ask_decider(api, admin)
        await asyncio.gather(listing, self._check_endpoints(api, admin, user), decision)

    async def _check_through_engine(self, api: Api, admin: Token, user: users.User) -> None:
        """Each request waits half a second for an engine, so all go out together.

        The further questions are repeated if one of them may have met a backend that has failed.
        """
        await asyncio.gather(self._check_backends(api, admin, user), self._ask_further(api, admin, user))
        if api.service not in self.listed or self._not_failed(api) != self._members(api):
            self.through_vip.pop(api.service, None)
            self.endpoints.pop(api.service, None)
            await self._ask_further(api, admin, user)

    def _skip(self, apis: Iterable[Api], why: str) -> None:
        for api in apis:
            for node in self._members(api):
                self.replies.setdefault((api.service, node.name), Reply(f"not checked: {why}", Reason.NOT_CHECKED))

    async def _check_keystone(self, admin: Token, user: users.User | None) -> None:
        if user is None:
            await self._request(KEYSTONE, admin, self._unverified, KEYSTONE.listing)
            return
        await user.log_in_everywhere()
        self.replies |= {(KEYSTONE.service, node): reply for node, reply in user.replies.items()}

    async def _check_backends(self, api: Api, admin: Token, user: users.User | None) -> None:
        if user is None or api in users.ADMIN_ONLY:
            await self._request(api, admin, self._members(api), api.listing)
            return
        requests = [
            self._request(api, await user.token(number) or admin, [node], users.listing(api))
            for number, node in enumerate(self._members(api))
        ]
        await asyncio.gather(*requests)

    async def _check_endpoints(self, api: Api, admin: Token, user: users.User | None) -> None:
        """Only while every backend answers: HAProxy could pass the request to one that has failed."""
        if self.client is None or user is None or (own := await user.token()) is None:
            return
        edits = list(catalog.edits(self.topology, api, own))
        token = admin if api in users.ADMIN_ONLY else own
        all_answer = self._not_failed(api) == self._members(api)
        if not all_answer:
            edits = [edit for edit in edits if not edit.url]
        if failure := await self.client.check_edits(api, edits, token):
            self.endpoints[api.service] = failure
        elif all_answer:
            url = token.expand(openstack.interfaces(self.topology, api, api.path)["public"])
            if (reply := await self.client.follow(api, url, token)).reason:
                self.through_vip[api.service] = reply

    def _not_failed(self, api: Api) -> list[Node]:
        failed = {node for (service, node), reply in self.replies.items() if service == api.service and reply.reason}
        return [node for node in self._members(api) if node.name not in failed]

    def _members(self, api: Api) -> list[Node]:
        return [node for node in self.nodes if api.service in node.services]

    @property
    def _unverified(self) -> list[Node]:
        return [node for node in self._members(KEYSTONE) if (KEYSTONE.service, node.name) not in self.replies]

    async def _keystone(self) -> Token | None:
        """The token of an earlier poll unless keystone has stopped accepting it; else a new one."""
        members = self._members(KEYSTONE)
        if token := self.session.token:
            await self._request(KEYSTONE, token, members, KEYSTONE.listing)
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
        version = {"OpenStack-API-Version": "placement 1.39"} if path == _CANDIDATES else {}
        response = await clients.http(
            str(node.ip), api.port, token.expand(path), {"X-Auth-Token": token.value, **version}
        )
        if response.status == 401:
            raise clients.RequestError(_REFUSED)
        return response

    async def _request(self, api: Api, token: Token, nodes: Iterable[Node], listing: str) -> None:
        async def request(node: Node) -> Reply:
            return clients.listed(await self._get(api, node, token, listing), token.expand(listing), token.roles)

        async def record(node: Node) -> None:
            async with self._turns:
                await asyncio.sleep(self.spacing)
            self.replies[api.service, node.name] = await clients.within(self.timeout, request(node))

        await asyncio.gather(*map(record, nodes))

    async def _list(self, api: Api, token: Token) -> None:
        """From one backend only: concurrent listings of neutron's agents make live agents look dead for a moment."""
        answering = self._not_failed(api)
        if api.service not in _LISTS or not answering:
            return
        node = answering[0]
        workers = _LISTS[api.service]

        async def read() -> Reply:
            document = json.loads(clients.accepted(await self._get(api, node, token, workers.path)).body)
            for row in document[workers.key]:
                key = (row["binary"], row["host"])
                # A service may keep a row for each earlier process of a host.
                self.reporting[key] = self.reporting.get(key, False) or row[workers.field] == workers.alive
            self.listed.add(api.service)
            if api is NOVA:
                await self._find_stranded(node, token)
            return Reply("answers")

        if (reply := await clients.within(self.timeout, read())).reason:
            self.replies[api.service, node.name] = reply

    async def _ask_decider(self, api: Api, token: Token) -> None:
        """Ask where a new server or volume would go. The last backend is asked, since the first lists the workers."""
        answering = self._not_failed(api)
        if self.client is None or not answering:
            return
        node = answering[-1]

        async def candidates() -> Reply:
            offer = clients.accepted(await self._get(api, node, token, _CANDIDATES)).json()
            self.deciders = replace(self.deciders, candidates=frozenset(offer["provider_summaries"]))
            return Reply("answers")

        async def pools() -> Reply:
            known = clients.accepted(await self._get(api, node, token, _POOLS)).json()["pools"]
            self.deciders = replace(self.deciders, pools={pool["name"]: pool["capabilities"] for pool in known})
            return Reply("answers")

        async def default_type() -> Reply:
            response = await self._get(api, node, token, _DEFAULT_TYPE)
            specs = (
                response.json()["volume_type"]["extra_specs"] if response.status == 200 else f"HTTP {response.status}"
            )
            self.deciders = replace(self.deciders, default_type=specs)
            return Reply("answers")

        questions = {}
        if api is PLACEMENT and self.topology.running(Service.COMPUTE):
            questions = {"candidates for a server": candidates}
        elif api is CINDER and self.topology.running(Service.VOLUME) and await self.schedules():
            questions = {"its scheduler's pools": pools, "the default volume type": default_type}
        replies = await asyncio.gather(*(clients.within(self.timeout, ask()) for ask in questions.values()))
        for question, reply in zip(questions, replies, strict=True):
            if reply.reason:
                self.undecided[api.service] = Reply(f"asked for {question}: {reply.text}", reply.reason)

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
