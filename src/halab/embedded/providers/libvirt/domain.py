"""libvirt:index/domain:Domain."""

from __future__ import annotations

import errno
import os
from typing import Any, ClassVar

from lxml import etree

from halab import debug
from halab.embedded.providers.libvirt.domain_live import live, machines, paused, set_paused
from halab.embedded.providers.libvirt.domain_xml import VolumeRef, command_line, domain_xml, seed_disk
from halab.embedded.providers.libvirt.host import Host, api, define, find, gone, said
from halab.embedded.providers.libvirt.pool import XSLT
from halab.embedded.providers.libvirt.seed import key_of
from halab.embedded.providers.libvirt.volume import format_of
from halab.embedded.providers.libvirt.xml import render
from halab.embedded.providers.schema import Field, Fields, stated
from halab.host.waiting import wait_for
from halab.provider import Call, Created, Props, ProviderError

_GRAPHICS = {
    "type": Field(str, default="spice"),
    "autoport": Field(bool, default=True),
    "listenType": Field(str, default="none"),
    "listenAddress": Field(str, default="127.0.0.1"),
}
#: Bytes. With less than this, a file system counts as full.
_FULL = 2**20
_STARTS = 3


def _full_disk(host: Host, call: Call, inputs: Props) -> str:
    """What to add to an error, or "". A QEMU that cannot write its log leaves libvirt no reason to tell."""
    with debug.ignoring(api().libvirtError, ProviderError):
        for disk in inputs.get("disks") or ():
            if (volume := host.volume(disk["volumeId"])) is None:
                continue
            pool = volume.storagePoolLookupByVolume()
            host.refresh(pool, call)
            *_, available = pool.info()
            if available < _FULL:
                return f"; storage pool {pool.name()}: {os.strerror(errno.ENOSPC)}"
    return ""


def _same_mac(old: str, new: str) -> bool:
    return old.upper() == new.upper()


def _same_command_line(old: list[dict[str, str]], new: list[dict[str, str]]) -> bool:
    return command_line(old) == command_line(new)


class Domain:
    fields: ClassVar[Fields] = {
        "name": Field(str, required=True),
        "description": Field(str),
        "type": Field(str, default="kvm"),
        "vcpu": Field(int, default=1),
        "memory": Field(int, default=512),
        "arch": Field(str, computed=True),
        "machine": Field(str, computed=True),
        "emulator": Field(str, computed=True),
        "cpu": Field(dict, computed=True, fields={"mode": Field(str, computed=True)}),
        "kernel": Field(str),
        "initrd": Field(str),
        "cmdlines": Field(list, same=_same_command_line),
        "cloudinit": Field(str, replaces=False),
        "disks": Field(
            list, many=True, fields={"volumeId": Field(str, required=True), "scsi": Field(bool, default=False)}
        ),
        "filesystems": Field(
            list,
            many=True,
            fields={
                "source": Field(str, required=True),
                "target": Field(str, required=True),
                "accessmode": Field(str, default="mapped"),
                "readonly": Field(bool, default=True),
            },
        ),
        "networkInterfaces": Field(
            list,
            many=True,
            fields={"networkId": Field(str, required=True), "mac": Field(str, required=True, same=_same_mac)},
        ),
        "consoles": Field(
            list,
            many=True,
            fields={
                "type": Field(str, required=True),
                "targetPort": Field(str, required=True),
                "targetType": Field(str),
                "sourceHost": Field(str, default="127.0.0.1"),
                "sourceService": Field(str, default="0"),
            },
        ),
        "graphics": Field(dict, fields=_GRAPHICS),
        "autostart": Field(bool, replaces=False, computed=True),
        "running": Field(bool, replaces=False, default=True),
        "coreosIgnition": Field(str, default=""),
        "fwCfgName": Field(str, default="opt/com.coreos/config"),
        "qemuAgent": Field(bool, replaces=False, default=False),
        "xml": XSLT,
    }
    computed: ClassVar[tuple[str, ...]] = ("arch", "autostart", "cpu", "emulator", "machine", "nvram")

    def create(self, host: Host, call: Call, inputs: Props) -> Created:
        libvirt = api()
        name = inputs["name"]
        text = _rendered(host, inputs)
        connection = host.connection()
        if find(lambda: connection.lookupByName(name), "VIR_ERR_NO_DOMAIN") is not None:
            raise ProviderError(
                f"Domain {name}: a domain of that name exists at {host.uri} and is not this stack's: "
                f"rename one, or remove it with virsh destroy and undefine"
            )
        domain = define(connection, text)
        try:
            domain.setAutostart(int(inputs.get("autostart", False)))
            if inputs["running"]:
                switch_on(domain)
        except libvirt.libvirtError as error:
            full_disk = _full_disk(host, call, inputs)
            remove(domain)
            raise ProviderError(f"Domain {name} does not start: {said(error)}{full_disk}") from error
        return Created(domain.UUIDString(), stated(inputs) | live(host, domain, stated(inputs)))

    def read(self, host: Host, call: Call, id_: str, outputs: Props) -> Props | None:
        domain = _by_id(host, id_)
        return None if domain is None else outputs | live(host, domain, outputs)

    def update(self, host: Host, call: Call, id_: str, old: Props, inputs: Props) -> Props:
        domain = _by_id(host, id_)
        if domain is None:
            raise ProviderError(f"Domain {inputs['name']} is gone from {host.uri}: run up with --refresh")
        if "autostart" in inputs:
            domain.setAutostart(int(inputs["autostart"]))
        if not inputs["running"]:
            switch_off(domain)
        elif domain.isActive() and paused(domain):
            # Before the seed changes: a paused guest cannot unlock its tray.
            set_paused(domain, paused=False)
        if inputs.get("cloudinit") != old.get("cloudinit") and inputs.get("cloudinit"):
            change_seed(domain, _seed_path(host, inputs))
        if inputs["running"] and not domain.isActive():
            switch_on(domain)
        return stated(inputs) | live(host, domain, stated(inputs))

    def delete(self, host: Host, call: Call, id_: str, outputs: Props) -> None:
        domain = _by_id(host, id_)
        if domain is not None:
            remove(domain)


