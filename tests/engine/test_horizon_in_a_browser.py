"""A browser logs in to what looks like Horizon, behind the certificate of a stack's endpoints."""

from __future__ import annotations

import asyncio
import base64
import ssl
import subprocess
import tempfile
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from ipaddress import IPv4Address
from pathlib import Path
from threading import Thread
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock
from urllib.parse import parse_qs

import pytest

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.components.services import horizon
from halab.components.services.horizon.checks import seen
from halab.verify import Context, Finding
from halab.verify.browser import PROGRAM
from tests.recipe.support.horizon import with_horizon

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.skipif(PROGRAM is None, reason="needs chromium: ./halab test --yes installs it"),
]
SECRETS = Secrets(b"s" * 32, datetime.now(UTC))
FORM = b'<form method="post"><input name="username"><input type="password" name="password"></form>'


class Horizon(BaseHTTPRequestHandler):
    """Admin's password leads on to the first page, any other to the form again."""

    protocol_version = "HTTP/1.1"

    def _answer(self, status: int, body: bytes = b"", **headers: str) -> None:
        self.send_response(status)
        for name, value in {"Content-Type": "text/html", "Content-Length": str(len(body)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        inside = "sessionid=known" in self.headers.get("Cookie", "")
        self._answer(200, b"<title>Overview</title>" if inside and self.path != horizon.LOGIN else FORM)

    def do_POST(self) -> None:
        sent = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        if sent != {"username": ["admin"], "password": [SECRETS.value("KEYSTONE_ADMIN")]}:
            return self._answer(200, FORM)
        home = horizon.home(with_horizon())
        self._answer(302, b"", **{"Location": home, "Set-Cookie": "sessionid=known; Path=/; Secure; HttpOnly"})

    def log_message(self, format: str, *args: Any) -> None: ...


@pytest.fixture
def topology(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[Topology]:
    """A stack whose dashboard's VIP is on this host."""
    found = with_horizon()
    pem = tmp_path / "endpoint.pem"
    pem.write_bytes(base64.b64decode(SECRETS.endpoint_pem([f"*.{found.domain}"], [])))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem)
    with ThreadingHTTPServer(("127.0.0.1", 0), Horizon) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, daemon=True).start()
        monkeypatch.setattr(horizon, "PORT", server.server_port)
        here = SimpleNamespace(ip=IPv4Address("127.0.0.1"), name="horizon")
        monkeypatch.setattr(Topology, "vip", lambda topology, service: here)
        monkeypatch.setattr("halab.components.services.horizon.checks.get_token", AsyncMock(return_value="a token"))
        yield found
        server.shutdown()


def about(topology: Topology, secrets: Secrets, tmp_path: Path, limit: float = 10) -> Context:
    async def run(node: str, script: str) -> str:
        raise OSError(node)

    return Context(topology, run, secrets, tmp_path / "ca.pem", timeout=limit)


def asked(topology: Topology, secrets: Secrets, tmp_path: Path) -> Finding:
    (finding,) = asyncio.run(seen(about(topology, secrets, tmp_path)))
    return finding


def test_admin_s_password_opens_the_first_page(topology: Topology, tmp_path: Path) -> None:
    found = asked(topology, SECRETS, tmp_path)
    assert found.ok, found.evidence
    assert "'Overview'" in found.evidence


def test_the_password_reaches_nobody_with_another_key(topology: Topology, tmp_path: Path) -> None:
    other = Secrets(b"o" * 32, SECRETS.made)
    found = asked(topology, other, tmp_path)
    assert not found.ok
    assert other.value("KEYSTONE_ADMIN") not in found.evidence


def test_who_gives_up_waits_for_no_page_and_leaves_no_browser(
    topology: Topology, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kept = tmp_path / "kept"
    kept.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(kept))
    context = about(topology, Secrets(b"o" * 32, SECRETS.made), tmp_path, limit=120)
    began = time.monotonic()
    with pytest.raises(TimeoutError):
        asyncio.run(asyncio.wait_for(seen(context), 5))
    assert time.monotonic() - began < 60
    assert not list(kept.iterdir())
    assert str(kept) not in subprocess.run(["ps", "-eo", "args"], capture_output=True, text=True, check=True).stdout
