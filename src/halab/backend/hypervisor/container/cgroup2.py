"""`cgroup2.py PID` gives a container on a cgroup2 host a power switch, and no swap. PID becomes its libvirt_lxc.

libvirt switches a container off by sending SIGTERM to each process, starting with those in the container's top group.
This process waits in that group. Its real-time priority lets it run before libvirtd sends the next signal, and it has
the kernel kill all processes at once, so no service announces a shutdown. It runs without halab's modules.
"""

import os
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path


def _group(pid: str) -> Path:
    """The container's group, once libvirt has moved the process into it. Raises OSError if the start has failed."""
    while not (name := Path(f"/proc/{pid}/cgroup").read_text().split("0::")[1].strip()).endswith(".libvirt-lxc"):
        time.sleep(0.05)
    return Path(f"/sys/fs/cgroup{name}")


def main(pid: str) -> None:
    os.closerange(0, 65536)
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    group = _group(pid)
    with suppress(OSError):  # a kernel without swap accounting has no such file
        (group / "memory.swap.max").write_text("0")
    (group / "cgroup.procs").write_text("0")
    switch = os.open(group / "cgroup.kill", os.O_WRONLY)
    with suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    signal.sigwait({signal.SIGTERM})
    os.write(switch, b"1")


if __name__ == "__main__" and os.fork() == 0:
    main(sys.argv[1])
