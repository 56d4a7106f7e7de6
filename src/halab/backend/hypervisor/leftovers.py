"""Finds the files and mounts that a stack's hypervisor has left on the host, and removes its control groups."""

from __future__ import annotations

import os
import time
from functools import partial
from pathlib import Path

from halab.backend.hypervisor.paths import Paths
from halab.debug import ignoring
from halab.host.processes import argv_of, parse_mountinfo
from halab.host.waiting import wait_for

_GROUPS = Path("/sys/fs/cgroup")


def files(paths: Paths) -> list[str]:
    """A line for each file and folder of the stack's hypervisor that exists."""
    patterns = (
        ("socket", paths.run, "libvirt/**/*-sock*"),
        ("pid file", paths.run, "*.pid"),
        ("domain", paths.etc, "qemu/*.xml"),
        ("domain", paths.etc, "lxc/*.xml"),
        ("network", paths.etc, "qemu/networks/*.xml"),
        ("pool", paths.etc, "storage/*.xml"),
        ("volume", paths.pool, "*"),
        ("volume", paths.pool, "*/*"),
        ("nvram", paths.lib, "qemu/nvram/*"),
        ("saved domain", paths.lib, "qemu/save/*"),
        ("lease", paths.lib, "dnsmasq/*"),
        ("key", paths.keys, "*"),
        ("fencing", paths.fence, "*"),
    )
    lines = [
        f"{kind} {path}"
        for kind, folder, pattern in patterns
        for path in sorted(folder.glob(pattern))
        if not path.is_dir()
    ]
    lines += [f"folder {folder}" for folder in paths.folders if folder.exists()]
    return lines


def drop_groups() -> None:
    """Remove the containers' control groups that libvirt leaves behind.

    It misses those of containers that ended while no libvirtd ran. It also misses those that container/start.sh makes
    in a cgroup2 tree beside cgroup1.
    """
    deadline = time.monotonic() + 30  # killed processes stay in their group until they get a processor to end on
    for groups in (_GROUPS, *_GROUPS.glob("*/")):
        for group in groups.glob("machine/lxc-*-halab-*.libvirt-lxc"):
            wait_for(partial(_remove_unless_used, group), deadline - time.monotonic(), awaited=f"{group} to be empty")
        with ignoring(OSError):
            os.rmdir(groups / "machine")


def _remove_unless_used(group: Path) -> bool:
    """Try to remove a container's control group. Returns True if it is gone, or if its container still runs.

    The group's name has the pid of the container's start.sh or libvirt_lxc. A pid can be reused, so the command line of
    that process is checked.
    """
    with ignoring(OSError):
        if "--name" in argv_of(int(group.name.split("-")[1])):
            return True
    for folder, _folders, _files in os.walk(group, topdown=False):
        with ignoring(OSError):
            os.rmdir(folder)
    return not group.exists()


def mounts(paths: Paths) -> list[str]:
    """A line for each mount below the stack's folder, as this process sees it."""
    root = str(paths.root)
    table = parse_mountinfo(Path("/proc/self/mountinfo").read_text(errors="replace"))
    return [f"mount {mount.target}" for mount in table if mount.target == root or mount.target.startswith(root + "/")]
