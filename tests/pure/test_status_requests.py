"""The requests of `halab status`, against servers of the test's own."""

from __future__ import annotations

import asyncio
import json
import socket
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from halab.backend.kinds import NodeKind
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.components.services.openstack import Api
from halab.components.variant import Service
from halab.stack.connection.account import Login
from halab.status import Reason
from halab.status.answers import Reply
from halab.status.polling import apis, brokers, clients
from halab.status.polling.poll import request_timeout
from halab.status.polling.session import Session
from tests.pure.status_answers import shipped

HOST = "127.0.0.1"
Request = Callable[[int], Awaitable[Reply]]
REQUESTS: dict[str, Request] = {
    "page": lambda port: clients.page(HOST, port, "/"),
    "proxied": lambda port: clients.proxied(HOST, port, "/", None),
    "galera": lambda port: clients.galera_check(HOST, port),
    "memcached": lambda port: clients.memcached(HOST, port),
    "redis": lambda port: clients.redis(HOST, port, port, "secret", "cloud"),
    "publish": lambda port: asyncio.to_thread(brokers.Client(port, "user", "secret", 0.3).publish, HOST),
}


@asynccontextmanager
async def server(*answers: bytes) -> AsyncIterator[int]:
    """Its port. It sends each client the next answer, and closes."""
    waiting = list(answers)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read(1000)
        writer.write(waiting.pop(0))
        writer.close()

    async with await asyncio.start_server(serve, HOST) as listening:
        yield listening.sockets[0].getsockname()[1]


@pytest.mark.parametrize("name", REQUESTS)
def test_a_refusal_is_a_failure_and_silence_is_unknown(name: str) -> None:
    with socket.socket() as hung:
        hung.bind((HOST, 0))
        port = hung.getsockname()[1]
        refused = asyncio.run(clients.within(30, REQUESTS[name](port)))
        hung.listen()
        silent = asyncio.run(clients.within(0.5, REQUESTS[name](port)))
    assert (refused, silent.reason) == (Reply("connection refused", Reason.REQUEST_FAILED), Reason.TIMEOUT)


def test_a_database_that_does_not_greet_is_unknown(tmp_path: Path) -> None:
    (ca := tmp_path / "ca.pem").write_text(Secrets(b"a" * 32, datetime(2026, 1, 1, tzinfo=UTC)).ca_pem)
    with socket.socket() as hung:
        hung.bind((HOST, 0))
        arguments = (HOST, hung.getsockname()[1], "user", "secret", ca, 0.3)
        assert clients.query(*arguments) == Reply("connection refused", Reason.REQUEST_FAILED)
        hung.listen()
        assert clients.query(*arguments).reason is Reason.TIMEOUT


def _info(text: str) -> bytes:
    return f"+OK\r\n${len(text) + 2}\r\n{text}\r\n\r\n".encode()


def _elected(master: str) -> bytes:
    return _info(f"sentinel_masters:1\r\nmaster0:name=cloud,status=ok,address={master}:6379,slaves=2,sentinels=3")


@pytest.mark.parametrize(
    ("name", "answers", "reason"),
    [
        ("page", [b"HTTP/1.0 200 OK\r\n\r\n"], None),
        ("page", [b"HTTP/1.0 404 Not Found\r\n\r\n"], Reason.REQUEST_FAILED),
        ("page", [b""], Reason.REQUEST_FAILED),
        ("proxied", [b"HTTP/1.0 404 Not Found\r\n\r\n"], None),
        ("proxied", [b"HTTP/1.0 503 Service Unavailable\r\n\r\n"], Reason.REQUEST_FAILED),
        ("galera", [b"HTTP/1.0 200 OK\r\n\r\nsynced"], None),
        ("galera", [b"HTTP/1.0 503 Service Unavailable\r\n\r\ncannot write"], Reason.NOT_WRITABLE),
        ("memcached", [b"STORED\r\n"], None),
        ("memcached", [b"SERVER_ERROR out of memory\r\n"], Reason.REQUEST_FAILED),
        ("redis", [_info("role:master"), b"+OK\r\n+OK 3 usable Sentinels\r\n", _elected(HOST)], None),
        ("redis", [_info("role:master"), b"+OK\r\n+OK\r\n", _elected(f"{HOST}0")], Reason.NOT_SYNCED),
        ("redis", [_info("role:slave\r\nmaster_link_status:up"), b"+OK\r\n+OK\r\n"], None),
        ("redis", [_info("role:slave\r\nmaster_link_status:down"), b"+OK\r\n+OK\r\n"], Reason.NOT_SYNCED),
        ("redis", [_info("role:master"), b"+OK\r\n-NOQUORUM 1 usable Sentinels\r\n"], Reason.REQUEST_FAILED),
    ],
)
def test_only_the_right_answer_counts(name: str, answers: list[bytes], reason: Reason | None) -> None:
    async def request() -> Reply:
        async with server(*answers) as port:
            return await clients.within(30, REQUESTS[name](port))

    assert asyncio.run(request()).reason is reason


