"""What a verification makes of an object and of its copies."""

from __future__ import annotations

import asyncio
import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.secrets import Secrets
from halab.components.services.openstack import KEYSTONE
from halab.components.services.swift import checks as objects
from halab.components.variant import Service
from halab.verify import Context, Finding
from halab.verify.context import Response
from tests.pure.support.scale import example

TOPOLOGY = example("instances")
NODES = [node.name for node in TOPOLOGY.running(Service.SWIFT_STORAGE)]
PROJECT = "0123456789abcdef"


@dataclass(frozen=True)
class Swift(Context):
    """Plays keystone and Swift. `spoils`: what becomes of an object on its way out; `kept`: by path."""

    kept: dict[str, bytes] = field(default_factory=dict)
    spoils: bytes = b""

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
        assert tls_name, "asked over TLS"
        if port == KEYSTONE.port:
            answer = f'{{"projects": [{{"id": "{PROJECT}", "name": "admin"}}]}}'.encode()
            return Response(201 if method == "POST" else 200, {"x-subject-token": "let in"}, answer)
        assert headers == {"X-Auth-Token": "let in"}
        assert path.startswith(f"/v1/AUTH_{PROJECT}/")
        if method == "PUT":
            self.kept[path] = body or b""
            return Response(201, {}, b"")
        if path not in self.kept:
            return Response(404, {}, b"")
        found = self.kept.pop(path) if method == "DELETE" else self.kept[path]
        return Response(204 if method == "DELETE" else 200, {}, found + self.spoils)


def asked(monkeypatch: pytest.MonkeyPatch, holders: list[str], spoils: bytes = b"", rotten: str = "") -> list[Finding]:
    monkeypatch.setattr(objects, "_LATE", 0)
    secrets = Secrets(b"s" * 32, datetime(2026, 1, 1))

    async def run(node: str, script: str) -> str:
        """A node that keeps objects where Swift does: under the MD5 of their path between two secrets."""
        wanted = re.findall(r"^name=(\w+)$", script, re.M)
        for path, content in cloud.kept.items():
            named = f"{secrets.value('SWIFT_PREFIX')}{path[3:]}{secrets.value('SWIFT_SUFFIX')}"
            if node in holders and [hashlib.md5(named.encode()).hexdigest()] == wanted:
                return hashlib.sha256(content + (b"x" if node == rotten else b"")).hexdigest() + "\n"
        return ""

    cloud = Swift(TOPOLOGY, run, secrets, Path("ca.pem"), spoils=spoils)
    found = asyncio.run(objects.stored(cloud))
    assert not cloud.kept, "nothing is left"
    return found


def test_an_object_with_three_copies_is_well(monkeypatch: pytest.MonkeyPatch) -> None:
    found = asked(monkeypatch, NODES)
    assert [one.ok for one in found] == [True, True, True], found


def test_a_copy_too_few_is_seen(monkeypatch: pytest.MonkeyPatch) -> None:
    came, copies, _ = asked(monkeypatch, NODES[:2])
    assert came.ok
    assert (copies.ok, copies.evidence) == (False, f"on {NODES[0]}, {NODES[1]}")


def test_a_copy_that_is_another_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    _, copies, _ = asked(monkeypatch, NODES, rotten=NODES[1])
    assert not copies.ok
    assert copies.evidence.endswith(f"a different copy on {NODES[1]}")


def test_an_object_that_comes_out_changed_is_not_well(monkeypatch: pytest.MonkeyPatch) -> None:
    assert not asked(monkeypatch, NODES, spoils=b"!")[0].ok
