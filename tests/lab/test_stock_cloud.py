"""A small cloud of containers on the stock host, by the manual's commands. test_stock_pulumi.py has one on KVM."""

from __future__ import annotations

import os

import pytest

from halab.image import spec
from tests.stock.cloud import assert_outlives_a_reboot_of_the_host, halab, verified_up
from tests.stock.host import booted, cached
from tests.stock.user import User

pytestmark = [
    pytest.mark.long("stock-host"),
    pytest.mark.early(0),
    pytest.mark.timeout(3 * 3600),
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]


def test_it_is_verified_fences_survives_a_fault_and_outlives_a_reboot_of_the_host() -> None:
    with booted(cached(map(spec.root, ("controller", "compute"))), 6144) as host:
        root = User(host, stack="small")
        root.run("cp tests/stock/Pulumi.small.yaml stacks")
        root.run("echo '    hypervisor: {domain_type: lxc}' >>stacks/Pulumi.small.yaml")
        assert verified_up(root, "lxc")["golden"]["kept"]
        result = halab(root, "fault run proxy-kill")
        assert (result["ok"], result["lost"]) == (True, 0)
        assert_outlives_a_reboot_of_the_host(root)
        assert halab(root, "down")["left"] == []
        assert host.leftovers() == []
        assert host.run("ls /var/lib/halab/stacks") == ""
        assert host.denials() == []
