"""Telemetry: who tells it something and what they may, what starts before what, and what a verification makes of it."""

from __future__ import annotations

import asyncio
import configparser
import re
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
import yaml

from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.services import ceilometer
from halab.components.services.aodh import AODH
from halab.components.services.ceilometer import checks as telemetry
from halab.components.services.gnocchi import GNOCCHI
from halab.components.services.openstack import GLANCE, KEYSTONE
from halab.components.variant import CONFIG_KEY, Service, Variant, parse
from halab.verify import Finding
from tests.pure.apis import Apis
from tests.pure.support.scale import PROJECT, example

TELLERS = {
    "/etc/nova/nova.conf",
    "/etc/neutron/neutron.conf",
    "/etc/cinder/cinder.conf",
    "/etc/cinder/cinder-volume.conf",
    "/etc/glance/glance-api.conf",
}


@dataclass(frozen=True)
class Measured(Apis):
    """Glance, gnocchi and aodh. `seen`: the size that gnocchi has of an image; `refuses`: the port of who refuses."""

    seen: int | None = None
    refuses: int = 0
    kept: dict[str, int] = field(default_factory=dict)

    def answer(self, method: str, port: int, path: str, body: Any) -> tuple[int, Any]:
        if port == KEYSTONE.port:
            return (201, {}) if method == "POST" else (200, {"projects": [{"id": "p", "name": "admin"}]})
        if port == self.refuses:
            return 503, {}
        if method == "DELETE":
            return (204, None) if self.kept.pop(path, None) is not None else (404, None)
        if method == "POST":
            self.kept[f"{path}/made"] = 0
            return 201, {"id": "made", "alarm_id": "made"}
        if method == "PUT":
            self.kept["/v2/images/made"] = len(body)
            return 204, None
        if port == GNOCCHI.port:
            size = self.kept["/v2/images/made"] if self.seen is None else self.seen
            return 200, [["2026-01-01T00:00:00+00:00", 300.0, float(size)]]
        return 200, "alarm"


@pytest.fixture(scope="module")
def cloud() -> Topology:
    return example("full")


@pytest.fixture
def ask(cloud: Topology, secrets: Secrets, monkeypatch: pytest.MonkeyPatch) -> Any:
    async def never(node: str, script: str) -> str:
        raise AssertionError

    def ask(**values: Any) -> tuple[Measured, list[Finding]]:
        context = Measured(cloud, never, secrets, Path("/nowhere"), **values)
        return context, asyncio.run(telemetry.metric(context))

    monkeypatch.setattr("halab.verify.client._PAUSE", 0.0)
    return ask


def test_an_image_that_is_measured_and_sets_off_an_alarm_goes_again(ask: Any) -> None:
    context, found = ask()
    assert [finding.ok for finding in found] == [True, True, True], found
    assert not context.kept


def test_a_metric_with_another_size_is_no_measure_of_the_image(ask: Any) -> None:
    assert [finding.ok for finding in ask(seen=7)[1]] == [False, True, True]


@pytest.mark.parametrize("api", [GLANCE, AODH], ids=lambda api: api.user)
def test_what_was_made_goes_though_one_of_them_refuses(ask: Any, api: Any) -> None:
    context, found = ask(refuses=api.port)
    assert [finding.ok for finding in found][-2:] == [False, True], found
    assert api.user in found[-2].evidence
    assert not context.kept


@pytest.mark.parametrize(("stack", "driver"), [("full", "messagingv2"), ("instances", "noop")])
def test_services_tell_what_happens_only_where_ceilometer_listens(stack: str, driver: str) -> None:
    told = {}
    for step in plan(example(stack)).steps:
        for file in step.files:
            if file.path in TELLERS:
                parser = configparser.RawConfigParser()
                parser.read_string(file.content)
                told[file.path, step.node] = parser["oslo_messaging_notifications"]["driver"]
    assert {path for path, _ in told} == TELLERS
    assert {node.partition("-")[0] for _, node in told} == {"controller", "compute"}
    assert set(told.values()) == {driver}


@pytest.mark.parametrize(
    ("name", "adds", "reads"),
    [
        ("notifications.info", True, False),
        ("notifications.sample", True, False),
        ("nova", True, True),
        ("ceilometer", True, True),
        ("alarming.sample", False, False),
        ("reply_controller-1", False, False),
    ],
)
def test_who_tells_ceilometer_something_reads_no_queue_of_it(name: str, adds: bool, reads: bool) -> None:
    account = ceilometer.NOTIFIER
    assert bool(re.search(account.write, name)) is adds
    assert bool(re.search(account.configure, name)) is adds
    assert bool(re.search(account.read, name)) is reads


@pytest.mark.parametrize(
    ("stack", "order"),
    [
        ("full", ["neutron-ovn-metadata-agent", "ceilometer-compute", "nova-compute"]),
        ("instances", ["neutron-ovn-metadata-agent", "nova-compute"]),
    ],
)
def test_nothing_on_a_compute_starts_without_what_comes_before_it(stack: str, order: list[str]) -> None:
    units = {
        Path(file.path).stem: file.content
        for step in plan(example(stack)).steps
        if step.node == "compute-1"
        for file in step.files
        if file.path.endswith(".service")
    }
    for before, unit in pairwise(order):
        assert f"\nRequires={before}.service\nAfter={before}.service\n" in units[unit]
        # Only then one that fails and tries again is waited for.
        assert "\nRestartMode=direct\n" in units[before]
        assert "\nType=notify\n" in units[before]


def test_a_compute_measures_without_an_account_in_keystone_or_redis(cloud: Topology) -> None:
    for step in plan(cloud).steps:
        if step.stage == "ceilometer-compute":
            assert step.secrets == {"CEILOMETER_KEY", ceilometer.NOTIFIER.secret}


@pytest.mark.parametrize("variant", [variant for variant in Variant if variant is not Variant.ENDPOINT])
def test_the_controllers_of_every_architecture_with_three_can_run_it(variant: Variant) -> None:
    path = PROJECT / "stacks" / f"Pulumi.{variant}.yaml"
    described = yaml.safe_load(path.read_text())["config"][CONFIG_KEY]
    controller = described["roles"]["controller"]
    controller["memory"] = 4096
    controller["services"] = [*{*controller["services"], "redis", "gnocchi", "ceilometer", "aodh"}]
    topology = derive(parse(variant, described, str(path)))
    graph = plan(topology)
    assert {node.image for node in topology.running(Service.GNOCCHI)} == {"controller-full"}
    for node in topology.running(Service.REDIS):
        assert f"redis.start@{node.name}" in graph.ancestors("gnocchi.ready")
    assert "glance.ready" in graph.ancestors("ceilometer.ready")
