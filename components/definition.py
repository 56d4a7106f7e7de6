"""Everything that defines a node's machine. A change of its epoch rebuilds the node with an empty disk. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from halab.components.cmdline import EMULATED, GUEST, canonical
from halab.components.identity import object_uuid
from halab.components.images import Image, Tree
from halab.components.seed import Seed
from halab.components.stylesheet import stylesheet
from halab.components.topology import Node, Topology, digest
from halab.components.variant import Role, Service

#: Where a pool's folder is made; the usual place of a system's libvirtd, and inside the embedded hypervisor.
POOLS = "/var/lib/libvirt/images"


@dataclass(frozen=True, slots=True)
class Definition:
    """`cards`: network to MAC address, beyond the node's own cards. `cmdline`: the kernel's, for a VM."""

    stylesheet: str
    cmdline: list[dict[str, str]]
    cards: Mapping[str, str]
    epoch: str


def define(
    topology: Topology, node: Node, image: Image | Tree, seed: Seed, domain_type: str, cloud_id: str
) -> Definition:
    """`domain_type`: kvm, qemu or lxc. `cloud_id` is empty for a cloud that has none."""
    stack = topology.stack
    owner = {"uuid": object_uuid(cloud_id, node.domain) if cloud_id else node.uuid, "stack": stack.cloud}
    if isinstance(image, Image):
        content = [file.digest for file in (image.disk, image.kernel, image.initrd)]
        cmdline, cards = canonical(GUEST if domain_type == "kvm" else (*GUEST, *EMULATED)), {}
        sheet = stylesheet(
            "domain",
            **owner,
            node=node.name,
            pool=f"{POOLS}/{topology.prefix}",
            cache=stack.hypervisor.disk_cache,
            translations=str(node.translations),
        )
    else:
        content, cmdline = [str(image.folder)], []
        cards = {key: f"52:{digest(node.uuid, key)[:5].hex(':')}" for key in more_cards(topology, node)}
        names = [*(f"eth{index}" for index in range(len(node.nics))), *cards]
        sheet = stylesheet(
            "container",
            **owner,
            node=node.name,
            image=str(image.folder),
            cards="".join(name.ljust(16) for name in names),
            taps="yes" if "tunnel" in cards else "no",
        )
    # Running clouds have this hash in their state: any change of its parts or their order rebuilds all their nodes.
    parts = [*content, seed.user_data, seed.meta_data, seed.network_config, sheet, domain_type]
    epoch = digest(*parts, *map(str, (node.vcpus, node.memory, node.disk, cmdline or ""))).hex()
    return Definition(sheet, cmdline, cards, epoch)


def more_cards(topology: Topology, node: Node) -> tuple[str, ...]:
    """The cards that a container has and a VM has not, each named as its network is (provider.py, chassis.sh)."""
    provides = Service.OVN in node.services or (node.role is Role.GATEWAY and topology.running(Service.OVN))
    chassis = {Service.OVN, Service.COMPUTE} & set(node.services)
    return (*(["provider"] if provides else []), *(["tunnel"] if chassis else []))
