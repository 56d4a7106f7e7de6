"""The dashboard's settings: Python that Horizon runs while it loads its own."""

from __future__ import annotations

import fnmatch
import re
import runpy
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from ipaddress import IPv4Address
from types import ModuleType, SimpleNamespace
from typing import Any

import pytest
import yaml

from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.recipes.recipe import File
from halab.components.services import gateway, horizon
from halab.components.variant import CONFIG_KEY, Role, Service, Variant, VipLayout, parse
from tests.recipe.support.horizon import PROJECT, with_horizon


@pytest.fixture(params=VipLayout)
def topology(request: pytest.FixtureRequest) -> Topology:
    return with_horizon(request.param)


def placed(topology: Topology) -> list[File]:
    """The settings of every node."""
    return [file for step in plan(topology).steps for file in step.files if file.path == horizon.SETTINGS]


def loaded(topology: Topology, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """What they set, HORIZON_CONFIG included, which Horizon has begun."""
    begun = ModuleType("openstack_dashboard.settings")
    begun.__dict__["HORIZON_CONFIG"] = {"user_home": "unset", "help_url": "https://docs.openstack.org/"}
    monkeypatch.setitem(sys.modules, "openstack_dashboard", ModuleType("openstack_dashboard"))
    monkeypatch.setitem(sys.modules, "openstack_dashboard.settings", begun)
    values: dict[str, Any] = {}
    exec(placed(topology)[0].content, values)
    return values


def test_every_node_has_the_same_settings_and_only_horizon_reads_them(topology: Topology) -> None:
    files = placed(topology)
    assert len(files) == len(topology.running(Service.HORIZON)) > 1
    assert len({file.content for file in files}) == 1
    assert {(file.owner, file.group, file.mode) for file in files} == {("root", "horizon", 0o640)}


def test_it_answers_to_the_names_and_addresses_that_lead_to_it_and_the_certificate_has_them(
    topology: Topology, monkeypatch: pytest.MonkeyPatch
) -> None:
    allowed = loaded(topology, monkeypatch)["ALLOWED_HOSTS"]
    addresses = {IPv4Address(one) for one in allowed if re.fullmatch(r"[0-9.]+", one)}
    names = set(allowed) - {str(one) for one in addresses}
    outside = {node.nics[1].ip for node in topology.running(Service.GATEWAY)}
    assert addresses == {topology.vip(Service.HORIZON).ip, *outside}
    assert addresses <= set(topology.certified)
    assert names == {topology.endpoint_host(Service.HORIZON)}
    assert fnmatch.filter(names, f"*.{topology.domain}")


def test_what_the_security_guide_asks_of_a_dashboard_is_set(
    topology: Topology, monkeypatch: pytest.MonkeyPatch
) -> None:
    values = loaded(topology, monkeypatch)
    cookies = ("CSRF_COOKIE_SECURE", "SESSION_COOKIE_SECURE", "SESSION_COOKIE_HTTPONLY")
    assert all(values[name] is True for name in (*cookies, "DISALLOW_IFRAME_EMBED", "ENFORCE_PASSWORD_CHECK"))
    assert values["SECURE_PROXY_SSL_HEADER"] == ("HTTP_X_FORWARDED_PROTO", "https")
    config = values["HORIZON_CONFIG"]
    assert config["password_autocomplete"] == "off"
    assert config["disable_password_reveal"] is True
    assert not re.match(config["password_validator"]["regex"], "short")
    assert config["help_url"], "what Horizon has begun is kept"


def test_who_logs_in_sees_instances_only_where_there_are_some(
    topology: Topology, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert loaded(topology, monkeypatch)["HORIZON_CONFIG"]["user_home"] == "/project/api_access/"


@pytest.mark.parametrize("variant", Variant)
def test_the_controllers_of_every_architecture_can_run_it(variant: Variant) -> None:
    path = PROJECT / "stacks" / f"Pulumi.{variant}.yaml"
    described = yaml.safe_load(path.read_text())["config"][CONFIG_KEY]
    described["roles"]["controller"].setdefault("services", []).append("horizon")
    topology = derive(parse(variant, described, str(path)))
    steps = plan(topology).by_name
    assert {steps["horizon.ready"].node} <= {node.name for node in topology.role(Role.CONTROLLER)}
    assert {node.image for node in topology.role(Role.CONTROLLER)} == {"controller-full"}
    served = "".join(file.content for step in steps.values() for file in step.files if "/haproxy/" in file.path)
    for node in topology.running(Service.HORIZON):
        assert f"server {node.name} {node.ip}:{horizon.HORIZON.port} check" in served


def test_browsers_reach_it_from_outside_at_the_port_of_https(topology: Topology) -> None:
    assert horizon.PORT in gateway.ports(topology)
    vip, outer = topology.vip(Service.HORIZON).ip, topology.running(Service.GATEWAY)[0].nics[1].ip
    rules = gateway.ruleset(topology, topology.running(Service.GATEWAY)[0])
    assert f"ip daddr {outer} tcp dport 443 dnat to {vip}:443\n" in rules


def test_two_who_look_at_once_get_a_page_each_and_one_after_the_other(monkeypatch: pytest.MonkeyPatch) -> None:
    making: list[object] = []

    def page(environ: dict[str, Any], start_response: object) -> list[int]:
        making.append(environ)
        time.sleep(0.02)
        seen = len(making)
        making.remove(environ)
        return [seen]

    stand_ins: dict[str, dict[str, Any]] = {
        "django.core.wsgi": {"get_wsgi_application": lambda: page},
        "django.urls": {"get_resolver": lambda: SimpleNamespace(url_patterns=[1])},
    }
    for name in ("django", "django.core", *stand_ins):
        module = ModuleType(name)
        module.__dict__.update(stand_ins.get(name, {}))
        monkeypatch.setitem(sys.modules, name, module)
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "")
    application = runpy.run_path(str(PROJECT / "components/services/horizon/files/horizon_wsgi.py"))["application"]
    with ThreadPoolExecutor(4) as threads:
        assert list(threads.map(lambda visitor: application({"visitor": visitor}, None), range(8))) == [[1]] * 8
