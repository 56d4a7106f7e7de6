"""A container compute on the stock host, whose KVM works."""

from __future__ import annotations

import json
import os

import pytest

from halab.image import spec
from tests.stock.host import PYTHON, booted, cached

pytestmark = [
    pytest.mark.long("stock-kvm"),
    pytest.mark.timeout(3 * 3600),
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]
IMAGES = ("controller-full", "compute-full", "storage", "gateway")


def test_its_instances_run_on_the_host_s_kvm_with_network_and_volume_and_no_other_node_has_the_device() -> None:
    with booted(cached(map(spec.root, IMAGES)), 8192, real_time=True) as host:
        host.run("cp tests/stock/Pulumi.kvm.yaml stacks")
        host.run("./halab up --stack kvm --no-verify --no-golden")
        seen = json.loads(host.run(f"{PYTHON} -m tests.stock.instance kvm"))
        assert (seen["accelerator"], seen["booted"]) == ("kvm support: enabled", True)
        assert [node for node, devices in seen["devices"].items() if "kvm" in devices] == ["compute-1"]
        assert set(seen["devices"]["compute-1"]) - set(seen["devices"]["controller-1"]) == {"kvm"}
        assert [ok for _, ok, _ in seen["checks"]] == [True, True, True], seen["checks"]
        assert json.loads(host.run("./halab down --stack kvm --json"))["left"] == []
        assert host.leftovers() == []
        assert host.denials() == []
