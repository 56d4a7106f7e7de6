"""clouds.yaml and openrc as their readers take them: OpenStack's SDK, and shells."""

from __future__ import annotations

import os
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
from openstack.config import OpenStackConfig

from halab.components.documents import clients
from halab.components.model.topology import Topology
from halab.components.services import keystone
from halab.components.variant import Service

CA = "/var/lib/halab/stacks/x/keys/ca.pem"
PASSWORDS = ["0" * 48, "1e5", "yes", " a'b\"c $HOME `id` \\ #%{x}: ü ", "*" * 200 + " " + "&" * 200]


def read(topology: Topology, password: str, folder: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """What the SDK makes of clouds.yaml, found as ./halab env says."""
    file = folder / clients.CLOUDS
    file.write_text(clients.documents(topology, CA, password)[clients.CLOUDS])
    for name in [name for name in os.environ if name.startswith("OS_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(file))
    monkeypatch.setenv("OS_CLOUD", topology.stack.name)
    found = OpenStackConfig().get_one(validate=False).config
    return {**found, **found["auth"]}


@pytest.mark.parametrize("password", PASSWORDS)
def test_the_sdk_and_shells_read_the_same(
    collapsed: Topology, password: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    script = clients.documents(collapsed, CA, password)[clients.OPENRC] + "env -0\n"
    stale = {"OS_CLOUD": "other", "OS_PROJECT_ID": "other", "PATH": os.environ["PATH"]}
    for shell in ("bash", "dash"):
        done = subprocess.run([shell, "-euc", script], env=stale, capture_output=True, text=True, check=True)
        shown = dict(line.split("=", 1) for line in done.stdout.rstrip("\0").split("\0"))
        variables = {name: value for name, value in shown.items() if name.startswith("OS_")}
        assert variables["OS_PASSWORD"] == password
        found = read(collapsed, password, tmp_path, monkeypatch)
        assert variables == {name: found[name.removeprefix("OS_").lower()] for name in variables}
        assert len(variables) == 9


@pytest.mark.parametrize("name", ["no", "null", "defaults", "a-1"])
def test_a_stack_may_have_any_name(
    collapsed: Topology, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    named = replace(collapsed, stack=replace(collapsed.stack, name=name))
    assert read(named, "secret", tmp_path, monkeypatch)["password"] == "secret"


def test_what_clients_are_led_to_is_an_address_that_the_certificate_has(topology: Topology) -> None:
    text = clients.documents(topology, CA, "secret")[clients.OPENRC]
    assert f"OS_AUTH_URL=https://{topology.vip(Service.KEYSTONE).ip}:5000/v3\n" in text
    assert topology.vip(Service.KEYSTONE).ip in topology.certified
    assert '"admin": "https://' + str(topology.vip(Service.GLANCE).ip) in keystone.catalog(topology)
