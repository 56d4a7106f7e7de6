"""A whole cloud for the checks: its nodes, its APIs, and the client libraries through which checks reach the rest."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from halab import verify
from halab.backend.kinds import NodeKind
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.components.services import gateway as gateway_service
from halab.components.services.ceilometer import checks as telemetry
from halab.components.services.ceilometer_compute import checks as traffic
from halab.components.services.cinder_backup import checks as backups
from halab.components.services.heat import checks as orchestration
from halab.components.services.horizon import checks as dashboard
from halab.components.services.keystone import ADMIN
from halab.components.services.octavia import checks as balancing
from halab.components.services.swift import checks as objects
from halab.components.services.trove import checks as datastores
from halab.components.variant import Service
from halab.status import model
from halab.verify import Context, Report, client
from halab.verify.browser import BrowserError
from halab.verify.checks import instances
from halab.verify.context import Check, Response
from halab.verify.report import Status, TempestResult
from halab.verify.tempest import results
from halab.verify.tempest.run import Run
from tests.pure.standins.nodes import Nodes, healthy
from tests.pure.standins.openstack import LOGIN, OpenStack, Request, response

#: A VNC server's part of the handshake: its version, no password, accepted, and a screen of 640x480.
RFB = b"RFB 003.008\n" + b"\x01\x01" + bytes(4) + b"\x02\x80\x01\xe0" + bytes(16) + b"\x00\x00\x00\x04QEMU"


@dataclass(frozen=True)
class Prints:
    """Scripts that contain `marker` print `new` in the place of the regular expression `old`; on `nodes`, or on all."""

    marker: str
    old: str
    new: str
    nodes: tuple[str, ...] = ()


@dataclass(frozen=True)
class Answers:
    """Requests that match `request`, as in "GET /v2/images", get this answer; at the address of `node`, or at any."""

    request: str
    status: int
    body: Any = None
    node: str = ""


@dataclass
class Cloud:
    """Healthy, except for `wrong` and these:

    `health`: what the health model sees. `loses`, `blocks`: the RabbitMQ member that drops messages, or confirms none.
    `consumers`: of trove's queues. `leaks`: a port that the gateway lets in. `screen`: what the VNC server sends.
    `page`: what the browser shows in the place of Horizon's. `log`: a log on the host. `smoke`: the status of
    tempest's test of each area; `smoke_code`: its exit code. `other_after`: the request after which the floating IP
    leads to another boot id.
    """

    topology: Topology
    wrong: Sequence[Prints | Answers] = ()
    health: Callable[[model.Report], model.Report] = lambda report: report
    loses: str = ""
    blocks: str = ""
    consumers: int = 1
    leaks: int = 0
    screen: bytes = RFB
    page: str = ""
    log: Callable[[Secrets], str] = lambda secrets: "all steps are done\n"
    smoke: Mapping[str, str] = field(default_factory=dict)
    smoke_code: int = 0
    other_after: str = ""

    def __post_init__(self) -> None:
        self.nodes = Nodes(self.topology)
        self.openstack = OpenStack(self.nodes)
        self.requests: list[Request] = []
        self.messages: list[Any] = []
        self.looks = 0

    async def run(self, node: str, script: str) -> str:
        text = self.nodes.run(node, script)
        for one in self.wrong:
            if isinstance(one, Prints) and one.marker in script and node in (one.nodes or (node,)):
                text = re.sub(one.old, one.new, text)
        return text

    def http(self, request: Request) -> Response:
        self.requests.append(request)
        asked = (f"{one.method} {one.path.partition('?')[0]}" for one in self.requests)
        if request.path == "/boot-id" and self.other_after in asked:
            return response(200, b"other")
        for one in self.wrong:
            if not isinstance(one, Answers) or not re.fullmatch(one.request, f"{request.method} {request.path}"):
                continue
            if not one.node or request.host == str(self.topology.node(one.node).ip):
                return response(one.status, one.body)
        return self.openstack.answer(request)

    async def look(self) -> model.Report:
        self.looks += 1
        return self.health(healthy(self.topology))

    @contextmanager
    def database(self, **_: Any) -> Iterator[Any]:
        def execute(statement: str, values: Sequence[str] = ()) -> None:
            self.nodes.row = values[0] if values else self.nodes.row

        row = (self.topology.running(Service.GALERA)[-1].name,)
        cursor = SimpleNamespace(execute=execute, fetchone=lambda: row, fetchall=lambda: [row])
        yield SimpleNamespace(cursor=lambda: nullcontext(cursor))

    async def port(self, address: str, port: int) -> tuple[None, Any]:
        if port not in (*gateway_service.ports(self.topology), self.leaks):
            raise ConnectionRefusedError
        return None, SimpleNamespace(close=lambda: None)

    async def tempest(self, run: Run) -> int:
        areas = [area for area, service in results.AREAS.items() if self.topology.running(service)]
        tests = {area: f"tempest.api.{area}.test_list" for area in areas} | {"scenario": "tempest.scenario.test_boot"}
        for area, test in tests.items():
            run.results.append(TempestResult(test, Status(self.smoke.get(area, "success")), 1.0, ""))
        return self.smoke_code


class _Broker:
    """amqp.Connection, and its channel."""

    def __init__(self, cloud: Cloud, host: str) -> None:
        self._cloud = cloud
        (self._node,) = (node.name for node in cloud.topology.nodes if host.startswith(f"{node.ip}:"))

    def __enter__(self) -> _Broker:
        return self

    def _nothing(self, *_: Any) -> None: ...

    __exit__ = connect = close = collect = confirm_select = queue_delete = _nothing

    def channel(self) -> _Broker:
        return self

    def queue_declare(self, queue: str, **_: Any) -> Any:
        return SimpleNamespace(consumer_count=self._cloud.consumers)

    def basic_publish_confirm(self, message: Any, **_: Any) -> None:
        if self._node == self._cloud.blocks:
            raise TimeoutError
        if self._node != self._cloud.loses:
            self._cloud.messages.append(message)

    def basic_get(self, queue: str, **_: Any) -> Any:
        return self._cloud.messages.pop() if self._cloud.messages else None


@dataclass
class _Browser:
    page: str

    def call(self, method: str, **_: Any) -> None: ...

    def run(self, script: str) -> str:
        return "Overview"

    def until(self, condition: str, limit: float) -> None:
        if self.page and "location" in condition:
            raise BrowserError(f"waited for {condition}; the page says: {self.page}")


def context(cloud: Cloud, secrets: Secrets, folder: Path, patch: pytest.MonkeyPatch) -> Context:
    """Connects the checks to the cloud, and shortens their timeouts."""

    class Connected(Context):
        async def http(self, method: str, host: str, port: int, path: str, **more: Any) -> Response:
            await asyncio.sleep(0)
            return cloud.http(Request(method, host, port, path, more.get("body"), more.get("headers") or {}))

    socket = SimpleNamespace(recv=lambda limit: cloud.screen, send=lambda data: None)
    patch.setattr("pymysql.connect", cloud.database)
    patch.setattr("amqp.Connection", lambda host, **_: _Broker(cloud, host))
    patch.setattr("halab.verify.checks.vnc.connect", lambda *_, **__: nullcontext(socket))
    patch.setattr(asyncio, "open_connection", cloud.port)
    patch.setattr(dashboard, "PROGRAM", "chromium")
    patch.setattr(dashboard, "Browser", lambda *_: nullcontext(_Browser(cloud.page)))
    patch.setattr(Run, "_tempest", lambda run, *_: cloud.tempest(run))
    patch.setattr("halab.verify.tempest.run._serving", lambda *_: nullcontext(""))
    patch.setattr(client, "_PAUSE", 0.0)
    patch.setattr(objects, "_LATE", 0.0)
    patch.setattr(backups, "_CREATE_TIMEOUT", 0.0)
    for module in (datastores, instances, orchestration, telemetry, balancing, traffic):
        patch.setattr(module, "_TASK", 0.0)
    patch.setattr(client, "_TASK", 0.2)
    (folder / "ca.pem").write_text(secrets.ca_pem)
    (folder / "up.log").write_text(cloud.log(secrets))
    return Connected(
        cloud.topology,
        cloud.run,
        secrets,
        folder / "ca.pem",
        state=(folder / "up.log",),
        secret_names={node.name: frozenset({ADMIN}) for node in cloud.topology.running(Service.KEYSTONE)},
        kind=NodeKind.CONTAINERS,
        lag=0.02,
        login=LOGIN,
        health=cloud.look,
    )


def check(connected: Context, *checks: Check) -> Report:
    return asyncio.run(verify.run(connected, checks or None))
