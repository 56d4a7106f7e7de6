"""Collects everything that defines a node's VM or container. Pure.

The hash of all that is the node's *epoch*. When it changes, the node is rebuilt with an empty disk.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from halab.components.model.identity import object_uuid
from halab.components.model.images import Image, Tree
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Node, Topology, digest
from halab.components.nodes.cmdline import EMULATED, GUEST, canonical
from halab.components.nodes.seed import Seed, seed
from halab.components.nodes.stylesheet import stylesheet
from halab.components.variant import Role, Service

#: Where a pool's folder is made; the usual place of a system's libvirtd, and inside the embedded hypervisor.
POOLS = "/var/lib/libvirt/images"


@dataclass(frozen=True, slots=True)
class Definition:
    """`nics` has the MAC address of each extra NIC by its network. `cmdline` is the kernel command line of a VM."""

    stylesheet: str
    cmdline: list[dict[str, str]]
    nics: Mapping[str, str]
    epoch: str


def define(
    topology: Topology, node: Node, image: Image | Tree, first_boot: Seed, domain_type: str, cloud_id: str
) -> Definition:
    """The definition of one node. `domain_type` is kvm, qemu or lxc. `cloud_id` is "" for a cloud that has no id."""
    stack = topology.stack
    owner = {"uuid": object_uuid(cloud_id, node.domain) if cloud_id else node.uuid, "stack": stack.cloud}
    if isinstance(image, Image):
        cmdline = canonical(GUEST if domain_type == "kvm" else (*GUEST, *EMULATED))
        nics = {}
        sheet = stylesheet(
            "domain",
            **owner,
            node=node.name,
            pool=f"{POOLS}/{topology.prefix}",
            cache=stack.hypervisor.disk_cache,
            translations=str(node.translations),
        )
    else:
        cmdline = []
        nics = {key: f"52:{digest(node.uuid, key)[:5].hex(':')}" for key in extra_nics(topology, node)}
        names = [*(f"eth{index}" for index in range(len(node.nics))), *nics]
        sheet = stylesheet(
            "container",
            **owner,
            node=node.name,
            image=str(image.folder),
            cards="".join(name.ljust(16) for name in names),
            taps="yes" if "tunnel" in nics else "no",
        )
    # Running clouds have this hash in their state: any change of its parts or their order rebuilds all their nodes.
    parts = [*image.identity, first_boot.user_data, first_boot.meta_data, first_boot.network_config, sheet, domain_type]
    epoch = digest(*parts, *map(str, (node.vcpus, node.memory, node.disk, cmdline or ""))).hex()
    return Definition(sheet, cmdline, nics, epoch)


def epochs(
    topology: Topology, images: Mapping[str, Image | Tree], secrets: Secrets, domain_type: str
) -> dict[str, str]:
    """Each node's epoch by the node's name."""
    return {
        node.name: define(
            topology, node, images[node.image], seed(topology, node, secrets), domain_type, secrets.cloud_id
        ).epoch
        for node in topology.nodes
    }


def extra_nics(topology: Topology, node: Node) -> tuple[str, ...]:
    """The NICs that only a container has, each named after its network (provider.py, chassis.sh)."""
    provides = Service.OVN in node.services or (node.role is Role.GATEWAY and topology.running(Service.OVN))
    chassis = {Service.OVN, Service.COMPUTE} & set(node.services)
    return (*(["provider"] if provides else []), *(["tunnel"] if chassis else []))
