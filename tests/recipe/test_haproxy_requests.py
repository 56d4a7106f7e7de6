"""Keystone's proxy in a real HAProxy, on loopback, in front of a server that hangs or fails."""

from __future__ import annotations

import base64
import re
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pytest

from halab.components.model.topology import derive
from halab.components.services import haproxy, openstack
from halab.components.variant import Timers, load
from halab.components.variant.timers import Profile
from halab.host.waiting import wait_for
from tests.recipe.support.haproxy_requests import Proxy
from tests.recipe.support.service_files import PROJECT, SECRETS, program


def config(folder: Path, front: socket.socket, back: socket.socket) -> Path:
    """The generated proxy with a single backend, and without its health check."""
    (pem := folder / "endpoint.pem").write_bytes(base64.b64decode(SECRETS.endpoint_pem(["a.halab"], [])))
    sections = haproxy.config(derive(replace(load(PROJECT, "collapsed"), timers=Timers(Profile.FAST)))).split("\n\n")
    proxy = next(section for section in sections if section.startswith("listen keystone\n"))
    proxy = re.sub(r"bind .*", f"bind fd@{front.fileno()} ssl crt {pem}", proxy)
    proxy = re.sub(r"\n +(server|use_backend) .*", "", proxy)
    head = f"global\n stats socket {folder}/stats\ndefaults\n timeout queue 1m"
    (path := folder / "haproxy.cfg").write_text(f"{head}\n{proxy}\n server a 127.0.0.1:{back.getsockname()[1]}\n")
    return path


def queued(folder: Path) -> int:
    with socket.socket(socket.AF_UNIX) as stats:
        stats.connect(str(folder / "stats"))
        stats.sendall(b"show stat\n")
        with stats.makefile() as rows:
            return sum(int(row.split(",")[2]) for row in rows if row.startswith("keystone,BACKEND"))


@pytest.fixture
def proxy(tmp_path: Path) -> Iterator[Proxy]:
    with ExitStack() as cleanup:
        front, back = (cleanup.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2))
        command = [program("haproxy"), "-f", config(tmp_path, front, back)]
        cleanup.callback(cleanup.enter_context(subprocess.Popen(command, pass_fds=[front.fileno()])).kill)
        back.settimeout(60)
        yield Proxy(front, back, cleanup)


def test_a_request_leaves_the_queue_when_its_client_gives_up(proxy: Proxy, tmp_path: Path) -> None:
    for _ in range(openstack.REQUESTS):
        proxy.request()
        proxy.cleanup.enter_context(proxy.back.accept()[0])
    with proxy.request():
        assert wait_for(lambda: queued(tmp_path) == 1, 20)
    assert wait_for(lambda: queued(tmp_path) == 0, 20)


@pytest.mark.parametrize("failure", [500, None])
@pytest.mark.parametrize("line", ["GET /v3/projects", "POST /v3/auth/tokens?nocatalog"])
def test_a_failed_read_or_login_is_repeated(proxy: Proxy, line: str, failure: int | None) -> None:
    client = proxy.request(line)
    assert proxy.answer(failure) == proxy.answer(200)
    assert client.recv(12) == b"HTTP/1.1 200"


@pytest.mark.parametrize(("failure", "seen"), [(500, b"HTTP/1.1 500"), (None, b"HTTP/1.1 502")])
@pytest.mark.parametrize("line", ["POST /v3/projects", "DELETE /v3/auth/tokens"])
def test_a_failed_write_is_never_repeated(proxy: Proxy, line: str, failure: int | None, seen: bytes) -> None:
    client = proxy.request(line)
    proxy.answer(failure)
    assert client.recv(12) == seen


def test_an_error_that_persists_reaches_the_client(proxy: Proxy) -> None:
    client = proxy.request()
    for _ in range(4):
        proxy.answer(500)
    assert client.recv(12) == b"HTTP/1.1 500"
