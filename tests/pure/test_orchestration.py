"""What a verification asks of heat, and of whom; what is left when heat refuses."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.services import heat
from halab.components.services.heat import checks as orchestration
from halab.components.variant import CONFIG_KEY, Service, Variant, parse
from halab.errors import HalabError
from halab.verify import Context, Finding
from halab.verify.context import Response
from tests.pure.support.scale import PROJECT, example

SIGNAL = "/cfn/v1/waitcondition/arn?Signature=s%3D"


@dataclass(frozen=True)
class Heat(Context):
    """Heat with one stack, complete once it has its signal. `answer`: the status of who signals; `fails`: the stack."""

    answer: int = 200
    fails: bool = False
    stack: dict[str, str] = field(default_factory=dict)
    silent: str = ""

    async def http(
        self,
        method: str,
        host: str,
        port: int,
        path: str,
        *,
        body: Any = None,
        headers: Mapping[str, str] | None = None,
        tls_name: str | None = None,
    ) -> Response:
        status, found = self._answer(method, path, body, headers or {})
        return Response(status, {"x-subject-token": "t"}, json.dumps(found).encode())

    def _answer(self, method: str, path: str, body: Any, headers: Mapping[str, str]) -> tuple[int, Any]:
        name = self.topology.endpoint_host(Service.HEAT)
        if path.endswith("/auth/tokens"):
            return 201, {}
        if path.endswith("/projects?name=admin"):
            return 200, {"projects": [{"id": "p", "name": "admin"}]}
        if path.endswith("/services"):
            nodes = self.topology.running(Service.HEAT)
            return 200, {
                "services": [{"host": n.name, "status": "down" if n.name == self.silent else "up"} for n in nodes]
            }
        if path == SIGNAL:
            if self.answer == 200 and headers["Host"] == f"{name}:8004":
                self.stack.update(status="CREATE_COMPLETE", heard=json.dumps({body["id"]: body["data"]}))
            return self.answer, {}
        if method == "POST":
            self.stack["status"] = "CREATE_FAILED" if self.fails else "CREATE_IN_PROGRESS"
            return 201, {"stack": {"id": "s"}}
        if method == "DELETE":
            self.stack["status"] = "DELETE_COMPLETE"
            return 204, None
        outputs = {"url": json.dumps({"alarm_url": f"https://{name}:8004{SIGNAL}"}), "heard": self.stack.get("heard")}
        shown = [{"output_key": key, "output_value": value} for key, value in outputs.items()]
        return 200, {
            "stack": {"stack_status": self.stack["status"], "stack_status_reason": "no room", "outputs": shown}
        }


@pytest.fixture(scope="module")
def cloud() -> Topology:
    return example("instances")


@pytest.fixture
def ask(cloud: Topology, secrets: Secrets, monkeypatch: pytest.MonkeyPatch) -> Any:
    async def run(node: str, script: str) -> str:
        raise HalabError("not asked")

    def ask(question: Any, **values: Any) -> tuple[Heat, list[Finding]]:
        context = Heat(cloud, run, secrets, Path("/nowhere"), **values)
        return context, asyncio.run(question(context))

    monkeypatch.setattr("halab.verify.client._PAUSE", 0.0)
    return ask


def test_a_stack_that_hears_its_signal_gives_it_back_and_goes(ask: Any) -> None:
    context, found = ask(orchestration.stack)
    assert [finding.ok for finding in found] == [True, True], found
    assert context.stack["status"] == "DELETE_COMPLETE"


@pytest.mark.parametrize(("values", "said"), [({"answer": 403}, "answered 403"), ({"fails": True}, "no room")])
def test_a_stack_goes_though_it_was_never_complete_and_why_is_told(ask: Any, values: dict[str, Any], said: str) -> None:
    context, found = ask(orchestration.stack, **values)
    assert [finding.ok for finding in found] == [False, True], found
    assert said in found[0].evidence
    assert context.stack["status"] == "DELETE_COMPLETE"


def test_a_node_without_an_engine_is_named(ask: Any) -> None:
    assert [finding.ok for finding in ask(orchestration.engines)[1]] == [True]
    (finding,) = ask(orchestration.engines, silent="controller-2")[1]
    assert not finding.ok
    assert "controller-2" in finding.evidence


@pytest.mark.parametrize("variant", Variant)
def test_the_controllers_of_every_architecture_can_run_it(variant: Variant) -> None:
    path = PROJECT / "stacks" / f"Pulumi.{variant}.yaml"
    described = yaml.safe_load(path.read_text())["config"][CONFIG_KEY]
    described["roles"]["controller"].setdefault("services", []).append("heat")
    topology = derive(parse(variant, described, str(path)))
    files = [file for step in plan(topology).steps for file in step.files if "/haproxy/" in file.path]
    served = "".join(file.content for file in files)
    for node in topology.running(Service.HEAT):
        assert node.image == "controller-full"
        assert f"server {node.name} {node.ip}:{heat.HEAT.port} check" in served


@pytest.mark.parametrize(
    ("queue", "goes"),
    [
        ("engine_worker.4f02668f-969e-4151-acee-dba5495f7dde", True),
        ("heat-engine-listener.4f02668f-969e-4151-acee-dba5495f7dde", True),
        ("engine_worker", False),
        ("engine_worker_fanout", False),
        ("engine.controller-1", False),
        ("reply_controller-1:heat-api:1", False),
    ],
)
def test_queues_that_only_one_start_of_an_engine_reads_do_not_pile_up(queue: str, goes: bool) -> None:
    assert bool(re.search(heat.ACCOUNT.left, queue)) is goes
