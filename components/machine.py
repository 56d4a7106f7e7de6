"""A cloud's libvirt resources: the fabric that all nodes share, and a machine for each node.

Every object has a fixed name in libvirt, where two objects cannot share a name. So each is deleted before it is
replaced.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import pulumi
import pulumi_libvirt as lv

from halab.components.model import naming
from halab.components.model.identity import object_uuid
from halab.components.model.images import Image, ImageFile, Tree
from halab.components.model.topology import Node, Topology
from halab.components.nodes.definition import POOLS, Definition, define, extra_nics
from halab.components.nodes.seed import Seed
from halab.components.nodes.stylesheet import stylesheet
from halab.components.runtime import invocation, plugins
from halab.components.variant import LabHost, Role

_GIB = 1024**3
#: The provider accepts a change of these properties, but does not apply it to a running domain.
_DOMAIN_REPLACES = [
    "kernel",
    "initrd",
    "arch",
    "emulator",
    "cloudinit",
    "cpu.mode",
    "video",
    "bootDevices",
    "disks",
    "filesystems",
    "networkInterfaces[*].networkId",
    "networkInterfaces[*].mac",
]


def _options(
    parent: pulumi.Resource,
    provider: lv.Provider,
    replace_on_changes: list[str],
    **more: Any,
) -> pulumi.ResourceOptions:
    return pulumi.ResourceOptions(
        parent=parent,
        provider=provider,
        delete_before_replace=True,
        replace_on_changes=replace_on_changes,
        **more,
    )


class Fabric(pulumi.ComponentResource):
    """A stack's provider, pool, images and networks. The pool's folder holds nothing but the stack's volumes."""

    def __init__(
        self,
        topology: Topology,
        images: Mapping[str, Image | Tree],
        uri: str,
        after: Iterable[pulumi.Resource] = (),
        opts: pulumi.ResourceOptions | None = None,
        *,
        cloud_id: str = "",
        host: LabHost | None = None,
    ) -> None:
        """`images` has every `Node.image` of the topology. The provider is created after the resources in `after`.

        Each lab `host` has a fabric, with the images of its own nodes.
        """
        self._host = host
        self.prefix = invocation.prefix(topology.stack.name)
        self.topology = topology
        self.images = images
        self.cloud_id = cloud_id
        super().__init__("halab:libvirt:Fabric", self._name_of("fabric"), opts=opts)
        version = plugins.version("libvirt", uri, topology.stack.name)
        self.provider = lv.Provider(
            self._name_of("libvirt"),
            uri=uri,
            opts=pulumi.ResourceOptions(parent=self, depends_on=list(after), version=version),
        )
        self.pool = lv.Pool(
            self._name_of("pool"),
            name=topology.prefix,
            type="dir",
            target=lv.PoolTargetArgs(path=f"{POOLS}/{topology.prefix}"),
            xml=lv.PoolXmlArgs(xslt=stylesheet("pool", uuid=cloud_id)) if cloud_id else None,
            opts=_options(self, self.provider, ["*"]),
        )
        self._volumes: dict[str, lv.Volume] = {}
        for name in sorted({node.image for node in topology.on(host)}):
            # A domain names its kernel by a path, and libvirt can always read the paths in its pool.
            for resource, (file, format_) in images[name].uploads(name).items():
                self._upload(resource, file, format_)
        # libvirt would give each host the network's first address, so other hosts get theirs with their tunnels.
        remote = host is not None and host.remote
        self.networks = {
            network.key: self._network(
                network.key, network.name, network.bridge, None if remote else [str(network.cidr)]
            )
            for network in topology.networks
        }
        if any(isinstance(image, Tree) for image in images.values()):
            self._container_fabric()
        self.register_outputs({"pool": self.pool.name})

    def _name_of(self, resource: str) -> str:
        return self.prefix + naming.on_host(resource, self.topology, self._host)

    def _container_fabric(self) -> None:
        """Add what containers need instead of kernel features: a shared folder for NFS, and bridges for VLANs and
        tunnels.
        """
        prefix = self.topology.prefix
        options = _options(self, self.provider, ["*"])
        self.shared = lv.Volume(
            f"{self.prefix}shared", name=f"{prefix}-shared", pool=self.pool.name, format="dir", opts=options
        )
        for key in sorted({nic for node in self.topology.nodes for nic in extra_nics(self.topology, node)}):
            self.networks[key] = self._network(key, f"{prefix}-{key}", self.topology.cloud.bridge[:-1] + key[0], None)

    def _upload(self, name: str, file: ImageFile, format_: str) -> None:
        """Upload each distinct file once: images share kernels. A changed file becomes a new resource."""
        if file.digest not in self._volumes:
            self._volumes[file.digest] = lv.Volume(
                self._name_of(name),
                name=f"{self.topology.prefix}-{name}.{format_}",
                pool=self.pool.name,
                source=str(file.path),
                format=format_,
                # The content's hash names the volume; where the file lay when it was uploaded does not matter.
                opts=_options(self, self.provider, ["*"], ignore_changes=["source"]),
            )

    def volume(self, file: ImageFile) -> lv.Volume:
        """The volume that holds a file of an image."""
        return self._volumes[file.digest]

    def _network(self, key: str, name: str, bridge: str, addresses: list[str] | None) -> lv.Network:
        uuid = object_uuid(self.cloud_id, name) if self.cloud_id else ""
        return lv.Network(
            self._name_of(key),
            name=name,
            mode="none",
            bridge=bridge,
            addresses=addresses,
            dhcp=lv.NetworkDhcpArgs(enabled=False),
            autostart=True,
            xml=lv.NetworkXmlArgs(xslt=stylesheet("network", stack=self.topology.stack.cloud, uuid=uuid)),
            # A changed stylesheet would replace the network, and every node with it.
            opts=_options(self, self.provider, ["mtu", "dnsmasqOptions", "dhcp", "routes"], ignore_changes=["xml"]),
        )


