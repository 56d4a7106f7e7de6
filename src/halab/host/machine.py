"""The machine this process runs on, as /proc and /sys tell."""

from __future__ import annotations

import os
import platform
import resource
from pathlib import Path

from halab import debug

#: MiB of address space for a thread: its stack, and its share of malloc's arenas.
_THREAD = 24
_CGROUP_LIMITS = ("/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes")


def meminfo(name: str) -> int:
    """MiB of a line of /proc/meminfo (proc(5)). Raises KeyError for a name that is not in it."""
    for line in Path("/proc/meminfo").read_text().splitlines():
        if line.startswith(f"{name}:"):
            return int(line.split()[1]) >> 10
    raise KeyError(name)


def memory_limit() -> tuple[int, str] | None:
    """The limit of the control group this process is in: MiB, and the file that says so. None where there is none.

    cgroup v2 says "max" for none, v1 a number that no memory reaches.
    """
    for name in _CGROUP_LIMITS:
        try:
            text = Path(name).read_text().strip()
        except OSError:
            debug.handled()
            continue
        return (int(text) >> 20, name) if text.isdigit() and int(text) < 1 << 60 else None
    return None


def thread_limit() -> tuple[int, str] | None:
    """The lowest limit on the threads of this process and its children, and what sets it. None where there is none."""
    own = resource.getrlimit(resource.RLIMIT_NPROC)[0]
    limits = [(own, "ulimit -u")] if os.getuid() != 0 and own != resource.RLIM_INFINITY else []
    if (addresses := resource.getrlimit(resource.RLIMIT_AS)[0]) != resource.RLIM_INFINITY:
        limits.append(((addresses >> 20) // _THREAD, f"ulimit -v, at {_THREAD} MiB each"))
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controller, group = line.split(":", 2)
        for above in (Path(group), *Path(group).parents) if controller in ("", "pids") else ():
            file = Path(f"/sys/fs/cgroup/{controller}{above}/pids.max")
            with debug.ignoring(OSError, ValueError):
                limits.append((int(file.read_text()), str(file)))
    return min(limits, default=None)


def cpu_model() -> str:
    """The processor's name, or its architecture where /proc/cpuinfo has none."""
    for line in Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            return line.partition(":")[2].strip()
    return platform.machine()
