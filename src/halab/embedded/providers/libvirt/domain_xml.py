"""A domain's XML as pulumi-libvirt 0.5.4 (terraform-provider-libvirt 0.8.1) writes it, from inputs and names.

Pure. What the daemon knows (pools, networks, the machine type behind an alias) comes in as arguments.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from string import ascii_lowercase
from typing import Any

from lxml import etree

from halab.embedded.providers.libvirt.xml import node
from halab.provider import Props

RNG_DEVICE = "/dev/urandom"
SEED_SERIAL = "cloudinit"  # marks the seed's cdrom, so that it is not read back as one of the domain's disks


@dataclass(frozen=True, slots=True)
class VolumeRef:
    """Where a disk's volume lives, and its format ("qcow2", "raw", or "" when the pool does not know)."""

    pool: str
    name: str
    format: str


def domain_xml(
    inputs: Props,
    *,
    machine: str = "",
    volumes: Mapping[str, VolumeRef] | None = None,
    networks: Mapping[str, str] | None = None,
    seed: str | None = None,
) -> etree._Element:
    """<domain>. `machine` is the canonical machine type or "" for the daemon's choice; `volumes` by volume id, network
    names by network id; `seed` the path of the seed image. Every interface has its MAC."""
    tree = node(
        "domain",
        node("name", inputs["name"]),
        *([node("description", inputs["description"])] if inputs.get("description") else []),
        node("memory", str(inputs["memory"]), unit="MiB"),
        node("vcpu", str(inputs["vcpu"])),
        _os(inputs, machine),
        node("features", node("pae"), node("acpi"), node("apic")),
        node("cpu", **_present(mode=inputs.get("cpu", {}).get("mode"))),
        type=inputs["type"],
    )
    devices = node("devices")
    if inputs.get("emulator"):
        devices.append(node("emulator", inputs["emulator"]))
    for letter, disk in zip(ascii_lowercase, inputs.get("disks", []), strict=False):
        devices.append(_disk(f"vd{letter}", (volumes or {})[disk["volumeId"]]))
    if seed is not None:
        devices.append(seed_disk(seed))
    devices.extend(_filesystem(filesystem) for filesystem in inputs.get("filesystems", []))
    for nic in inputs.get("networkInterfaces", []):
        mac = node("mac", address=nic["mac"].upper())
        source = node("source", network=(networks or {})[nic["networkId"]])
        devices.append(node("interface", mac, source, node("model", type="virtio"), type="network"))
    for console in inputs.get("consoles", []):  # without a type, as pulumi-libvirt writes a pty: stylesheets match that
        target = _present(type=console.get("targetType"), port=console["targetPort"])
        devices.append(node("console", node("target", **target)))
    devices.append(node("channel", node("target", type="virtio", name="org.qemu.guest_agent.0"), type="unix"))
    screen = inputs.get("graphics", {})
    listen = [node("listen", type=screen["listenType"], address=screen["listenAddress"])] if screen else []
    automatic = "yes" if screen.get("autoport", True) else "no"
    devices.append(node("graphics", *listen, type=screen.get("type", "spice"), autoport=automatic))
    devices.append(node("rng", node("backend", RNG_DEVICE, model="random"), model="virtio"))
    tree.append(devices)
    return tree


def command_line(cmdlines: list[dict[str, str]]) -> str:
    """The kernel command line of the `cmdlines` input: every argument, sorted; the key "_" holds bare flags."""
    return " ".join(sorted(str(v) if k == "_" else f"{k}={v}" for line in cmdlines for k, v in line.items()))


def split_command_line(text: str) -> list[dict[str, str]]:
    """The `cmdlines` shape of a kernel command line: a new map at each repeated key, bare flags last under "_"."""
    lines: list[dict[str, str]] = []
    current: dict[str, str] = {}
    flags = []
    for word in text.split():
        key, equals, value = word.partition("=")
        if not equals:
            flags.append(word)
            continue
        if key in current:
            lines.append(current)
            current = {}
        current[key] = value
    return [*lines, *([current] if current else []), *([{"_": " ".join(flags)}] if flags else [])]


def _os(inputs: Props, machine: str) -> etree._Element:
    kind = node("type", "hvm", **_present(arch=inputs.get("arch"), machine=machine))
    cmdline = command_line(inputs.get("cmdlines", []))
    boot = _present(kernel=inputs.get("kernel"), initrd=inputs.get("initrd"), cmdline=cmdline)
    return node("os", kind, *(node(tag, text) for tag, text in boot.items()))


def _disk(device: str, volume: VolumeRef) -> etree._Element:
    driver = node("driver", name="qemu", type="qcow2" if volume.format == "qcow2" else "raw")
    source = node("source", pool=volume.pool, volume=volume.name)
    return node("disk", driver, source, node("target", dev=device, bus="virtio"), type="volume", device="disk")


def seed_disk(path: str) -> etree._Element:
    """The cdrom with the seed: the last device of the one IDE controller of an i440FX machine."""
    return node(
        "disk",
        node("driver", name="qemu", type="raw"),
        node("source", file=path),
        node("target", dev="hdd", bus="ide"),
        node("serial", SEED_SERIAL),
        type="file",
        device="cdrom",
    )


def _filesystem(filesystem: Props) -> etree._Element:
    source, target = node("source", dir=filesystem["source"]), node("target", dir=filesystem["target"])
    readonly = [node("readonly")] if filesystem["readonly"] else []
    return node("filesystem", source, target, *readonly, type="mount", accessmode=filesystem["accessmode"])


def _present(**attributes: Any) -> dict[str, str]:
    return {name: value for name, value in attributes.items() if value}
