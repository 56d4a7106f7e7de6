"""A whole cloud on a single remote `hypervisor.uri`: the stock host, with KVM and a user with sudo."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from halab.image import build, spec
from halab.project import ROOT
from tests.engine.private_libvirt import needs_libvirt
from tests.lab.hosts.rack import Rack, rack
from tests.lab.hosts.stock import Stock
from tests.lab.isolated import Isolated

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600), needs_libvirt]


@pytest.fixture(scope="module")
def lab() -> Iterator[Rack]:
    build([spec.disk("controller"), spec.disk("compute")])  # no mirror can be reached from the rack
    with rack(Stock) as made:
        yield made


@pytest.fixture(scope="module")
def cloud(lab: Rack) -> Isolated:
    text = (ROOT / "tests/stock/Pulumi.small.yaml").read_text()
    return lab.project("small", text, uri=lab.hosts[1].uri, domain_type="kvm")


def test_it_comes_up_verified_with_its_fence_proof_and_no_node_runs_here(lab: Rack, cloud: Isolated) -> None:
    built = cloud.json("up", "--overcommit")
    assert ({check["ok"] for check in built["checks"]}, list(built["fence_proof"])) == ({True}, ["compute-1"])
    assert "boot stage final" in cloud.run("console", "compute-1", "--log")
    assert lab.hosts[0].sh("virsh -q -c qemu:///system list --all") == ""


def test_down_leaves_nothing_and_apparmor_has_denied_nothing(lab: Rack, cloud: Isolated) -> None:
    profiles = "find /etc/apparmor.d/libvirt -name 'libvirt-*'"
    assert lab.hosts[1].sh(profiles)
    cloud.down()
    assert (lab.remnants(), lab.hosts[1].sh(profiles), lab.hosts[1].machine.denials()) == ({}, "", [])
