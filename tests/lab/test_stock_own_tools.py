"""halab's own tools on the stock host, which calls itself Rocky Linux: with AppArmor, and with SELinux instead."""

from __future__ import annotations

import json
import os
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from halab import tools
from halab.host.equipment import own_tools
from halab.image import build, spec
from halab.project import cache_root
from tests.foreign.host import OS_RELEASE, mirror
from tests.stock.host import PYTHON, StockHost, booted, guarded_tree

pytestmark = [
    pytest.mark.long("stock-host"),
    pytest.mark.timeout(2400),
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]


#: Prints what guards the host.
_GUARDS = """getenforce; getsebool -a; systemctl is-active firewalld docker; nft --stateless list ruleset
find /etc/selinux /etc/firewalld /etc/docker -type f -exec cksum {} +"""


@pytest.fixture(scope="module", params=["apparmor", "selinux"])
def policy(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def host(policy: str) -> Iterator[StockHost]:
    """It has no network, so this machine makes its tools."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HALAB_MIRROR", mirror())
        own_tools.ensure(print)
    folders = {tools.wanted_folder(): tools.wanted_folder()}
    folders[build([spec.installed("base")])[0] / "root"] = Path("/srv/tree")
    with booted(folders, 4096, root=guarded_tree() if policy == "selinux" else None) as made:
        made.run(f"printf %s {shlex.quote(OS_RELEASE)} >/usr/lib/os-release")
        if policy == "selinux":
            made.run(f"restorecon -R /root /etc /srv {tools.wanted_folder().parent}; restorecon / /var /var/cache")
            made.run(f"setenforce 1; ({_GUARDS}) >/root/guards; grep -x Enforcing /root/guards")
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


def test_nothing_is_left_and_the_host_is_guarded_as_before(host: StockHost, policy: str) -> None:
    assert host.leftovers() == []
    if policy == "apparmor":
        assert host.denials() == []
    else:
        host.run(f"({_GUARDS}) | diff /root/guards -")
