"""The workloads' clients, against servers of the test's own."""

from __future__ import annotations

import base64
import http.server
import json
import os
import socket
import ssl
import struct
import threading
from collections.abc import Iterator
from datetime import UTC, datetime
from ipaddress import IPv4Address
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import urllib3

from halab.backend.kinds import NodeKind
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.errors import RefusedError
from halab.fault import FailedError, StoppedError, Workload
from halab.fault.nodes import observers
from halab.fault.workloads import ApiRequests, Keystone, Logins, Pings, ServiceClient, Tokens, api
from halab.fault.workloads.api import Endpoint
from halab.fault.workloads.ping import echo, replies
from halab.fault.workloads.pool import Pool
from halab.stack.connection.account import Login

CLOUD: Any = SimpleNamespace(connection=SimpleNamespace(kind=NodeKind.EMULATED))
#: Made now: their certificates are checked by the clock.
SECRETS = Secrets(bytes(32), datetime.now(UTC))
NAME = "keystone.test.halab"
ANSWER = {"token": {"project": {"id": "its-id"}}}


class Server(http.server.BaseHTTPRequestHandler):
    """/v3, and tokens: the first for the right password, others for that token."""

    asked: list[list[str]]
    #: The path and the token of the latest GET.
    fetched: tuple[str, str]
    status, issued = 200, 201

    def log_message(self, *_: object) -> None: ...

    def do_GET(self) -> None:
        type(self).fetched = (self.path, self.headers["X-Auth-Token"])
        self._answer(self.status)

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        identity = body["auth"]["identity"]
        self.asked.append(identity["methods"])
        right = (
            identity["password"]["user"]["password"] == "right"
            if "password" in identity
            else identity["token"]["id"] == "first"
        )
        assert body["auth"]["scope"]["project"]["name"] == "admin"
        self._answer(self.issued if right else 401, "first")

    def _answer(self, status: int, token: str = "") -> None:
        self.send_response(status)
        self.send_header("X-Subject-Token", token)
        body = json.dumps(ANSWER).encode()
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def files(tmp_path: Path) -> tuple[Path, Path]:
    """The server's certificate with its key, and the CA."""
    pem, ca = tmp_path / "server.pem", tmp_path / "ca.pem"
    pem.write_bytes(base64.b64decode(SECRETS.endpoint_pem([NAME], [IPv4Address("127.0.0.1")])))
    ca.write_text(SECRETS.ca_pem)
    return pem, ca


@pytest.fixture
def server(files: tuple[Path, Path]) -> Iterator[tuple[http.server.ThreadingHTTPServer, type[Server]]]:
    handler: type[Server] = type("Handler", (Server,), {"asked": []})
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as made:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(files[0])
        made.socket = context.wrap_socket(made.socket, server_side=True)
        threading.Thread(target=made.serve_forever, daemon=True).start()
        yield made, handler
        made.shutdown()


def keystone(port: int, ca: Path, password: str = "right", name: str = NAME) -> Keystone:
    return Keystone(Endpoint("127.0.0.1", port, name, ca), Login("halab", password, "admin"))


def ready(workload: Workload) -> Workload:
    workload.timeout = 30
    workload.setup(CLOUD)
    return workload


def test_a_get_over_tls_succeeds_and_another_status_fails(server: Any, files: tuple[Path, Path]) -> None:
    requests = ready(ApiRequests(keystone(server[0].server_port, files[1])))
    requests.invoke(1)
    server[1].status = 503
    with pytest.raises(FailedError, match="status 503"):
        requests.invoke(2)


def test_a_service_s_client_sends_the_token_and_tells_a_refusal_from_an_error_that_may_have_had_an_effect(
    server: Any, files: tuple[Path, Path], collapsed: Topology, monkeypatch: pytest.MonkeyPatch
) -> None:
    shared = keystone(server[0].server_port, files[1])
    monkeypatch.setattr(Endpoint, "of", lambda cloud, api: {"glance": shared.endpoint}[api.service])
    cloud: Any = SimpleNamespace(connection=CLOUD.connection, topology=collapsed, name="collapsed")
    client = ServiceClient(shared)
    client.service = "heat"
    with pytest.raises(RefusedError, match="service: 'heat': collapsed has the APIs keystone, glance, placement"):
        client.setup(cloud)
    client.service = "glance"
    client.setup(cloud)
    assert client.request("GET", "/v2/%(project_id)s/images") == ANSWER
    assert server[1].fetched == ("/v2/its-id/images", "first")
    server[1].status = 409
    with pytest.raises(FailedError, match="status 409"):
        client.request("GET", "/v2/images")
    server[1].status = 504
    with pytest.raises(RuntimeError, match="status 504"):
        client.request("GET", "/v2/images")


