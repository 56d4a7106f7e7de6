"""Each compute finds out for itself whether it can run its instances on KVM, or has to emulate them."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: The configuration file in which a compute records its choice for nova-compute.
CONFIG = "/etc/nova/halab-virtualization.conf"
#: This unit loads the KVM modules. The image's udev announces no processors, so nothing else would load them. A list in
#: modules-load.d would leave a failed unit when a snapshot boots on the other vendor's processor.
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
#: This script runs before each start of nova-compute in a container, and works out the options that depend on the host.
_FIT_SOURCE = Path(__file__).parent / "files" / "fit_to_host.sh"
_FIT_PATH = "/usr/local/lib/halab/fit-to-host"
#: The script writes the options to this file, as environment variables.
_HOST_OPTIONS = "/run/halab-nova-compute.env"
#: The drop-in that adds the script and its options to nova-compute's unit.
DROP_IN = "/etc/systemd/system/nova-compute.service.d/halab-host.conf"


def code_cache(topology: Topology, node: Node) -> int:
    """The size in MiB of each emulated instance's cache of translated code. QEMU's default is a gigabyte.

    The tiny guest fills a cache of any size, but is no slower with 16 MiB. Debian boots several times slower with 16
    than with 64, and no faster with more. Larger nodes get a larger cache, because they may be meant for such guests.
    """
    if topology.stack.images:
        return 64
    return min(64, max(16, node.memory // 96))


def fitting(topology: Topology, node: Node) -> tuple[File, ...]:
    """The script and the drop-in that adapt nova-compute in a container to the container's host."""
    command = f"{_FIT_PATH} {CONFIG} {code_cache(topology, node)} {_HOST_OPTIONS}"
    # In a container, nova sees all of the host's memory. It is limited to the node's memory only if the stack has
    # images of its own, because only such full-size guests use the memory that they are given.
    if topology.stack.images:
        command += f" {node.memory}"
    return (
        File(_FIT_PATH, _FIT_SOURCE.read_text(), mode=0o755),
        File(DROP_IN, f"[Service]\nExecStartPre=+{command}\nEnvironmentFile=-{_HOST_OPTIONS}\n"),
    )


def step(topology: Topology, node: Node) -> Step:
    """The step that tries KVM on a compute, and configures nova-compute for KVM or for emulation."""
    env = {"CONFIG": CONFIG, "CODE_CACHE": str(code_cache(topology, node))}
    return configured(RECIPE, node.name, env=env, files=(File("/etc/systemd/system/halab-kvm.service", _UNIT),))
