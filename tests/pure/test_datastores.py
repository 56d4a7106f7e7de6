"""Trove: what a verification makes of its answers, and what a database's instance may do at RabbitMQ."""

from __future__ import annotations

import asyncio
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.components.services import gateway, trove
from halab.components.services.openstack import GLANCE
from halab.components.services.trove import TROVE
from halab.components.services.trove import checks as datastores
from halab.components.variant import Service
from halab.verify import Finding
from tests.pure.apis import Apis
from tests.pure.support.scale import example


@dataclass(frozen=True)
class Offered(Apis):
    """Trove, and the glance that it looks into. `refuses`: it finds no image; `hides`: it offers nothing."""

    refuses: bool = False
    hides: bool = False
    kept: dict[str, str] = field(default_factory=dict)

    def answer(self, method: str, port: int, path: str, body: Any) -> tuple[int, Any]:
        if port == GLANCE.port:
            return 200, {"images": [{"id": "i", "name": "tiny"}]}
        if port != TROVE.port:
            return (201, {}) if method == "POST" else (200, {"projects": [{"id": "p", "name": "admin"}]})
        if method == "POST":
            if self.refuses:
                return 404, {"itemNotFound": {"message": "no image"}}
            made = body["version"]["datastore_name"]
            self.kept.update({"/v1.0/p/datastores/d": made, "/v1.0/p/mgmt/datastore-versions/v": made})
            return 202, None
        if method == "DELETE":
            if "datastores" in path and len(self.kept) > 1:
                return 400, {"badRequest": {"message": "it has versions"}}
            return (202, None) if self.kept.pop(path, None) else (404, None)
        names = [] if self.hides else [self.kept["/v1.0/p/datastores/d"]]
        return 200, {"datastores": [{"id": "d", "name": name, "versions": [{"id": "v"}]} for name in names]}


@pytest.fixture(scope="module")
def cloud() -> Topology:
    return example("full")


@pytest.fixture
def ask(cloud: Topology, secrets: Secrets, monkeypatch: pytest.MonkeyPatch) -> Any:
    async def never(node: str, script: str) -> str:
        raise AssertionError

    def ask(question: Any, **values: Any) -> tuple[Offered, list[Finding]]:
        context = Offered(cloud, never, secrets, Path("/nowhere"), **values)
        return context, asyncio.run(question(context))

    monkeypatch.setattr("halab.verify.client._PAUSE", 0.0)
    return ask


def test_a_datastore_that_is_offered_goes_after_its_version(ask: Any) -> None:
    context, found = ask(datastores.datastore)
    assert [finding.ok for finding in found] == [True], found
    assert not context.kept


@pytest.mark.parametrize(
    ("values", "said"), [({"refuses": True}, "no image"), ({"hides": True}, "trove lists only: nothing")]
)
def test_a_datastore_that_nobody_is_offered_is_a_finding(ask: Any, values: dict[str, Any], said: str) -> None:
    (finding,) = ask(datastores.datastore, **values)[1]
    assert not finding.ok
    assert said in finding.evidence


def test_a_node_whose_task_manager_does_not_listen_is_named(ask: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(datastores, "_TASK", 0.0)
    monkeypatch.setattr(
        datastores, "_not_listening", lambda context: ["controller-2: its task manager does not consume its queue"]
    )
    (finding,) = ask(datastores.workers)[1]
    assert not finding.ok
    assert "controller-2" in finding.evidence


@pytest.mark.parametrize(
    ("queue", "reads"), [("guestagent.4f02668f", True), ("taskmanager", False), ("trove-conductor", False)]
)
def test_a_databases_instance_reads_no_queue_of_the_controllers(queue: str, reads: bool) -> None:
    assert bool(re.search(trove.GUEST_ACCOUNT.read, queue)) is reads


@pytest.mark.parametrize(("stack", "reached"), [("full", True), ("instances", False)])
def test_instances_reach_rabbitmq_only_where_trove_has_some_of_them(stack: str, reached: bool) -> None:
    topology = example(stack)
    rules = gateway.ruleset(topology, topology.running(Service.GATEWAY)[0])
    brokers = ", ".join(str(node.ip) for node in topology.running(Service.RABBITMQ))
    rule = f'iifname "provider" oifname $CLOUD ip daddr {{ {brokers} }} tcp dport 5672 accept'
    assert (rule in rules) is reached
