"""Single nodes on the stock host with what guards a Red Hat host: enforcing SELinux, firewalld and Docker."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from halab.image import build, spec
from tests.stock.host import PYTHON, StockHost, booted, guarded_tree

pytestmark = [
    pytest.mark.long("stock-host"),
    pytest.mark.timeout(2400),
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]

#: Prints what guards the host.
_GUARDS = """getenforce; getsebool -a; systemctl is-active firewalld docker; nft --stateless list ruleset
find /etc/selinux /etc/firewalld /etc/docker -type f -exec cksum {} +"""


@pytest.fixture(scope="module")
def host() -> Iterator[StockHost]:
    with booted({build([spec.installed("base")])[0] / "root": Path("/srv/tree")}, 4096, root=guarded_tree()) as made:
        made.run("restorecon -R /root /etc /srv /var/cache/halab/tools; restorecon / /var /var/cache")
        made.run(f"setenforce 1; ({_GUARDS}) >/root/guards; grep -x Enforcing /root/guards")
        assert made.run("grep -cx active /root/guards").strip() == "2"
        yield made


def observe(host: StockHost, scenario: str) -> dict[str, Any]:
    return dict(json.loads(host.run(f"{PYTHON} -m tests.stock.scenarios {scenario}"))[scenario])


def test_a_container_and_a_vm_on_kvm_start_are_fenced_by_the_daemon_and_go(host: StockHost) -> None:
    fenced_and_gone = {"before": "running", "errors": "", "after": "shut off", "left": []}
    assert observe(host, "fenced_nodes") == {"container": fenced_and_gone, "vm": fenced_and_gone}


def test_a_vm_runs_as_a_user_of_its_own_and_is_saved_and_forked(host: StockHost) -> None:
    seen = observe(host, "embedded_vm")
    assert (seen["speaks"], seen["user"], seen["fork"]) == (True, 1_900_000_000, "running")
    assert seen["left of the fork"] == seen["left"] == []


def test_nothing_is_left_and_the_host_is_guarded_as_before(host: StockHost) -> None:
    assert host.leftovers() == []
    host.run(f"({_GUARDS}) | diff /root/guards -")
