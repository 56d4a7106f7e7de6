"""What of a stack's hypervisor is still on the host when nothing of it runs."""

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
    """What is stored of the stack, a line each."""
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
    found = [
        f"{kind} {path}"
        for kind, folder, pattern in patterns
        for path in sorted(folder.glob(pattern))
        if not path.is_dir()
    ]
    found += [f"folder {folder}" for folder in paths.folders if folder.exists()]
    return found


def drop_groups() -> None:
    """Remove the control groups of containers that ended while no libvirtd was there to see it, and those in a cgroup2
    beside cgroup1, which libvirt does not know (container/start.sh).
    """
    deadline = time.monotonic() + 30  # killed processes stay in their group until they get a processor to end on
    for groups in (_GROUPS, *_GROUPS.glob("*/")):
        for group in groups.glob("machine/lxc-*-halab-*.libvirt-lxc"):
            wait_for(partial(_remove_unless_used, group), deadline - time.monotonic(), awaited=f"{group} to be empty")
        with ignoring(OSError):
            os.rmdir(groups / "machine")


def _remove_unless_used(group: Path) -> bool:
    """False if an unused group remains. Its name has the id of its start.sh or libvirt_lxc, which may be reused."""
    with ignoring(OSError):
        if "--name" in argv_of(int(group.name.split("-")[1])):
            return True
    for folder, _folders, _files in os.walk(group, topdown=False):
        with ignoring(OSError):
            os.rmdir(folder)
    return not group.exists()


def mounts(paths: Paths) -> list[str]:
    """What is mounted in its folders, seen from here, a line each."""
    root = str(paths.root)
    table = parse_mountinfo(Path("/proc/self/mountinfo").read_text(errors="replace"))
    return [f"mount {one.target}" for one in table if one.target == root or one.target.startswith(root + "/")]
