"""What the proxy of `halab open` changes in requests and answers, and what it leaves."""

from __future__ import annotations

import socket
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from werkzeug.serving import make_server
from werkzeug.test import Client

from halab.access.portal.command import ssh_command
from halab.access.portal.proxy import Proxy, Send
from halab.access.portal.sites import sites
from halab.transport import http, streaming
from tests.pure.support.scale import example

SITES = sites(example("full"))
LINK = "https://keystone.full.halab:5000/v3"


def exchange(site: str, path: str = "/", body: str = "", **headers: str) -> tuple[str, str]:
    """The request that the service gets, and what the browser gets of the service's `body`."""
    with socket.create_server(("127.0.0.1", 0)) as service, ThreadPoolExecutor(1) as beside:

        def serve() -> str:
            connection, _ = service.accept()
            with connection:
                request = connection.recv(4096).decode()
                head = f"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: {len(body)}\r\n\r\n"
                connection.sendall((head + body).encode())
            return request

        request = beside.submit(serve)
        answer = Client(Proxy(SITES, sender_to(service))).get(path, f"http://{site}.localhost:81", headers=headers)
        return request.result(), answer.text


def sender_to(service: socket.socket) -> Send:
    target = http.Target(*service.getsockname())

    def send(site: object, method: str, path: str, headers: Any, body: Any) -> streaming.Stream:
        return streaming.open_stream(
            method, target, path, headers=headers, body=body, connect_timeout=30, read_timeout=30
        )

    return send


def test_a_websocket_carries_what_the_service_says_first_and_then_both_ways() -> None:
    with socket.create_server(("127.0.0.1", 0)) as service, ThreadPoolExecutor(1) as beside:
        proxy = make_server("127.0.0.1", 0, Proxy(SITES, sender_to(service)))
        beside.submit(proxy.handle_request)
        with socket.create_connection(("127.0.0.1", proxy.port), 30) as browser, browser.makefile("rb") as received:
            browser.sendall(b"GET /vnc HTTP/1.1\r\nHost: horizon.localhost\r\nUpgrade: websocket\r\n\r\n")
            with service.accept()[0] as console:
                assert b"Upgrade: websocket" in console.recv(4096)
                console.sendall(b"HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\nRFB 003.008\n")
                lines = [received.readline() for _ in range(5)]
                assert (lines[0].split()[1], lines[-1]) == (b"101", b"RFB 003.008\n")
                browser.sendall(b"key")
                assert console.recv(4096) == b"key"
                console.sendall(b"screen\n")
                assert received.readline() == b"screen\n"
        proxy.server_close()


def test_links_to_the_cloud_become_local_and_others_stay() -> None:
    others = "https://horizon.full.halab.example/ https://keystone.full.halab:5001/"
    assert exchange("horizon", body=f"{LINK} {others}")[1] == f"http://keystone.localhost:81/v3 {others}"


@pytest.mark.parametrize(("site", "path"), [("swift-proxy", "/v1/a/c/o"), ("horizon", "/api/swift/containers/c")])
def test_a_stored_object_is_not_rewritten(site: str, path: str) -> None:
    assert exchange(site, path, LINK)[1] == LINK


def test_only_the_sites_own_origin_is_translated() -> None:
    assert "Origin: https://horizon.full.halab\r" in exchange("horizon", Origin="http://horizon.localhost:81")[0]
    assert "Origin: http://horizon.localhost:812\r" in exchange("horizon", Origin="http://horizon.localhost:812")[0]


def test_the_ssh_command_repeats_how_the_user_logged_in() -> None:
    session = {"SSH_CONNECTION": "192.0.2.1 50000 192.0.2.2 2222", "SUDO_USER": "ada"}
    assert ssh_command(8700, session) == "ssh -N -L 8700:127.0.0.1:8700 -p 2222 ada@192.0.2.2"
