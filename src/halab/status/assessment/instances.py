"""Whether the computes run their instances on KVM or emulate them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.status.answers import NodeAnswer
from halab.status.model import Reason, Trouble, Virtualization

_WORDS = {"kvm": "on KVM", "qemu": "emulated"}


def virtualization(topology: Topology, answers: Mapping[str, NodeAnswer]) -> Iterator[Virtualization]:
    for node in topology.running(Service.COMPUTE):
        facts = answers[node.name].pairs("virtualization")
        yield Virtualization(node.name, facts.get("virt_type", "unknown"), facts.get("why", ""))


def lost_kvm(topology: Topology, answers: Mapping[str, NodeAnswer]) -> Iterator[Trouble]:
    """The computes that can start no instance."""
    for node in topology.running(Service.COMPUTE):
        facts = answers[node.name].pairs("virtualization")
        if facts.get("virt_type") == "kvm" and "device" not in facts:
            text = f"{node.name}: nova is configured for KVM, but there is no /dev/kvm"
            yield Trouble(text, Reason.UNIT_FAILED, node.name, "halab-kvm")


def summary(computes: Iterable[Virtualization]) -> list[str]:
    """One line if all computes agree; otherwise a line for each group of them."""
    groups: dict[str, list[str]] = {}
    for compute in computes:
        kind = _WORDS.get(compute.virt_type, compute.virt_type)
        groups.setdefault(f"{kind} ({compute.why})" if compute.why else kind, []).append(compute.node)
    if len(groups) == 1:
        return [f"instances: {text}" for text in groups]
    return [f"instances of {', '.join(nodes)}: {text}" for text, nodes in groups.items()]
