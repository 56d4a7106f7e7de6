"""A whole cloud of emulated VMs on a single remote `hypervisor.uri`."""

from __future__ import annotations

import pytest

from tests.engine.private_libvirt import needs_libvirt
from tests.lab.hosts.rack import rack

pytestmark = [pytest.mark.long("vms"), pytest.mark.timeout(3600), needs_libvirt]


def test_it_comes_up_verified_with_its_fence_proof_and_goes_without_leftovers() -> None:
    with rack() as lab:
        cloud = lab.small_cloud()
        built = cloud.json("up", "--overcommit")
        assert ({check["ok"] for check in built["checks"]}, list(built["fence_proof"])) == ({True}, ["compute-1"])
        assert lab.hosts[0].sh("virsh -q -c qemu:///system list --all") == ""
        cloud.down()
        assert lab.remnants() == {}
