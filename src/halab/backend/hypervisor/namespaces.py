"""A stack's network and mount namespaces, held open by one sleeping process and by every daemon in them."""

from __future__ import annotations

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from halab import children, debug
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host.processes import Process

SETUP = Path(__file__).with_name("namespace.sh")
_CLONE_NEWNET = 0x40000000
#: Where the host's network namespace is mounted in a stack's mount namespace.
_OUTSIDE = "run/host-network"


def inside(process: Process) -> list[str]:
    """What to put before a command so that it runs in the mount and network namespace of `process`."""
    return ["nsenter", "--target", str(process.pid), "--mount", "--net", "--"]


def in_network(process: Process) -> list[str]:
    """The same for its network namespace alone, with the files of this process."""
    return ["nsenter", "--target", str(process.pid), "--net", "--"]


def hold(paths: Paths, neighbour: Process | None, *, kvm: bool, gid: int, lock: int) -> None:
    """Start a holder: in the network namespace of `neighbour`, else in a new one; always with a mount namespace new.

    Several mount namespaces of a stack differ in nothing: each binds the same folders. `kvm`: whether /dev/kvm is for
    qemu to use; `gid`: the group qemu runs as. `lock`: a locked file that stays locked until all is made, also when
    this process dies.
    """
    before = in_network(neighbour) if neighbour else []
    fresh = [] if neighbour else ["--net"]
    detached = children.detached(f"namespaces of {paths.stack}")
    command = [*detached, *before, "unshare", "--mount", "--propagation", "slave", *fresh, "--", str(SETUP)]
    log = paths.log / "namespace.log"
    environment = {
        **children.daemons(),
        "HALAB_ROOT": str(paths.root),
        "HALAB_CACHE": str(paths.cache),
        "HALAB_HOLDER": f"halab-stack-{paths.stack}",
        "HALAB_KVM": "yes" if kvm else "no",
        "HALAB_QEMU_GID": str(gid),
        "HALAB_LOCK": str(lock),
    }
    with log.open("wb") as out:
        done = children.run(command, stdout=out, stderr=out, env=environment, cwd="/", pass_fds=(lock,))
    if done.returncode:
        raise HypervisorError(f"cannot create the namespaces of stack {paths.stack}: {tail(log)}")


def host_network(holder: Process) -> str:
    """The path of the host's network namespace, or "" if it is unknown. Raises HypervisorError.

    An engine runs its commands in the stack's namespace, so a call from outside keeps the host's for them.
    """
    kept = Path(f"/proc/{holder.pid}/root", _OUTSIDE)
    own = os.stat(own_network())
    if kept.exists() and kept.stat().st_dev == own.st_dev:
        return str(kept)
    if own.st_ino == holder.netns:
        return ""
    kept.touch()
    mount = children.ask([*inside(holder), "mount", "--bind", own_network(), f"/{_OUTSIDE}"])
    if mount.returncode:
        raise HypervisorError(f"the stack's hypervisor cannot keep the host's network: {mount.stderr.strip()}")
    return str(kept)


def own_network() -> str:
    """The calling thread's network namespace, as a path that other processes can open."""
    return f"{os.path.realpath('/proc/thread-self')}/ns/net"


def tail(log: Path, lines: int = 3) -> str:
    """The last lines of a log on one line, with its path: the end of an error message."""
    try:
        found = [line.strip() for line in log.read_text(errors="replace").splitlines() if line.strip()]
    except OSError:
        debug.handled()
        found = []
    return f"{' | '.join(found[-lines:]) or 'nothing logged'} (log: {log})"


def move_thread(process: Process) -> None:
    """Move the calling thread alone into the network namespace of `process`. Raises HypervisorError."""
    namespace = open_network(process.pid)
    try:
        _setns(namespace)
    finally:
        os.close(namespace)


def open_network(pid: int | str) -> int:
    """A file descriptor of the process's network namespace, which exists at least until that is closed."""
    return os.open(f"/proc/{pid}/ns/net", os.O_RDONLY | os.O_CLOEXEC)


@contextmanager
def visiting(namespace: int) -> Iterator[None]:
    """Within the block, the calling thread is in the network namespace of that file descriptor."""
    own = open_network("thread-self")
    try:
        _setns(namespace)
        yield
    finally:
        _setns(own)
        os.close(own)


def _setns(namespace: int) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(namespace, _CLONE_NEWNET) != 0:
        raise HypervisorError(f"cannot enter the stack's network namespace: {os.strerror(ctypes.get_errno())}")
