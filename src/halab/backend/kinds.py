"""The three kinds of node, and everything in which they differ for the rest of halab."""

from __future__ import annotations

import hashlib
import os
import re
from dataclasses import replace
from enum import StrEnum
from pathlib import Path

from halab.backend.hypervisor import container
from halab.backend.images import Disks, ImageFormat, RootTrees
from halab.components.model.topology import Node, Topology, derive
from halab.components.variant import Stack, vcpus
from halab.components.variant.timers import Profile
from halab.host import budget
from halab.host.capacity import existing
from halab.host.equipment import qemu
from halab.host.probe import Probe, virt_type
from halab.image import cache


class NodeKind(StrEnum):
    """The values are libvirt's domain types, which stack files, states and results store."""

    KVM = "kvm"
    CONTAINERS = "lxc"
    EMULATED = "qemu"

    @classmethod
    def named_by(cls, stack: Stack) -> NodeKind | None:
        """The kind that the stack file asks for, or None if it says `auto`."""
        domain_type = stack.hypervisor.domain_type
        return None if domain_type == "auto" else cls(domain_type)

    @classmethod
    def of_vms(cls, probe: Probe) -> NodeKind:
        """The kind that VMs are on a host whose KVM was probed with this result."""
        return cls.KVM if probe.kvm else cls.EMULATED

    @property
    def words(self) -> str:
        """What messages call such nodes."""
        return _WORDS[self]

    @property
    def has_own_kernel(self) -> bool:
        """Whether a node has a kernel, and so a clock, a page cache and a network stack, apart from the host's."""
        return self is not NodeKind.CONTAINERS

    @property
    def has_pulumi_provider(self) -> bool:
        """Whether pulumi-libvirt can create such nodes. If not, they need halab's own providers."""
        return self is not NodeKind.CONTAINERS

    @property
    def needs_kvm(self) -> bool:
        return self is NodeKind.KVM

    @property
    def boots_in_turns(self) -> bool:
        """Whether a boot needs so much processor time that only a few nodes may boot at once."""
        return self is NodeKind.EMULATED

    def paced[T](self, usual: T, *, emulated: T) -> T:
        """Picks a timeout, a rate or a limit. Emulated VMs are about ten times slower than the other kinds."""
        return emulated if self is NodeKind.EMULATED else usual

    def patience(self, seconds: float) -> float:
        """These seconds, or more for emulated VMs."""
        return self.paced(seconds, emulated=10 * seconds)

    @property
    def timer_profile(self) -> Profile:
        """What `timers.profile: auto` means for a new cloud."""
        return self.paced(Profile.FAST, emulated=Profile.PATIENT)

    @property
    def images(self) -> ImageFormat:
        """The format of the images that such nodes run on."""
        return RootTrees() if self is NodeKind.CONTAINERS else self.disks

    @property
    def disks(self) -> Disks:
        """The format of VMs' images on a host that has such nodes. Containers mean that it has no KVM."""
        return Disks(emulated=self is not NodeKind.KVM)

    def sized(self, topology: Topology) -> Topology:
        """A new cloud's topology with the vCPUs that suit this host. Only VMs on this host's KVM get more than one."""
        stack = topology.stack
        if self is not NodeKind.KVM or stack.hosts:
            return topology
        # The scheduler puts no VM on a processor that `isolcpus` or a cpuset has set aside.
        default_vcpus = vcpus.suitable(stack, cores=len(os.sched_getaffinity(0)))
        return derive(replace(stack, default_vcpus=default_vcpus))

    def memory_of(self, node: Node) -> int:
        """The MiB that the node needs of its host. A VM takes all it has, with QEMU and the code that it translates."""
        if self is NodeKind.CONTAINERS:
            return budget.need_of_container(node)
        translations = node.translations if self is NodeKind.EMULATED else 0
        return node.memory + budget.QEMU_OVERHEAD + translations

    def memory(self, topology: Topology) -> int:
        """The MiB that all nodes need of their host."""
        return sum(self.memory_of(node) for node in topology.nodes)

    def writes(self, topology: Topology) -> int:
        """The bytes that all nodes are expected to write, beside their images."""
        of_node = budget.writes_of_container if self is NodeKind.CONTAINERS else budget.allowance
        return sum(map(of_node, topology.nodes))

    @property
    def copies_images(self) -> bool:
        """Whether each cloud has its own copy of the images. Containers share those in the cache."""
        return self is not NodeKind.CONTAINERS

    def obstacle(self, state: Path) -> str:
        """Why this host cannot run such nodes, or "". It may boot a guest. `state` is the folder of all stacks."""
        if self is NodeKind.CONTAINERS:
            return container.lacking(existing(cache.cache_root()), existing(state))
        if self is NodeKind.KVM:
            probe = virt_type(state)
            return "" if probe.kvm else probe.seen
        return ""

    def virtual_hardware(self, emulator: Path) -> tuple[str, str]:
        """The version of QEMU and the processor that such nodes see here, on which their saved RAM depends.

        Each is "" where it is the same on every host. `emulator` is their QEMU.
        """
        if self is NodeKind.CONTAINERS:
            return "", ""
        processor = _processor(Path("/proc/cpuinfo").read_text()) if self is NodeKind.KVM else ""
        return qemu.version(emulator) or "unknown", processor


_WORDS = {NodeKind.KVM: "VMs on KVM", NodeKind.CONTAINERS: "containers", NodeKind.EMULATED: "emulated VMs"}


def _processor(cpuinfo: str) -> str:
    """The model's name, and a digest of its feature flags."""
    model = re.search(r"^model name\s*: (.*)$", cpuinfo, re.MULTILINE)
    flags = re.search(r"^flags\s*: (.*)$", cpuinfo, re.MULTILINE)
    sorted_flags = sorted(flags[1].split()) if flags else []
    digest = hashlib.sha256(" ".join(sorted_flags).encode()).hexdigest()
    return f"{model[1] if model else 'unknown'} ({digest[:12]})"
