"""The processes of a stack: found by the mount namespace they are in, ended by pidfd.

A process belongs to a stack when /run in its mount namespace is a bind mount of the stack's own `run` folder
(proc(5), mountinfo): no pid file has to be believed, and a reused pid cannot be mistaken. Of a container it is the
first process, with which all others end; its root's mount is named after the stack (container/start.sh).
"""

from __future__ import annotations

import os
import re
import select
import signal
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path

from halab import debug, syscalls

_OCTAL = re.compile(r"\\([0-7]{3})")
_DELETED = "//deleted"


@dataclass(frozen=True, slots=True)
class Process:
    """`role`: "holder", "libvirtd", "virtlogd", "fence_virtd", "dnsmasq", "qemu:<domain>", "lxc:<domain>" (what serves
    a container), "container:<domain>" (its first process) or a program's name.

    `started` is in clock ticks since boot, and with `pid` identifies it; `netns` is an inode number;
    `orphaned` when the folders it was started on have been deleted.
    """

    pid: int
    role: str
    argv: tuple[str, ...]
    started: int
    netns: int
    orphaned: bool


@dataclass(frozen=True, slots=True)
class Mount:
    """One line of mountinfo: device "major:minor", the bind's `source` inside that file system, and the `target`.

    `name`: what the file system was mounted from.
    """

    device: str
    source: str
    target: str
    name: str = ""


def parse_mountinfo(text: str) -> list[Mount]:
    """The lines of /proc/PID/mountinfo (proc(5)); a line that is none is left out."""
    found = []
    for line in text.splitlines():
        fields = line.split(" ")
        if len(fields) > 5:
            name = _unescaped(fields[-2]) if "-" in fields else ""
            found.append(Mount(fields[2], _unescaped(fields[3]), _unescaped(fields[4]), name))
    return found


def _unescaped(field: str) -> str:
    return _OCTAL.sub(lambda match: chr(int(match[1], 8)), field).encode("latin-1", "replace").decode(errors="replace")


def origin_of(folder: Path, mounts: Iterable[Mount]) -> Mount | None:
    """`folder` as a bind mount of it would show in mountinfo: its file system and its path therein (target unset)."""
    best: Mount | None = None
    for mount in mounts:
        inside = folder.is_relative_to(mount.target)
        if inside and (best is None or len(mount.target) >= len(best.target)):
            best = mount
    if best is None:
        return None
    rest = folder.relative_to(best.target)
    return Mount(best.device, str(Path(best.source) / rest), "")


def stack_processes(run: Path) -> list[Process]:
    """Every living process whose /run is the folder `run`, oldest first. As root."""
    here = parse_mountinfo(Path("/proc/self/mountinfo").read_text(errors="replace"))
    origin = origin_of(Path(os.path.realpath(run)), here)
    if origin is None:
        return []
    named = f"halab:{os.path.realpath(run.parent)}:"
    mine: dict[int, tuple[bool, bool, str]] = {}
    found = []
    for pid in pids():
        with debug.ignoring(OSError):
            mntns = os.stat(f"/proc/{pid}/ns/mnt").st_ino
            if mntns not in mine:
                mounts = parse_mountinfo(Path(f"/proc/{pid}/mountinfo").read_text(errors="replace"))
                root = next((one.name for one in reversed(mounts) if one.target == "/"), "")
                container = root.removeprefix(named) if root.startswith(named) else ""
                mine[mntns] = (*_has_run(mounts, origin), container)
            member, orphaned, container = mine[mntns]
            if member:
                found.append(_process(pid, orphaned))
            elif container and _is_first(pid):
                found.append(replace(_process(pid), role=f"container:{container}"))
    return sorted(found, key=lambda process: (process.started, process.pid))


def _is_first(pid: int) -> bool:
    """Whether it is the first process of a pid namespace (proc_pid_status(5), NSpid)."""
    status = Path(f"/proc/{pid}/status").read_text(errors="replace")
    return status.partition("\nNSpid:")[2].partition("\n")[0].endswith("\t1")


def _has_run(mounts: Sequence[Mount], origin: Mount) -> tuple[bool, bool]:
    for mount in mounts:
        source = mount.source.removesuffix(_DELETED)
        if (mount.target, mount.device, source) == ("/run", origin.device, origin.source):
            return True, mount.source.endswith(_DELETED)
    return False, False


