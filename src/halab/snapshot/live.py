"""The libvirt objects of one cloud. Its nodes are suspended, saved, restored and resumed all together."""

from __future__ import annotations

import json
import re
import signal
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from lxml import etree

from halab import children
from halab.backend.hypervisor import INSIDE_POOL
from halab.backend.hypervisor.links import links
from halab.components.variant import Role
from halab.embedded.providers.libvirt.domain import remove, switch_off, switch_on
from halab.embedded.providers.libvirt.domain_live import paused, set_paused
from halab.embedded.providers.libvirt.host import Host, api, define, find
from halab.embedded.providers.libvirt.network import stop_bridgeless
from halab.errors import HalabError, again
from halab.host.waiting import wait_for
from halab.snapshot.storage import ram

#: What libvirt calls a file that it has qemu write RAM into.
_OUTGOING = "libvirt-outgoing-migrate"
_JOB_TIMEOUT = 120.0
#: The first libvirt whose save images may be sparse files written by qemu itself.
_SPARSE_SINCE = 11_002_000
_FORMAT = "image_format"


class Live:
    """The objects whose names begin with `prefix`. `pools` is where this process finds libvirt's pools."""

    def __init__(self, host: Host, prefix: str, pools: Path) -> None:
        self._libvirt = api()
        self._connection = host.connection()
        self._prefix = prefix
        self._pools = pools

    def here(self, seen: Path) -> Path:
        """A path in the hypervisor's pools as this process sees it."""
        return self._pools / seen.relative_to(INSIDE_POOL)

    # What there is.

    def domains(self) -> dict[str, Any]:
        """Node to its domain: those whose names only this cloud's VMs have."""
        name = re.compile(rf"{re.escape(self._prefix)}-((?:{'|'.join(Role)})-[0-9]+)")
        found = ((name.fullmatch(domain.name()), domain) for domain in self._connection.listAllDomains())
        return {match[1]: domain for match, domain in sorted(found, key=lambda one: one[1].name()) if match}

    def states(self) -> dict[str, str]:
        """Node to "running", "paused", "off" or libvirt's number for anything else."""
        lv = self._libvirt
        words = {
            lv.VIR_DOMAIN_RUNNING: "running",
            lv.VIR_DOMAIN_BLOCKED: "running",
            lv.VIR_DOMAIN_SHUTOFF: "off",
            lv.VIR_DOMAIN_CRASHED: "off",
        }
        return {
            node: "paused" if paused(domain) else words.get(state := domain.state()[0], str(state))
            for node, domain in self.domains().items()
        }

    def definition(self, node: str) -> str:
        flags = self._libvirt.VIR_DOMAIN_XML_INACTIVE | self._libvirt.VIR_DOMAIN_XML_SECURE
        return str(self.domains()[node].XMLDesc(flags))

    def memory(self) -> int:
        """MiB of all VMs."""
        return int(sum(domain.maxMemory() for domain in self.domains().values())) // 1024

    def networks(self) -> dict[str, str]:
        """Name to definition."""
        flag = self._libvirt.VIR_NETWORK_XML_INACTIVE
        found = (one for one in self._connection.listAllNetworks() if one.name().startswith(f"{self._prefix}-"))
        return {one.name(): one.XMLDesc(flag) for one in found}

    def pool(self) -> str:
        """The definition of the cloud's pool. Raises HalabError where it has none."""
        found = find(lambda: self._connection.storagePoolLookupByName(self._prefix), "VIR_ERR_NO_STORAGE_POOL")
        if found is None:
            raise HalabError(f"there is no storage pool {self._prefix}: ./halab up makes it")
        return str(found.XMLDesc(self._libvirt.VIR_STORAGE_XML_INACTIVE))

    # All VMs at once.

    def each[T](self, what: str, nodes: Iterable[str], do: Callable[[str, Any], T]) -> dict[str, T]:
        """`do(node, domain)` for all nodes at once; every one is waited for. Raises HalabError naming who failed."""
        domains, wanted = self.domains(), list(nodes)
        if not wanted:
            return {}
        if missing := [node for node in wanted if node not in domains]:
            raise HalabError(f"{what}: there is no node {', '.join(missing)}")
        with _deferring_signals(), ThreadPoolExecutor(len(wanted)) as pool:
            begun = {node: pool.submit(do, node, domains[node]) for node in wanted}
        failed = {node: error for node, one in begun.items() if (error := one.exception())}
        for node, error in failed.items():
            if not isinstance(error, self._libvirt.libvirtError):
                raise error
            said = error.get_error_message()
            raise HalabError(f"{what} of {node}: {said}; {again(said)}")
        return {node: one.result() for node, one in begun.items()}

    def suspend(self, nodes: Iterable[str]) -> None:
        self.each("suspending", nodes, lambda _, domain: set_paused(domain, paused=True))

    def resume(self, nodes: Iterable[str]) -> None:
        self.each("resuming", nodes, lambda _, domain: set_paused(domain, paused=False))

    def start(self, nodes: Iterable[str]) -> None:
        """Boot VMs that are off."""
        self.each("starting", nodes, lambda _, domain: switch_on(domain))

    def save_ram(self, folder: Path, nodes: Iterable[str]) -> None:
        """Each VM's RAM and devices into `ram.image`; the VMs are off then. They are to be paused."""
        flags = self._libvirt.VIR_DOMAIN_SAVE_PAUSED

        def save(node: str, domain: Any) -> None:
            path = str(ram.image(folder, node))
            if self._sparse:
                domain.saveParams({"file": path, _FORMAT: "sparse"}, flags)
            else:
                domain.saveFlags(path, None, flags)

        self.each("saving RAM", nodes, save)

    def load_ram(self, folder: Path, nodes: Iterable[str]) -> None:
        """VMs that are off, as `save_ram` saved them, paused."""
        flags, secure = self._libvirt.VIR_DOMAIN_SAVE_PAUSED, self._libvirt.VIR_DOMAIN_SAVE_IMAGE_XML_SECURE

        def load(node: str, _: Any) -> None:
            path = str(ram.image(folder, node))
            xml = _restorable(self._connection.saveImageGetXMLDesc(path, secure))
            self._connection.restoreFlags(path, xml, flags)

        self.each("restoring RAM", nodes, load)

    @property
    def _sparse(self) -> bool:
        return bool(self._connection.getLibVersion() >= _SPARSE_SINCE)

    def abandon_jobs(self) -> None:
        """Abort the saves of a dead process or libvirtd; a VM whose save is incomplete stays as it was.

        Raises HalabError if libvirt does not end them.
        """
        libvirt = self._libvirt

        def idle(domain: Any) -> bool:
            try:
                if not domain.isActive() or domain.OSType() == "exe":  # libvirt saves no container
                    return True
                if domain.jobInfo()[0] != libvirt.VIR_DOMAIN_JOB_NONE:
                    domain.abortJob()
                    return False
                self._close_images(domain)
            except libvirt.libvirtError:
                if not self._connection.isAlive():
                    raise
                return False
            return True

        for node, domain in self.domains().items():
            if not wait_for(partial(idle, domain), _JOB_TIMEOUT, awaited=f"the end of a job of {domain.name()}"):
                raise HalabError(
                    f"{node}: libvirt is still saving it after {_JOB_TIMEOUT:.0f} s; run the command again"
                )

    def _close_images(self, domain: Any) -> None:
        """Have qemu forget the files of a save whose libvirtd died: the next one may give the next file the same number
        (libvirt 11.3), and qemu would write RAM into the old file. Waits for a VM that libvirtd takes up again.
        """
        ask = api("libvirt_qemu").qemuMonitorCommand
        for one in json.loads(ask(domain, json.dumps({"execute": "query-fdsets"}), 0))["return"]:
            if any(file.get("opaque", "").startswith(_OUTGOING) for file in one["fds"]):
                ask(domain, json.dumps({"execute": "remove-fd", "arguments": {"fdset-id": one["fdset-id"]}}), 0)

    # Making it what a snapshot says.

    def clear(self, kept: Iterable[str]) -> None:
        """Power off all nodes, and undefine those that are not in `kept`."""
        domains = self.domains()
        self.each("switching off", domains, lambda _, domain: switch_off(domain))
        for node in domains.keys() - set(kept):
            remove(domains[node])

    def define_networks(self, networks: Mapping[str, str], prefix: Sequence[str]) -> None:
        """These networks run, as defined, on their bridges. No VM may be on one that is otherwise.

        `prefix` runs a command in the namespace of their bridges.
        """
        flag = self._libvirt.VIR_NETWORK_XML_INACTIVE
        there = links(prefix)
        for name, xml in networks.items():
            found = find(lambda name=name: self._connection.networkLookupByName(name), "VIR_ERR_NO_NETWORK")  # type: ignore[misc]
            same = found is not None and found.XMLDesc(flag) == xml
            if found is not None:
                stop_bridgeless(found, there)
            self._run(found, same, self._connection.networkDefineXML, xml)

    def define_pool(self, xml: str) -> None:
        """The pool is defined with that identity, runs, and knows what is in its folder."""
        found = find(lambda: self._connection.storagePoolLookupByName(self._prefix), "VIR_ERR_NO_STORAGE_POOL")
        same = found is not None and found.UUIDString() == uuid_of(xml)
        self._run(found, same, self._connection.storagePoolDefineXML, xml).refresh()

    def _run(self, found: Any, same: bool, define: Callable[[str], Any], xml: str) -> Any:
        """A network or pool that runs: the one found if it is the `same`, else one made anew in its place."""
        if not same:
            if found is not None:
                if found.isActive():
                    found.destroy()
                found.undefine()
            found = define(xml)
            found.setAutostart(1)
        if not found.isActive():
            found.create()
        return found

    def define_domains(self, definitions: Mapping[str, str]) -> None:
        """Node to definition; one of that name with another identity is replaced. The VMs are to be off."""
        for node, domain in self.domains().items():
            if node in definitions and domain.UUIDString() != uuid_of(definitions[node]):
                remove(domain)
        with ThreadPoolExecutor() as at_once:
            list(at_once.map(partial(define, self._connection), definitions.values()))


