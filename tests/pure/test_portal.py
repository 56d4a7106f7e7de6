"""What the proxy of `halab open` changes in requests and answers, and what it leaves."""

from __future__ import annotations

import socket

import pytest
from werkzeug.test import Client

from halab.access.portal.command import ssh_command
from halab.access.portal.proxy import Proxy
from halab.access.portal.sites import sites
from tests.pure.test_scale import example

SITES = sites(example("full"))
LINK = "https://keystone.full.halab:5000/v3"


def exchange(site: str, path: str = "/", body: str = "", **headers: str) -> tuple[str, str]:
    """The request that the service gets, and what the browser gets of the service's `body`."""
    near, far = socket.socketpair()
    with near, far:
        far.sendall(f"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        answer = Client(Proxy(SITES, lambda _: near)).get(path, f"http://{site}.localhost:81", headers=headers)
        return far.recv(4096).decode(), answer.text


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
