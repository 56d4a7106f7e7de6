"""What a container's nova-compute is told about its host before each start."""

from __future__ import annotations

import os
import shlex
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from halab.components.model.topology import derive
from halab.components.services import virtualization
from halab.components.variant import load
from halab.components.variant.guests import Guest
from halab.project import ROOT

HOST_MEMORY = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 2**20
DEBIAN = (Guest("debian", "debian.qcow2", "0" * 64),)
EMULATION = {"OS_LIBVIRT__VIRT_TYPE": "qemu", "OS_LIBVIRT__CPU_MODE": "none", "OS_LIBVIRT__TB_CACHE_SIZE": "16"}


def options(
    folder: Path,
    virt_type: str = "qemu",
    *,
    has_kvm: bool = False,
    images: tuple[Guest, ...] = (),
    is_container: bool = True,
    own: str = "",
) -> dict[str, str]:
    """The variables that the unit's own command gives nova-compute. `own` is a line of nova.conf."""
    topology = derive(replace(load(ROOT, "compact"), images=images))
    program, drop_in = virtualization.fitting(topology, topology.node("compute-1"))
    unit = dict(line.split("=", 1) for line in drop_in.content.splitlines()[1:])
    (folder / "halab-virtualization.conf").write_text(f"[libvirt]\nvirt_type = {virt_type}\n")
    (folder / "nova.conf").write_text(f"[DEFAULT]\n{own}\n")
    written = folder / "options"
    written.touch()
    places = {
        "/etc/nova": str(folder),
        "/dev/kvm": "/dev/null" if has_kvm else "/none",
        "/usr/local/lib/halab/container-init": "/" if is_container else "/none",
        unit["EnvironmentFile"].removeprefix("-"): str(written),
    }
    script, command = program.content, unit["ExecStartPre"].removeprefix("+")
    for real, mine in places.items():
        script, command = script.replace(real, mine), command.replace(real, mine)
    subprocess.run(["sh", "-c", script, *shlex.split(command)], check=True)
    return dict(line.split("=") for line in written.read_text().splitlines())


@pytest.mark.parametrize(
    ("virt_type", "has_kvm", "expected"), [("kvm", False, EMULATION), ("kvm", True, {}), ("qemu", False, {})]
)
def test_a_compute_that_was_built_on_kvm_emulates_on_a_host_without_it(
    tmp_path: Path, virt_type: str, has_kvm: bool, expected: dict[str, str]
) -> None:
    assert options(tmp_path, virt_type, has_kvm=has_kvm) == expected


def test_with_real_guests_nova_offers_what_it_would_in_a_vm_of_that_size(tmp_path: Path) -> None:
    reserved = int(options(tmp_path, images=DEBIAN)["OS_DEFAULT__RESERVED_HOST_MEMORY_MB"])
    assert HOST_MEMORY - reserved == 1536 - 512


def test_the_user_s_own_reservation_stands(tmp_path: Path) -> None:
    assert options(tmp_path, images=DEBIAN, own="reserved_host_memory_mb = 100") == {}


def test_a_vm_is_told_nothing(tmp_path: Path) -> None:
    assert options(tmp_path, "kvm", images=DEBIAN, is_container=False) == {}
