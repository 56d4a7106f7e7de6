"""Files with settings, read by the programs that will read them. HAProxy also serves requests, on loopback."""

from __future__ import annotations

import base64
import re
import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.pure.support.own_settings import having, merged
from tests.pure.support.settings_in_force import HEADER, RATE_LIMIT, proxies
from tests.recipe.support.corosync import checked, needs_corosync
from tests.recipe.support.haproxy_requests import Proxy
from tests.recipe.support.service_files import SECRETS, accepts, for_this_host, program

Start = Callable[[str, str], Proxy]


def certificate(folder: Path) -> Path:
    (pem := folder / "endpoint.pem").write_bytes(base64.b64decode(SECRETS.endpoint_pem(["a.halab"], [])))
    return pem


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Starts one service's proxy and its backend for transfers, with a single server that is not checked."""
    with ExitStack() as cleanup:

        def started(service: str, settings: str) -> Proxy:
            front, back = (cleanup.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2))
            back.settimeout(30)
            sections = proxies(settings)
            lines = ["defaults", *(line for line in sections["defaults"] if not line.startswith("log "))]
            for heading in (f"listen {service}", f"backend {service}-transfers"):
                lines += [heading, *(line for line in sections[heading] if not line.startswith("server "))]
                lines.append(f"server a 127.0.0.1:{back.getsockname()[1]}")
            bind = f"bind fd@{front.fileno()} ssl crt {certificate(tmp_path)}"
            (file := tmp_path / "haproxy.cfg").write_text(re.sub(r"bind .*", bind, "\n".join(lines)) + "\n")
            process = subprocess.Popen([program("haproxy"), "-f", file], pass_fds=[front.fileno()])
            cleanup.callback(cleanup.enter_context(process).kill)
            return Proxy(front, back, cleanup)

        yield started


def test_with_an_added_header_a_failed_write_still_reaches_the_backends_once(start: Start) -> None:
    proxy = start("keystone", f"{{listen keystone: {{+http-request: '{HEADER}'}}}}")
    client = proxy.request("POST /v3/projects")
    assert b"x-forwarded-port" in proxy.answer(500).lower()
    assert client.recv(12) == b"HTTP/1.1 500"


def test_a_slow_download_gets_the_timeout_of_its_service(start: Start) -> None:
    proxy = start("glance", "{defaults: {timeout server: 100ms}, listen glance: {timeout server: 6h}}")
    client = proxy.request("GET /v2/images/a/file")
    client.settimeout(1)
    with pytest.raises(TimeoutError):
        client.recv(12)
    client.settimeout(30)
    proxy.answer(200)
    assert client.recv(12) == b"HTTP/1.1 200"


def test_a_rate_limit_in_two_keys_limits(start: Start) -> None:
    proxy = start("keystone", f"{{listen keystone: {RATE_LIMIT}}}")
    for _ in range(2):
        client = proxy.request()
        proxy.answer(200)
        assert client.recv(12) == b"HTTP/1.1 200"
    assert proxy.request().recv(12) == b"HTTP/1.1 403"


@pytest.mark.parametrize(
    "settings",
    [
        "{defaults: {default-server: inter 12000 rise 3 fall 3}, listen galera: {+default-server: inter 12000 fall 3}}",
        "{listen galera: {timeout client: 1h, +option: [tcplog, log-health-checks]}}",
        "{listen glance: {timeout client: 6h, +option: [httplog, http-server-close], +default-server: slowstart 5s}}",
        "{listen glance: {balance: source, retry-on: [conn-failure, '503'], cookie: S insert, maxconn: 9}}",
    ],
)
def test_haproxy_accepts_what_is_copied_behind_a_proxy_without_a_warning(settings: str, tmp_path: Path) -> None:
    text = merged(having(f"{{haproxy: {settings}}}"))["haproxy.cfg"]
    text = for_this_host(text).replace("/etc/haproxy/endpoint.pem", str(certificate(tmp_path)))
    (file := tmp_path / "haproxy.cfg").write_text(text)
    accepts([program("haproxy"), "-c", "-dW", "-f", str(file)])


@needs_corosync
@pytest.mark.parametrize(("debug", "accepted"), [("true", True), ("no", True), ("maybe", False)])
def test_corosync_accepts_each_switch(debug: str, accepted: bool, tmp_path: Path) -> None:
    logging = f"{{debug: {debug}, timestamp: false, fileline: yes, to_stderr: off, to_logfile: false}}"
    text = merged(having(f"{{corosync: {{logging: {logging}, quorum: {{wait_for_all: true}}}}}}"))["corosync.conf"]
    assert (checked(text, tmp_path).returncode == 0) is accepted