def test_a_name_server_that_does_not_know_the_name_has_failed() -> None:
    class Echo(asyncio.DatagramProtocol):
        def connection_made(self, transport: Any) -> None:
            self.transport = transport

        def datagram_received(self, data: bytes, address: Any) -> None:
            self.transport.sendto(data, address)

    async def request() -> Reply:
        transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(Echo, (HOST, 0))
        try:
            port = transport.get_extra_info("sockname")[1]
            return await clients.within(30, clients.dns(HOST, port, {"a.halab": "10.0.0.5"}))
        finally:
            transport.close()

    assert asyncio.run(request()) == Reply("does not resolve a.halab to 10.0.0.5", Reason.REQUEST_FAILED)


class Cloud:
    """The APIs of a cloud, in the place of the network. `hung`: addresses that never answer."""

    def __init__(self, topology: Topology) -> None:
        self.topology, self.session = topology, Session()
        self.password, self.token, self.logins = "secret", "first", 0
        self.hung: set[str] = set()
        self.paths: list[str] = []
        self.documents: dict[str, Any] = {}

    async def http(self, host: str, port: int, path: str, headers: Any = None, body: Any = None) -> clients.Response:
        if host in self.hung:
            await asyncio.Event().wait()
        if body:
            self.logins += 1
            right = body["auth"]["identity"]["password"]["user"]["password"] == self.password
            document = json.dumps({"token": {"project": {"id": "p"}}}).encode()
            return clients.Response(201 if right else 401, {"x-subject-token": self.token}, document)
        self.paths.append(path)
        found = self.documents.get(path, {"services": [], "agents": [], "migrations": []})
        status = 401 if headers["X-Auth-Token"] != self.token else 200 if found else 404
        return clients.Response(status, {}, json.dumps(found).encode())

    def poll(self, broken: Service | None = None) -> apis.Apis:
        async def obstacle(api: Api) -> str:
            return "a dependency is broken" if api.service is broken else ""

        login = Login("halab", "secret", "admin")
        found = apis.Apis(self.topology, self.topology.nodes, self.session, lambda: login, 0.6 if self.hung else 30)
        asyncio.run(found.poll(obstacle))
        return found


@pytest.fixture(scope="module")
def topology(tmp_path_factory: pytest.TempPathFactory) -> Topology:
    return shipped("instances", tmp_path_factory.mktemp("instances"))


@pytest.fixture
def cloud(topology: Topology, monkeypatch: pytest.MonkeyPatch) -> Cloud:
    made = Cloud(topology)
    monkeypatch.setattr(clients, "http", made.http)
    return made


def reasons(found: apis.Apis, service: str) -> list[Reason | None]:
    return [reply.reason for (name, _), reply in sorted(found.replies.items()) if name == service]


def test_polls_share_one_login_until_keystone_refuses_its_token(cloud: Cloud) -> None:
    backends = sum(len(cloud.topology.running(api.service)) for api in apis.authenticated())
    for token, logins in (("first", 1), ("first", 1), ("after a rotation", 2)):
        cloud.token = token
        assert list(cloud.poll().replies.values()) == [Reply("answers")] * backends
        assert cloud.logins == logins


