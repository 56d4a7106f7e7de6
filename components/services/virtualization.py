"""Whether a compute runs its instances on KVM or emulates them. Each node finds that out for itself."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node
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


def code_cache(node: Node) -> int:
    """MiB of translated code that each emulated instance keeps. QEMU would take a gigabyte.

    The tiny guest fills any such cache, and is no slower with 16 MiB. Larger guests, on larger nodes, gain from more.
    """
    return min(64, max(16, node.memory // 96))


def step(node: Node) -> Step:
    """`virtualization.configure@N`."""
    env = {"CONFIG": CONFIG, "CODE_CACHE": str(code_cache(node))}
    return configured(RECIPE, node.name, env, (File("/etc/systemd/system/halab-kvm.service", _UNIT),))
