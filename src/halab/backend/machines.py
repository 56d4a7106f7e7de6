"""The VMs, containers and hypervisor daemons that run on this host, whoever owns them, read from /proc."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from halab.debug import ignoring
from halab.host import budget
from halab.host.processes import Mount, argv_of, parse_mountinfo, pids, role_of

_PAGE_SIZE = os.sysconf("SC_PAGE_SIZE")
_MIB_PER_UNIT = {"k": 1 / 1024, "m": 1, "g": 1024}
_DAEMONS = ("holder", "libvirtd", "virtlogd", "fence_virtd")


@dataclass(frozen=True, slots=True)
class Running:
    """The process of a VM or a container, or a daemon of an embedded hypervisor."""

    pid: int
    #: The name of the VM or container; "" for a daemon.
    domain: str
    #: MiB that the VM or container was given.
    memory: int
    #: MiB that an emulated VM may use for translated code.
    translations: int
    #: Bytes that it uses now.
    rss: int
    #: The folder of the stack whose embedded hypervisor runs it; None under a system libvirtd.
    root: Path | None
    container: bool = False

    @property
    def most_memory(self) -> int:
        """The most MiB that the VM or container can take of the host."""
        return self.memory + self.translations + budget.QEMU_OVERHEAD

    @property
    def reserved_memory(self) -> int:
        """The MiB that are kept free for it when another cloud asks for room."""
        return budget.memory_of_container(self.memory, self.rss) if self.container else self.most_memory


def running() -> list[Running]:
    """Root sees all of them. Other users see the VMs, but not which stack each belongs to."""
    own_mounts = parse_mountinfo(Path("/proc/self/mountinfo").read_text(errors="replace"))
    roots_by_namespace: dict[int, Path | None] = {}
    processes = []
    for pid in pids():
        with ignoring(OSError):  # It has ended meanwhile.
            if process := _describe(pid, own_mounts, roots_by_namespace):
                processes.append(process)
    return processes


def peak(pid: int) -> int:
    """The most bytes that a VM's process has ever had. For a container: what it has now. 0 if it has ended."""
    with ignoring(OSError):
        if Path(f"/proc/{pid}/comm").read_text().strip() == "libvirt_lxc":
            return _container_usage(pid)
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith("VmHWM:"):
                return int(line.split()[1]) * 1024
    return 0


def root_of(mountinfo: str, own_mounts: Sequence[Mount]) -> Path | None:
    """The folder of the stack whose embedded hypervisor runs the process with these mounts, or None.

    Such a process has the stack's `run` folder as its /run. `own_mounts` translate that into a path of this process.
    """
    for mount in parse_mountinfo(mountinfo):
        source = Path(mount.source.removesuffix("//deleted"))
        folder = source.parent
        if mount.target != "/run" or source.name != "run" or folder.parent.name != "stacks":
            continue
        for own in own_mounts:
            if own.device == mount.device and folder.is_relative_to(own.source):
                return Path(own.target) / folder.relative_to(own.source)
    return None


def sizes(argv: Sequence[str]) -> tuple[int, int]:
    """The MiB of memory and of translated code that QEMU's command line allows.

    They stand there as `-m size=3145728k` and `-accel tcg,tb-size=768`.
    """
    memory = 0
    translations = 0
    for flag, value in pairwise(argv):
        parts = value.split(",")
        settings = {name: setting for name, _, setting in (part.partition("=") for part in parts)}
        if flag == "-m":
            memory = _mib(settings.get("size") or parts[0])
        elif flag == "-accel" and "tb-size" in settings:
            translations = _mib(settings["tb-size"])
    return memory, translations


def _describe(pid: int, own_mounts: Sequence[Mount], roots_by_namespace: dict[int, Path | None]) -> Running | None:
    argv = argv_of(pid)
    role, _, domain = role_of(argv).partition(":")
    if role not in ("qemu", "lxc", *_DAEMONS):
        return None
    root = _root(pid, own_mounts, roots_by_namespace)
    if root is None and role != "qemu":
        return None
    if root and role == "lxc":
        definition = (root / "etc" / "lxc" / f"{domain}.xml").read_text()
        kib = re.search(r"<memory unit='KiB'>(\d+)", definition)
        limit = int(kib[1]) // 1024 if kib else 0
        return Running(pid, domain, limit, 0, _container_usage(pid), root, container=True)
    memory, translations = sizes(argv)
    resident_pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    return Running(pid, domain, memory, translations, resident_pages * _PAGE_SIZE, root)


def _root(pid: int, own_mounts: Sequence[Mount], roots_by_namespace: dict[int, Path | None]) -> Path | None:
    with ignoring(PermissionError):
        namespace = os.stat(f"/proc/{pid}/ns/mnt").st_ino
        if namespace not in roots_by_namespace:
            mountinfo = Path(f"/proc/{pid}/mountinfo").read_text(errors="replace")
            roots_by_namespace[namespace] = root_of(mountinfo, own_mounts)
        return roots_by_namespace[namespace]
    return None


def _container_usage(pid: int) -> int:
    """The bytes that the programs in the process's control group use. The page cache is shared, and does not count."""
    groups = dict(line.split(":", 2)[1:] for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines())
    folder = f"/memory{groups['memory']}" if "memory" in groups else groups[""]
    statistics = Path(f"/sys/fs/cgroup{folder}/memory.stat").read_text()
    return sum(map(int, re.findall(r"^(?:rss|anon|shmem) (\d+)$", statistics, re.MULTILINE)))


def _mib(size: str) -> int:
    factor = _MIB_PER_UNIT.get(size[-1:].lower())
    return int(float(size[:-1]) * factor) if factor else int(size)
