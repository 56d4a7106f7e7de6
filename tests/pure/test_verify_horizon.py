"""What a verification makes of the dashboard's answers."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread
from typing import Any
from urllib.parse import parse_qs

import pytest

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.components.services import horizon
from halab.components.services.horizon.checks import login
from halab.components.variant import Service
from halab.verify import Context, Finding
from halab.verify.context import Response
from tests.recipe.support.horizon import with_horizon

FORM = b'<input type="hidden" name="csrfmiddlewaretoken" value="abc123">'


async def nowhere(node: str, script: str) -> str:
    raise OSError(node)


@dataclass(frozen=True)
class Dashboard(Context):
    """Plays Horizon: admin's password opens a session, which the nodes of `strangers` do not know."""

    session: str = "signed"
    strangers: frozenset[str] = field(default_factory=frozenset)

    async def http(
        self,
        method: str,
        host: str,
        port: int,
        path: str,
        *,
        body: bytes | Any = None,
        headers: Mapping[str, str] | None = None,
        tls_name: str | None = None,
    ) -> Response:
        if path == "/v3/auth/tokens":
            return Response(201, {"x-subject-token": "t"}, b"")
        cookies = dict(pair.split("=", 1) for pair in (headers or {}).get("Cookie", "").split("; ") if pair)
        if method == "POST":
            sent = {name: values[0] for name, values in parse_qs(body.decode()).items()}
            right = self.secrets.value("KEYSTONE_ADMIN") == sent["password"]
            if not right or sent["csrfmiddlewaretoken"] != "abc123" or cookies != {"csrftoken": "abc"}:
                return Response(200, {}, FORM)
            return Response(302, {"location": "/"}, b"", {"csrftoken": "def", "sessionid": self.session})
        known = cookies.get("sessionid") == self.session and host not in self.strangers
        if path == horizon.LOGIN:
            return Response(302, {}, b"") if known else Response(200, {}, FORM, {"csrftoken": "abc"})
        return Response(200 if known else 302, {}, b"")


@pytest.fixture
def topology() -> Topology:
    return with_horizon()


def asked(topology: Topology, tmp_path: Path, **behaviour: Any) -> Finding:
    secrets = Secrets(b"s" * 32, datetime(2026, 1, 1))
    (finding,) = asyncio.run(login(Dashboard(topology, nowhere, secrets, tmp_path / "ca.pem", **behaviour)))
    return finding


def test_a_login_that_every_node_knows_is_well(topology: Topology, tmp_path: Path) -> None:
    found = asked(topology, tmp_path)
    assert found.ok, found.evidence


def test_a_node_that_does_not_know_who_logged_in_is_named(topology: Topology, tmp_path: Path) -> None:
    stranger = topology.running(Service.HORIZON)[1]
    found = asked(topology, tmp_path, strangers=frozenset({str(stranger.ip)}))
    assert (found.ok, found.evidence) == (False, f"{stranger.name} does not accept the session")


def test_a_session_that_no_browser_would_keep_is_none(topology: Topology, tmp_path: Path) -> None:
    found = asked(topology, tmp_path, session="s" * 4096)
    assert not found.ok
    assert "browsers accept only 4096" in found.evidence


def test_each_cookie_of_an_answer_is_kept(topology: Topology, tmp_path: Path) -> None:
    class Answer(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Set-Cookie", "csrftoken=a=b; Path=/; Secure")
            self.send_header("Set-Cookie", "sessionid=c:d; expires=Thu, 17 Dec 2026 20:00:00 GMT")
            self.end_headers()

        def log_message(self, format: str, *args: Any) -> None: ...

    with HTTPServer(("127.0.0.1", 0), Answer) as server:
        Thread(target=server.handle_request, daemon=True).start()
        context = Context(topology, nowhere, Secrets(b"s" * 32, datetime(2026, 1, 1)), tmp_path / "ca.pem", timeout=10)
        answer = asyncio.run(context.http("GET", "127.0.0.1", server.server_port, "/"))
    assert answer.cookies == {"csrftoken": "a=b", "sessionid": "c:d"}
