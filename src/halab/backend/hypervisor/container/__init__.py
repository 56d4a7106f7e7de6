"""The programs that start a container of libvirt's LXC driver, and whether this host can run them."""

from __future__ import annotations

import os
import shlex
import sys
from functools import cache
from pathlib import Path

from halab import children
from halab.backend.hypervisor.paths import Paths
from halab.backend.hypervisor.programs import are_own

_HERE = Path(__file__).parent
#: The program that supervises a container.
_EMULATOR = "/usr/lib/libvirt/libvirt_lxc"
#: The cgroup controllers that libvirt requires for a container.
_CONTROLLERS = ("memory", "devices", "cpuacct")


def programs(paths: Paths) -> dict[str, bytes]:
    """The content of each script that starts a container, by its name.

    They are copied into the stack's folder, so that a fenced node can restart even if the checkout is gone.
    """
    settings = {
        "HALAB_ROOT": os.path.realpath(paths.root),
        "PYTHON": "/usr/bin/python3" if are_own(paths) else os.path.realpath(sys.executable),
        "EMULATOR": _EMULATOR,
    }
    text = "".join(f"{name}={shlex.quote(path)}\n" for name, path in settings.items())
    names = ("start.sh", "init.sh", "mount-shared.sh", "cpuset.sh", "idmap.py", "cgroup2.py")
    return {"settings": text.encode(), **{name: (_HERE / name).read_bytes() for name in names}}


@cache
def lacking(images: Path, state: Path) -> str:
    """Why this host cannot run containers, or "" if it can.

    It tries their mounts in the folders `images` and `state`, which must exist.
    """
    if os.geteuid() != 0:
        return "not root"
    if not Path("/dev/fuse").exists():
        return "no /dev/fuse"
    groups = (line.split() for line in Path("/proc/cgroups").read_text().splitlines()[1:])
    if disabled := [name for name, *_, enabled in groups if enabled == "0" and name in _CONTROLLERS]:
        return f"the kernel has no cgroup {disabled[0]}"
    if not any(os.access(folder, os.W_OK) for folder in ("/sys/fs/cgroup", "/sys/fs/cgroup/memory")):
        return "/sys/fs/cgroup is read-only"
    trial = children.ask(["unshare", "--mount", "sh", _HERE / "trial.sh", sys.executable, images, state])
    if not trial.returncode:
        return ""
    return trial.stderr.strip().partition("\n")[0] or "a container's mounts fail"