def _by_id(host: Host, id_: str) -> Any | None:
    return find(lambda: host.connection().lookupByUUIDString(id_), "VIR_ERR_NO_DOMAIN")


def change_seed(domain: Any, path: str, attempts: int = 3) -> None:
    """A booting guest resets its drives, which closes the tray that libvirt has just opened."""
    libvirt = api()
    flags = libvirt.VIR_DOMAIN_AFFECT_CONFIG | (libvirt.VIR_DOMAIN_AFFECT_LIVE if domain.isActive() else 0)
    try:
        domain.updateDeviceFlags(etree.tostring(seed_disk(path), encoding="unicode"), flags)
    except libvirt.libvirtError as error:
        if attempts == 1 or "tray" not in str(error).lower():
            raise
        change_seed(domain, path, attempts - 1)


def switch_on(domain: Any) -> None:
    """Raises libvirtError.

    Among many containers that start at once, libvirt now and then stops one within its start, and reports no error.
    """
    for _ in range(_STARTS):
        domain.create()
        if domain.isActive() or domain.OSType() != "exe":
            return
    raise api().libvirtError(f"the container ended at once after each of {_STARTS} starts; see libvirt's log of it")


def switch_off(domain: Any) -> None:
    """As by pulling the plug; one that is off is fine. libvirt alone would ask a container's programs to end first."""
    libvirt = api()
    try:
        if domain.OSType() == "exe":
            domain.sendProcessSignal(1, libvirt.VIR_DOMAIN_PROCESS_SIGNAL_KILL)
            wait_for(lambda: not domain.isActive(), 2.0, awaited=f"{domain.name()} to be off")
    except libvirt.libvirtError:
        debug.handled()  # it has ended already
    try:
        domain.destroy()
    except libvirt.libvirtError:
        if domain.isActive():
            raise


def remove(domain: Any) -> None:
    """Power off and undefine, with everything libvirt keeps beside the definition. A domain already gone is fine."""
    libvirt = api()
    try:
        switch_off(domain)
        try:
            domain.undefineFlags(
                libvirt.VIR_DOMAIN_UNDEFINE_NVRAM
                | libvirt.VIR_DOMAIN_UNDEFINE_SNAPSHOTS_METADATA
                | libvirt.VIR_DOMAIN_UNDEFINE_MANAGED_SAVE
                | libvirt.VIR_DOMAIN_UNDEFINE_CHECKPOINTS_METADATA
            )
        except libvirt.libvirtError as error:
            if not gone(error, "VIR_ERR_NO_SUPPORT", "VIR_ERR_INVALID_ARG"):
                raise
            domain.undefine()
    except libvirt.libvirtError as error:
        if not gone(error, "VIR_ERR_NO_DOMAIN"):
            raise


def _rendered(host: Host, inputs: Props) -> str:
    name, disks, nics = inputs["name"], inputs.get("disks", []), inputs.get("networkInterfaces", [])
    for what, asked in (
        *((key, inputs.get(key)) for key in ("coreosIgnition", "qemuAgent")),
        ("scsi", any(disk["scsi"] for disk in disks)),
        ("consoles other than pty", any(console["type"] != "pty" for console in inputs.get("consoles", []))),
    ):
        if asked:
            raise ProviderError(f"Domain {name}: the embedded engine does not implement {what}: use --engine cli")
    tree = domain_xml(
        inputs,
        machine=_canonical(host, inputs),
        volumes={disk["volumeId"]: _volume_ref(host, name, disk["volumeId"]) for disk in disks},
        networks={nic["networkId"]: _network_name(host, name, nic["networkId"]) for nic in nics},
        seed=_seed_path(host, inputs) if inputs.get("cloudinit") else None,
    )
    return render(tree, inputs)


def _volume_ref(host: Host, name: str, key: str) -> VolumeRef:
    volume = host.volume(key)
    if volume is None:
        raise ProviderError(f"Domain {name}: its volume {key} does not exist at {host.uri}")
    format_ = format_of(etree.fromstring(volume.XMLDesc(0)))
    return VolumeRef(volume.storagePoolLookupByVolume().name(), volume.name(), format_)


def _network_name(host: Host, name: str, id_: str) -> str:
    network = find(lambda: host.connection().networkLookupByUUIDString(id_), "VIR_ERR_NO_NETWORK")
    if network is None:
        raise ProviderError(f"Domain {name}: its network {id_} does not exist at {host.uri}")
    return str(network.name())


def _seed_path(host: Host, inputs: Props) -> str:
    volume = host.volume(key_of(inputs["cloudinit"]))
    if volume is None:
        raise ProviderError(
            f"Domain {inputs['name']}: its cloud-init disk {key_of(inputs['cloudinit'])} does not exist at {host.uri}"
        )
    return str(volume.path())


def _canonical(host: Host, inputs: Props) -> str:
    known = machines(host, inputs.get("arch"))
    wanted = inputs.get("machine")
    if wanted is None:
        return known.get("pc", "")
    if wanted not in known:
        raise ProviderError(f"Domain {inputs['name']}: {host.uri} has no machine type {wanted}: see virsh capabilities")
    return known[wanted]
