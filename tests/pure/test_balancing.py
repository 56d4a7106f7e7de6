"""A load balancer as a verification asks for it: whose answer counts, and that it goes again."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.components.plan import plan
from halab.components.services.octavia import OCTAVIA, checks
from halab.components.services.openstack import NEUTRON
from halab.components.variant import Service
from halab.verify import Finding
from halab.verify.client import Refused, User
from halab.verify.context import Response
from tests.pure.apis import Apis
from tests.pure.support.scale import example

FLOATING = "172.20.1.130"


@dataclass(frozen=True)
class Balancer(Apis):
    """Octavia, neutron, and who answers at the floating IP of a load balancer that is there: the instance `answers`."""

    answers: str = "mine"
    becomes: str = "ACTIVE"
    there: dict[int, Any] = field(default_factory=dict)

    async def http(self, method: str, host: str, *rest: Any, **named: Any) -> Response:
        if host == FLOATING:
            balanced = {OCTAVIA.port, NEUTRON.port} <= self.there.keys()
            return Response(200 if balanced else 503, {}, self.answers.encode())
        return await super().http(method, host, *rest, **named)

    def answer(self, method: str, port: int, path: str, body: Any) -> tuple[int, Any]:
        if method == "DELETE":
            # With a listener and a pool it only goes as a whole.
            whole = port == NEUTRON.port or path.endswith("?cascade=true")
            return (409, {}) if not whole else (204, {}) if self.there.pop(port, None) else (404, {})
        if method == "POST":
            ((kind, wanted),) = body.items()
            self.there[port] = wanted
            made = {"id": "made", "vip_port_id": "vip", "vip_address": "10.0.0.9", "floating_ip_address": FLOATING}
            return 201, {kind: made}
        if port == OCTAVIA.port:
            (listener,) = self.there[port]["listeners"]
            (member,) = listener["default_pool"]["members"]
            return 200, {
                "loadbalancer": {"provisioning_status": self.becomes if member["address"] == "10.0.0.5" else "ERROR"}
            }
        if "/ports" in path:
            return 200, {"ports": [{"fixed_ips": [{"subnet_id": "s", "ip_address": "10.0.0.5"}]}]}
        return 200, {"networks": [{"id": "o", "name": "outer"}]}


@pytest.fixture(scope="module")
def cloud() -> Topology:
    return example("full")


@pytest.fixture
def ask(cloud: Topology, secrets: Secrets, monkeypatch: pytest.MonkeyPatch) -> Any:
    async def never(node: str, script: str) -> str:
        raise AssertionError

    async def balanced(context: Balancer) -> Finding:
        user = User(context, "t")
        try:
            return (await checks.balanced(user, "server", "mine"))[0]
        finally:
            assert not await user.cleanup()
            assert not context.there

    monkeypatch.setattr("halab.verify.client._PAUSE", 0.0)
    return lambda **values: asyncio.run(balanced(Balancer(cloud, never, secrets, Path("/nowhere"), **values)))


def test_an_instance_that_answers_through_a_load_balancer_is_known_by_its_boot_id(ask: Any) -> None:
    assert ask().ok
    assert not ask(answers="another's").ok


def test_a_load_balancer_that_fails_is_told_and_goes(ask: Any) -> None:
    with pytest.raises(Refused, match="the load balancer failed"):
        ask(becomes="ERROR")


def test_octavia_starts_when_ovn_answers_and_is_ready_when_neutron_is(cloud: Topology) -> None:
    graph = plan(cloud)
    for node in cloud.running(Service.OCTAVIA):
        assert "ovn.ready" in graph.ancestors(f"octavia.start@{node.name}")
    assert "neutron.ready" in graph.ancestors("octavia.ready")