def test_a_server_with_another_name_is_rejected(server: Any, files: tuple[Path, Path]) -> None:
    with pytest.raises(urllib3.exceptions.SSLError):
        ready(ApiRequests(keystone(server[0].server_port, files[1], name="another.test.halab"))).invoke(1)


def test_the_token_probe_logs_in_once_and_again_before_its_token_expires(
    server: Any, files: tuple[Path, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    tokens = ready(Tokens(keystone(server[0].server_port, files[1])))
    for n, now in enumerate((0.0, 1700.0, 1900.0)):
        monkeypatch.setattr(api, "time", SimpleNamespace(monotonic=lambda now=now: now))
        tokens.invoke(n)
    assert server[1].asked == [["password"], ["token"], ["token"], ["password"], ["token"]]


def test_the_login_probe_sends_the_password_every_time_and_outlasts_a_server_error(
    server: Any, files: tuple[Path, Path]
) -> None:
    logins = ready(Logins(keystone(server[0].server_port, files[1])))
    server[1].issued = 500
    with pytest.raises(FailedError, match="status 500"):
        logins.invoke(1)
    server[1].issued = 201
    logins.invoke(2)
    assert server[1].asked == [["password"], ["password"]]


def test_after_one_401_no_probe_sends_the_password_again(server: Any, files: tuple[Path, Path]) -> None:
    shared = keystone(server[0].server_port, files[1], "wrong")
    for workload in (Logins(shared), Logins(shared), Tokens(shared)):
        with pytest.raises(StoppedError, match="keystone refused the password of halab"):
            ready(workload).invoke(1)
    assert server[1].asked == [["password"]]


def test_a_request_that_was_never_sent_has_failed_and_an_unanswered_one_has_not(files: tuple[Path, Path]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        endpoint = keystone(silent.getsockname()[1], files[1]).endpoint
        with pytest.raises(TimeoutError):
            endpoint.request("/v3", 0.3)
    with pytest.raises(FailedError, match="no connection: Connection refused"):
        endpoint.request("/v3", 30)


def test_a_pool_reuses_a_connection_and_drops_all_after_an_error() -> None:
    numbers, dropped = iter(range(1, 9)), list[int]()
    pool = Pool(lambda: next(numbers), dropped.append)
    with pool.lend() as first, pool.lend() as second:
        assert (first, second) == (1, 2)
    with pytest.raises(TimeoutError), pool.lend():
        raise TimeoutError
    with pool.lend() as third:
        assert (third, sorted(dropped)) == (3, [1, 2])


def test_an_echo_request_has_the_checksum_that_its_receiver_computes() -> None:
    packet = echo(0x1234, 7)
    total = sum(struct.unpack("!4H", packet))
    assert (total & 0xFFFF) + (total >> 16) == 0xFFFF


def test_a_reply_is_known_by_its_sequence_with_and_without_the_ip_header() -> None:
    reply = struct.pack("!BBHHH", 0, 0, 0, 1, 9)
    assert replies(reply, 9)
    assert replies(b"\x45" + bytes(19) + reply, 9)
    assert not replies(reply, 8)
    assert not replies(echo(1, 9), 9)
    assert not replies(b"", 9)


@pytest.mark.skipif(os.geteuid() != 0, reason="ICMP needs root, or net.ipv4.ping_group_range")
def test_the_loopback_answers_a_ping() -> None:
    assert ready(Pings("127.0.0.1")).invoke(1) is None


def test_only_a_reply_to_the_observer_s_own_arp_request_names_an_owner() -> None:
    vip, owner = IPv4Address("10.0.0.16"), bytes.fromhex("525400000001")
    request = observers.arp_probe(bytes(6), vip)
    asker = request[22:28]
    assert request[28:32] == bytes(4), "a sender's address would enter the nodes' caches"
    reply = request[:20] + b"\0\2" + owner + vip.packed
    assert observers.arp_reply(reply + asker + bytes(4)) == (vip, "52:54:00:00:00:01")
    assert [observers.arp_reply(frame) for frame in (request, reply + bytes(10), reply)] == [None] * 3


@pytest.mark.parametrize("probe", [api.ApiRequests, api.Tokens, api.Listings])
def test_on_emulated_nodes_an_api_probe_outwaits_a_login_and_adds_no_load_while_it_fails(probe: Any) -> None:
    pace = probe().pace(CLOUD)
    assert (pace.timeout, pace.fast_interval) == (api.Logins().pace(CLOUD).timeout, pace.interval)