def test_a_refused_password_is_tried_once(cloud: Cloud) -> None:
    cloud.password = "changed"
    for _ in range(2):
        found = cloud.poll()
        assert reasons(found, "keystone") == [Reason.LOGIN_REFUSED] * 3
        assert reasons(found, "glance") == [Reason.NOT_CHECKED] * 3
    assert cloud.logins == 1


def test_a_hung_backend_is_found_and_the_others_are_still_checked(cloud: Cloud) -> None:
    cloud.hung = {str(cloud.topology.node("controller-1").ip)}
    found = cloud.poll()
    assert reasons(found, "keystone") == reasons(found, "nova") == [Reason.TIMEOUT, None, None]
    assert found.listed == {"nova", "cinder", "heat", "neutron"}


def test_no_request_goes_to_an_api_whose_dependency_is_broken(cloud: Cloud) -> None:
    assert {reply.reason for reply in cloud.poll(Service.KEYSTONE).replies.values()} == {Reason.NOT_CHECKED}
    assert (cloud.logins, cloud.paths) == (0, [])
    found = cloud.poll(Service.HEAT)
    assert (reasons(found, "heat"), reasons(found, "nova")) == ([Reason.NOT_CHECKED] * 3, [None] * 3)


def test_each_list_of_workers_is_read_once_in_its_own_words(cloud: Cloud) -> None:
    def row(binary: str, **values: object) -> dict[str, object]:
        return {"binary": binary, "host": "a", **values}

    cloud.documents = {
        "/v2.1/os-services": {"services": [row("nova-compute", state="up", status="disabled")]},
        "/v3/p/os-services": {"services": [row("cinder-scheduler", state="down", status="enabled")]},
        "/v1/p/services": {"services": [row("heat-engine", status="up"), row("heat-engine", status="down")]},
        "/v2.0/agents": {"agents": [row("ovn-controller", alive=False)]},
    }
    alive = {binary: state for (binary, _), state in cloud.poll().reporting.items()}
    assert alive == {"nova-compute": True, "cinder-scheduler": False, "heat-engine": True, "ovn-controller": False}
    assert [cloud.paths.count(path) for path in cloud.documents] == [1] * 4


def test_an_instance_that_no_evacuation_rebuilt_is_named_until_it_runs_or_is_deleted(cloud: Cloud) -> None:
    now = datetime.now(UTC).replace(tzinfo=None).isoformat()
    history = [
        ("failed", "error", now, None, "ERROR"),
        ("overdue", "pre-migrating", "2026-01-01T00:00:00.000000", "up", "REBUILD"),
        ("target-lost", "pre-migrating", now, "down", "REBUILD"),
        ("under-way", "accepted", now, None, "REBUILD"),
        ("repaired", "failed", now, "up", "ACTIVE"),
        ("deleted", "failed", now, "up", None),
        ("retried", "failed", now, "up", "ERROR"),
        ("retried", "done", now, "up", "ERROR"),
    ]
    keys = ("instance_uuid", "status", "created_at", "dest_compute")
    moves = [dict(zip(keys, row[:4], strict=True), id=id_, source_compute="c") for id_, row in enumerate(history)]
    computes = [{"binary": "nova-compute", "host": state, "state": state} for state in ("up", "down")]
    cloud.documents = {
        "/v2.1/os-services": {"services": computes},
        "/v2.1/os-migrations?migration_type=evacuation": {"migrations": moves[::-1]},
        **{f"/v2.1/servers/{row[0]}": row[4] and {"server": {"name": "vm", "status": row[4]}} for row in history},
    }
    stranded = cloud.poll().stranded
    assert [one.subject for one in stranded] == ["failed", "overdue", "target-lost"]
    assert stranded[0].text == "instance vm (failed) was not rebuilt after its evacuation from c: its status is ERROR"


def test_every_api_has_a_listing_to_request() -> None:
    assert [api.service for api in apis.authenticated() if not api.listing.startswith("/")] == []


def test_native_nodes_get_seconds_for_a_request_and_emulated_nodes_more_than_a_minute(tmp_path: Path) -> None:
    collapsed = shipped("collapsed", tmp_path)
    assert request_timeout(collapsed, NodeKind.KVM) < 6
    assert request_timeout(collapsed, NodeKind.EMULATED) > 60
