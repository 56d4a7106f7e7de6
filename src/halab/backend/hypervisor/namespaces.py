"""Creates and enters a stack's network and mount namespaces. A sleeping process, the *holder*, keeps them alive."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from halab import children, debug, tools
from halab.backend.hypervisor import programs
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host.processes import Process

SETUP = Path(__file__).with_name("namespace.sh")
#: Where the host's network namespace is mounted in a stack's mount namespace.
_OUTSIDE = "run/host-network"


def inside(process: Process) -> list[str]:
    """The words before a command that make it run in the mount and network namespaces of `process`.

    With halab's tools, /usr and /etc are theirs there, so the command cannot be a program of the host.
    """
    enter = ["nsenter", "--target", str(process.pid), "--mount", "--net", "--"]
    return [*enter, "/usr/bin/env", "PATH=/usr/sbin:/usr/bin"]


def in_network(process: Process) -> list[str]:
    """The words before a command that make it run in the network namespace of `process`."""
    return ["nsenter", "--target", str(process.pid), "--net", "--"]


def hold(paths: Paths, neighbour: Process | None, *, kvm: bool, lock: int) -> None:
    """Start a holder in a new mount namespace. It joins the network namespace of `neighbour`, or gets a new one.

    A stack may have several mount namespaces, since all bind the same folders. `kvm` lets QEMU use /dev/kvm. `lock` is
    the descriptor of a locked file. It stays locked until the holder is ready, even if this process dies.
    """
    join_neighbour = in_network(neighbour) if neighbour else []
    new_network = [] if neighbour else ["--net"]
    detached = children.detached(f"namespaces of {paths.stack}")
    command = [
        *detached,
        *join_neighbour,
        "unshare",
        "--mount",
        "--propagation",
        "slave",
        *new_network,
        "--",
        *(tools.entering(paths.state, SETUP.parent) if programs.are_own(paths) else ()),
        str(SETUP),
    ]
    log = paths.log / "namespace.log"
    environment = {
        **children.daemons(),
        "HALAB_ROOT": str(paths.root),
        "HALAB_CACHE": str(paths.cache),
        "HALAB_HOLDER": f"halab-stack-{paths.stack}",
        "HALAB_KVM": "yes" if kvm else "no",
        "HALAB_QEMU_GID": str(programs.qemu_gid(paths)),
        "HALAB_LOCK": str(lock),
    }
    with log.open("wb") as out:
        launch = children.run(command, stdout=out, stderr=out, env=environment, cwd="/", pass_fds=(lock,))
    if launch.returncode:
        raise HypervisorError(f"cannot create the namespaces of stack {paths.stack}: {tail(log)}")


def host_network(holder: Process) -> str:
    """The path of the host's network namespace, or "" if it is unknown. Raises HypervisorError.

    An engine's commands run inside the stack's namespace, and cannot find the host's by themselves. So the first call
    from outside mounts it in the stack's mount namespace, where later calls find it.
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
    """The last lines of a log and its path, joined into one line for an error message."""
    try:
        logged = [line.strip() for line in log.read_text(errors="replace").splitlines() if line.strip()]
    except OSError:
        debug.handled()
        logged = []
    return f"{' | '.join(logged[-lines:]) or 'nothing logged'} (log: {log})"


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
    try:
        os.setns(namespace, os.CLONE_NEWNET)
    except OSError as error:
        raise HypervisorError(f"cannot enter the stack's network namespace: {error.strerror}") from None
