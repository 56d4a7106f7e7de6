"""Checks that an imported snapshot names nothing on this host but its own pool. Each raises ForeignError.

libvirt acts as root on the paths in definitions, disk headers and RAM images, and a restore empties the pool's folder.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from pathlib import Path

from lxml import etree

from halab.backend.hypervisor.paths import INSIDE_POOL
from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.snapshot import state
from halab.snapshot.live import pool_folder
from halab.snapshot.manifest import Manifest
from halab.snapshot.storage import disks, folders, ram
from halab.snapshot.transfer.unpack import ForeignError
from halab.stack.workspace import DESCRIPTION

_NAME = r"[a-z0-9][a-z0-9._~-]{0,200}"
_FILES = {state.STATE, state.PASSPHRASE, state.SEED, DESCRIPTION}
_IMAGE = re.compile(r"/[^<>'\"&]*/[a-z][a-z0-9.-]*-root-[0-9a-f]{12}-[0-9]+/root")
#: The host's paths in the definitions of halab's own nodes, by element.
_HOST_PATHS = {
    "emulator": r"/usr/bin/(qemu-system-x86_64|kvm)|/etc/libvirt/(hooks/)?container/start\.sh",
    "char": "/dev/net/tun",
    "backend": "/dev/u?random",
    "partition": "/machine",
}
#: Elements whose paths are inside the node.
_INSIDE = {"init", "cmdline"}
_DEVICES = {
    *("emulator", "controller", "input", "memballoon", "rng", "watchdog", "audio none", "disk file"),
    *("filesystem mount", "interface network", "serial pty", "console pty", "hostdev misc"),
}
_ID_MAP = [(kind, {"start": "0", "target": "1879048192", "count": "65536"}) for kind in ("uid", "gid")]
_OWN = "{urn:halab:owner}"


def manifest(found: Manifest, topology: Topology) -> None:
    pool, domains = INSIDE_POOL / topology.prefix, {node.name: node.domain for node in topology.nodes}
    _require(found.cloud == topology.stack.cloud, f"the cloud {found.cloud!r} is not that of its stack file")
    _require(found.host.domain_type in set(NodeKind), f"its nodes are of the type {found.host.domain_type!r}")
    _require(found.files.keys() >= _FILES, "its state or its keys are missing")
    _match(f"(pool|ram)/{_NAME}", found.files.keys() - _FILES)
    _match(_NAME, (*found.layers, *found.layers.values()))
    _match(_IMAGE.pattern, images := set(map(str, folders.images(found))))
    _require(pool_folder(found.pool) == pool and _parse(found.pool, pool).get("type") == "dir", "its pool is elsewhere")
    for xml in found.networks.values():
        _parse(xml, pool)
    for node, guest in found.guests.items():
        _require(node in domains, f"the node {node!r} is not in its stack file")
        _domain(guest.xml, domains[node], found, images)


def machines(folder: Path, found: Manifest) -> None:
    """The unpacked disks and RAM images of VMs."""
    pool = pool_folder(found.pool)
    own = {"", *(str(pool / path.name) for path in folder.glob("pool/*"))}
    for path in folder.glob("pool/*"):
        if head := disks.header(path):
            _require(head.backing in own and not head.external, f"the disk {path.name} refers to a file of the host")
    for node, guest in found.guests.items():
        if found.power.get(node) != "off":
            name = etree.fromstring(guest.xml).findtext("name", "")
            _domain(ram.definition(ram.image(folder / "ram", node)), name, found, ())


def container(folder: Path) -> None:
    """An unpacked container. The host mounts on the entries of its folder, and changes their owner."""
    for path in folder.iterdir():
        _require(path.is_dir() and not path.is_symlink(), f"{path.name!r} of {folder.name} is not a folder")


def _domain(xml: str, name: str, found: Manifest, images: Collection[str]) -> None:
    pool = pool_folder(found.pool)
    domain = _parse(xml, pool, images)
    _require((domain.findtext("name"), domain.get("type")) == (name, found.host.domain_type), f"{name} is misnamed")
    for device in domain.iterfind("devices/*"):
        kind = f"{device.tag} {device.get('type')}"
        _require(device.tag in _DEVICES or kind in _DEVICES, f"{name} has the device {kind!r}")
    if not found.kind.has_own_kernel:
        ids = [(entry.tag, dict(entry.items())) for entry in domain.iterfind("idmap/*")]
        _require(ids == _ID_MAP, f"{name} would run with the host's user ids")
        roots = [root.get("path") for root in domain.iter(f"{_OWN}root")]
        _require(roots == [f"{pool}/{name}/root"], f"the root of {name} is elsewhere")


def _parse(xml: str, pool: Path, images: Collection[str] = ()) -> etree._Element:
    """A definition without libvirt's extensions, which pass arguments to programs, and without foreign paths."""
    _require("<!" not in xml and "<?" not in xml, "a definition has declarations or comments")
    tree, folder = etree.fromstring(xml), re.escape(str(pool))
    own = rf"{folder}(/{_NAME}|/{_NAME}-[0-9]+/root)?|/var/log/libvirt/qemu/{_NAME}-console\.log"
    for element in tree.iter():
        tag = str(element.tag).removeprefix(_OWN)
        _require("{" not in tag, f"a definition has the extension {tag!r}")
        for key, value in (("", (element.text or "").strip()), *element.items()):
            if tag in _INSIDE or (tag, key) == ("target", "dir") or (key == "image" and value in images):
                continue
            if "/" in str(value) or (value and key in ("file", "dir", "path", "shared", "seed")):
                _match(_HOST_PATHS.get(tag, own), [str(value)])
    return tree


def _match(pattern: str, paths: Iterable[str]) -> None:
    for path in paths:
        _require(re.fullmatch(pattern, path), f"the path {path!r} is outside of the stack's folder")


def _require(condition: object, problem: str) -> None:
    if not condition:
        raise ForeignError(problem)