class Machine(pulumi.ComponentResource):
    """One node: its root volume, seed and domain. A change of its definition rebuilds it with an empty disk."""

    def __init__(
        self,
        fabric: Fabric,
        node: Node,
        seed: Seed,
        domain_type: str,
        opts: pulumi.ResourceOptions | None = None,
        *,
        below_disk: Iterable[pulumi.Resource] = (),
    ) -> None:
        """`domain_type` is "kvm", "qemu" or, for a container, "lxc".

        The root volume depends on the resources in `below_disk`, so those are deleted after it.
        """
        name = f"{fabric.prefix}{node.name}"
        super().__init__("halab:libvirt:Machine", name, opts=opts)
        self.node = node
        image = fabric.images[node.image]
        defined = define(fabric.topology, node, image, seed, domain_type, fabric.cloud_id)
        kind = _Vm(fabric, node, image, domain_type, defined) if isinstance(image, Image) else _Container(fabric, node)
        self.seed = lv.CloudInitDisk(
            f"{name}-seed",
            name=f"{node.domain}-seed.iso",
            pool=fabric.pool.name,
            user_data=pulumi.Output.secret(seed.user_data),
            meta_data=seed.meta_data,
            network_config=seed.network_config,
            opts=_options(self, fabric.provider, ["*"]),
        )
        self.overlay = lv.Volume(
            f"{name}-root",
            pool=fabric.pool.name,
            **kind.volume,
            opts=_options(self, fabric.provider, ["*"], replacement_trigger=defined.epoch, depends_on=list(below_disk)),
        )
        macs = {nic.network: nic.mac for nic in node.nics} | dict(defined.nics)
        networks = [fabric.networks[key] for key in macs]
        self.domain: lv.Domain = lv.Domain(
            f"{name}-domain",
            name=node.domain,
            type=domain_type,
            memory=node.memory,
            **kind.domain(self.overlay),
            cloudinit=self.seed.id,
            network_interfaces=[
                lv.DomainNetworkInterfaceArgs(network_id=network.id, mac=mac)
                for network, mac in zip(networks, macs.values(), strict=True)
            ],
            autostart=False,
            xml=lv.DomainXmlArgs(xslt=defined.stylesheet),
            opts=_options(
                self,
                fabric.provider,
                _DOMAIN_REPLACES,
                # The overlay and the seed are property dependencies instead. Pulumi deletes what `replace_with` names
                # first and in any order, but a node must leave its clusters before it is deleted.
                replace_with=networks,
                # After an upgrade of QEMU, pulumi-libvirt reads "pc" back as the older type that it stood for.
                ignore_changes=["machine"],
                custom_timeouts=pulumi.CustomTimeouts(create="10m"),
            ),
        )
        self.register_outputs({"domain": self.domain.name})


class _Vm:
    """The properties that only a VM has."""

    def __init__(self, fabric: Fabric, node: Node, image: Image, domain_type: str, defined: Definition) -> None:
        self._fabric = fabric
        self._node = node
        self._image = image
        self._type = domain_type
        self.volume = {
            "name": f"{node.domain}.qcow2",
            "base_volume_id": fabric.volume(image.disk).id,
            "size": node.disk * _GIB,
        }
        self._cmdline = defined.cmdline

    def domain(self, overlay: lv.Volume) -> dict[str, Any]:
        return {
            "machine": "pc",
            # domain.xsl unplugs an emulated VM's last CPU. If it also added that CPU, each refresh would see drift.
            "vcpu": self._node.vcpus + 1 if self._type == "qemu" else self._node.vcpus,
            "cpu": lv.DomainCpuArgs(mode="host-passthrough" if self._type == "kvm" else "custom"),
            "kernel": self._fabric.volume(self._image.kernel).id,
            "initrd": self._fabric.volume(self._image.initrd).id,
            "cmdlines": self._cmdline,
            "disks": [lv.DomainDiskArgs(volume_id=overlay.id)],
            "consoles": [lv.DomainConsoleArgs(type="pty", target_type="serial", target_port="0")],
        }


class _Container:
    """The properties that only a container has. The hypervisor mounts its root before each start."""

    def __init__(self, fabric: Fabric, node: Node) -> None:
        self._fabric = fabric
        self._node = node
        self.volume = {"name": node.domain, "format": "dir"}

    def domain(self, overlay: lv.Volume) -> dict[str, Any]:
        mounts: dict[str, pulumi.Input[str]] = {
            "/": pulumi.Output.format("{0}/root", overlay.id),
            "/var/log/console.log": f"/var/log/libvirt/qemu/{self._node.domain}-console.log",
        }
        if self._node.role is not Role.GATEWAY:
            mounts["/srv/halab-shared"] = self._fabric.shared.id
        return {
            "vcpu": self._node.vcpus,
            "filesystems": [
                lv.DomainFilesystemArgs(source=source, target=target, accessmode="passthrough", readonly=False)
                for target, source in mounts.items()
            ],
            "consoles": [lv.DomainConsoleArgs(type="pty", target_type="lxc", target_port="0")],
        }
