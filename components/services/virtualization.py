"""Whether a compute runs its instances on KVM or emulates them. Each node finds that out for itself."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: nova-compute's options for it.
CONFIG = "/etc/nova/halab-virtualization.conf"
#: The image's udev announces no processors, so nothing else would load these modules. A snapshot may boot on the other
#: vendor's processor, where a list in modules-load.d would leave a failed unit.
_UNIT = """[Unit]
Description=Load KVM if the processor offers it
After=systemd-udevd.service
Before=libvirtd.service nova-compute.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=-/sbin/modprobe --quiet kvm_intel
ExecStart=-/sbin/modprobe --quiet kvm_amd
ExecStart=-/sbin/modprobe vhost_net
ExecStart=-/usr/bin/udevadm settle

[Install]
WantedBy=multi-user.target
"""
_FIT, _FIT_PATH = Path(__file__).parent / "files" / "fit_to_host.sh", "/usr/local/lib/halab/fit-to-host"
_FITTED = "/run/halab-nova-compute.env"
#: What adds that program to nova-compute's unit.
DROP_IN = "/etc/systemd/system/nova-compute.service.d/halab-host.conf"


def code_cache(topology: Topology, node: Node) -> int:
    """MiB of translated code that each emulated instance keeps. QEMU would take a gigabyte.

    The tiny guest fills any such cache, and is no slower with 16 MiB. Debian boots several times slower with that
    than with 64, and no faster with more. Larger nodes may be meant for such guests.
    """
    return 64 if topology.stack.images else min(64, max(16, node.memory // 96))


def fitting(topology: Topology, node: Node) -> tuple[File, ...]:
    """The files that tell a container's nova-compute about its host.

    Only real guests use the memory that they are given, so only a cloud with such is held to its computes' memory.
    """
    memory = f" {node.memory}" if topology.stack.images else ""
    command = f"{_FIT_PATH} {CONFIG} {code_cache(topology, node)} {_FITTED}{memory}"
    return (
        File(_FIT_PATH, _FIT.read_text(), mode=0o755),
        File(DROP_IN, f"[Service]\nExecStartPre=+{command}\nEnvironmentFile=-{_FITTED}\n"),
    )


def step(topology: Topology, node: Node) -> Step:
    """`virtualization.configure@N`."""
    env = {"CONFIG": CONFIG, "CODE_CACHE": str(code_cache(topology, node))}
    return configured(RECIPE, node.name, env, (File("/etc/systemd/system/halab-kvm.service", _UNIT),))
