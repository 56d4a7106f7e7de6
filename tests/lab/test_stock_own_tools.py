"""halab's own tools under systemd, cgroup2, AppArmor and KVM: the stock host calls itself Rocky Linux."""

from __future__ import annotations

import json
import os
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from halab import tools
from halab.image import build, spec
from halab.project import cache_root
from halab.tools import setup
from tests.foreign.host import OS_RELEASE, mirror
from tests.stock.host import PYTHON, StockHost, booted

pytestmark = [
    pytest.mark.long("stock-host"),
    pytest.mark.timeout(2400),
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]


@pytest.fixture(scope="module")
def host() -> Iterator[StockHost]:
    """It has no network, so this machine makes its tools."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HALAB_MIRROR", mirror())
        setup.ensure(print)
    folders = {tools.wanted_folder(): tools.wanted_folder()}
    folders[build([spec.installed("base")])[0] / "root"] = Path("/srv/tree")
    with booted(folders, 4096) as made:
        made.run(f"printf %s {shlex.quote(OS_RELEASE)} >/usr/lib/os-release")
        yield made


def observe(host: StockHost, scenario: str) -> dict[str, Any]:
    printed = host.run(f"HALAB_CACHE={cache_root()} {PYTHON} -m tests.stock.scenarios {scenario}")
    return dict(json.loads(printed)[scenario])


def test_a_container_starts_freezes_is_fenced_and_goes(host: StockHost) -> None:
    seen = observe(host, "container")
    assert seen["frozen by a fault"] == ["paused", False]
    assert seen["fenced"] == ["", "shut off"]
    assert seen["left"] == []


def test_a_vm_on_kvm_runs_as_a_user_of_its_own_is_forked_and_goes(host: StockHost) -> None:
    seen = observe(host, "embedded_vm")
    assert (seen["speaks"], seen["user"], seen["fork"]) == (True, 1_900_000_000, "running")
    assert seen["left of the fork"] == seen["left"] == []


def test_nothing_is_left_and_apparmor_has_denied_nothing(host: StockHost) -> None:
    assert host.leftovers() == []
    assert host.denials() == []