def namespace_processes(netns: int) -> list[Process]:
    """Every living process in the network namespace with this inode number."""
    found = []
    for pid in pids():
        with debug.ignoring(OSError):
            if os.stat(f"/proc/{pid}/ns/net").st_ino == netns:
                found.append(_process(pid))
    return found


def processes_with(program: str, argument: str) -> list[Process]:
    """Every living process that is `program` (its argv[0]'s name) with exactly this `argument` on its command line."""
    found = []
    for pid in pids():
        with debug.ignoring(OSError):
            argv = argv_of(pid)
            if argument in argv[1:] and Path(argv[0]).name == program:
                found.append(_process(pid))
    return found


def pids() -> list[int]:
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]


def argv_of(pid: int) -> tuple[str, ...]:
    """The command line as its program sees it, without the words of a loader that runs it (tools/debian/tree.py)."""
    words = Path(f"/proc/{pid}/cmdline").read_bytes().decode(errors="replace").split("\0")[:-1]
    match words:
        case [_, "--inhibit-cache", "--library-path", _, "--argv0", name, _, *arguments]:
            return (name, *arguments)
    return tuple(words)


def _process(pid: int, orphaned: bool = False) -> Process:
    argv = argv_of(pid)
    # the program's name may hold spaces and parentheses: fields are counted from the last one
    fields = Path(f"/proc/{pid}/stat").read_text(errors="replace").rpartition(")")[2].split()
    if fields[0] in {"Z", "X"}:
        raise ProcessLookupError(pid)
    return Process(
        pid=pid,
        role=role_of(argv),
        argv=argv,
        started=int(fields[19]),
        netns=os.stat(f"/proc/{pid}/ns/net").st_ino,
        orphaned=orphaned,
    )


def running(process: Process) -> bool:
    """False also if its id now belongs to another process or thread. Containers use up 32,768 ids within minutes."""
    try:
        return _process(process.pid).started == process.started
    except OSError:
        debug.handled()
        return False


def role_of(argv: tuple[str, ...]) -> str:
    """What a command line is in a stack: see Process."""
    program = Path(argv[0]).name if argv else "?"
    if program.startswith("halab-stack-"):
        return "holder"
    if program.startswith("qemu-system"):
        names = (value for flag, value in pairwise(argv) if flag == "-name")
        guest = next(names, "").split(",")[0].removeprefix("guest=")
        return f"qemu:{guest}" if guest else program
    if program == "libvirt_lxc":
        return f"lxc:{next((value for flag, value in pairwise(argv) if flag == '--name'), '')}"
    return program


def end(find: Callable[[], list[Process]], grace: float, limit: float = 60.0) -> list[Process]:
    """End every process `find` returns, again until it returns none: SIGTERM, after `grace` seconds SIGKILL.

    Returns those still alive after `limit` seconds: in an uninterruptible wait, or without a processor to end on. A
    signal goes to a pidfd opened before the process was verified, so never to a stranger that got its pid.
    """
    deadline = time.monotonic() + limit
    kill_at = time.monotonic() + grace
    while True:
        alive = find()
        now = time.monotonic()
        if not alive or now >= deadline:
            return alive
        until = kill_at if now < kill_at else min(deadline, now + 1.0)
        with ExitStack() as stack:
            waiting = select.poll()
            count = 0
            for process in alive:
                fd = _verified(process, stack)
                if fd is None:
                    continue
                with debug.ignoring(ProcessLookupError):
                    if now < kill_at:
                        syscalls.pidfd_send_signal(fd, signal.SIGTERM)
                        # a stopped process sees no SIGTERM until it is continued
                        syscalls.pidfd_send_signal(fd, signal.SIGCONT)
                    else:
                        syscalls.pidfd_send_signal(fd, signal.SIGKILL)
                waiting.register(fd, select.POLLIN)
                count += 1
            while count and (left := until - time.monotonic()) > 0:
                for fd, _ in waiting.poll(left * 1000):
                    waiting.unregister(fd)
                    count -= 1


def _verified(process: Process, stack: ExitStack) -> int | None:
    with debug.ignoring(OSError):
        fd = syscalls.pidfd_open(process.pid)
        stack.callback(os.close, fd)
        if running(process):
            return fd
    return None