@contextmanager
def _deferring_signals() -> Iterator[None]:
    """Ctrl-C and SIGTERM take effect after the block: an operation on a node must not outlive the cleanup."""
    came: list[int] = []
    with children.handling(lambda number, _frame: came.append(number), signal.SIGINT, signal.SIGTERM):
        yield
    for one in came[:1]:
        signal.raise_signal(one)


def _restorable(xml: str) -> str:
    """A domain whose disk layers and security labels libvirt works out by itself. A fork has no AppArmor label.

    A libvirtd that was restarted while the VM ran (11.3) has written the layers into the RAM image as they were before
    the disks were frozen, and would skip the newest layer: the guest would see its disk as it was a save earlier.
    """
    domain = etree.fromstring(xml)
    for label in domain.findall("seclabel"):
        domain.remove(label)
    for disk in domain.iterfind("devices/disk"):
        for layers in disk.findall("backingStore"):
            disk.remove(layers)
    return str(etree.tostring(domain, encoding="unicode"))


def uuid_of(xml: str) -> str:
    return etree.fromstring(xml).findtext("uuid", "")


def pool_folder(xml: str) -> Path:
    """The folder of a pool, as its hypervisor sees it."""
    return Path(etree.fromstring(xml).findtext("target/path") or "/")


def disks(xml: str, pool: Path) -> tuple[str, ...]:
    """The names in the pool's folder of the disks that a domain writes. Raises HalabError for one that is elsewhere."""
    found = []
    for disk in etree.fromstring(xml).findall("devices/disk"):
        source = disk.find("source")
        if disk.get("device", "disk") != "disk" or disk.find("readonly") is not None or source is None:
            continue
        path = Path(source.get("file", ""))
        if path.parent != pool:
            raise HalabError(f"the disk {source.attrib} is not in {pool}: only halab's own disks can be saved")
        found.append(path.name)
    return tuple(found)
