"""Whose libvirt and QEMU a stack's hypervisor runs: those of halab's tools, or those of the host's packages.

Earlier releases ran the host's. A cloud that one of them has made keeps these until it is down.
"""

from __future__ import annotations

import pwd
from pathlib import Path

from halab import debug, tools
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host.equipment import qemu

_HOSTS_LIBVIRTD = Path("/usr/sbin/libvirtd")


def host_has_packages() -> bool:
    """Whether the host has what earlier releases have installed."""
    with debug.ignoring(KeyError):
        pwd.getpwnam(tools.QEMU_USER)
        return _HOSTS_LIBVIRTD.exists()
    return False


def are_chosen(paths: Paths) -> bool:
    """Whether the stack has a hypervisor. One of an earlier release has no note: it runs, or it has nodes."""
    is_noted = paths.own_tools.exists() or paths.hosts_packages.exists()
    return is_noted or paths.socket.exists() or bool(paths.domains())


def are_own(paths: Paths) -> bool:
    """Whether they are those of halab's tools, as for every new hypervisor."""
    return paths.own_tools.exists() or not (are_chosen(paths) and host_has_packages())


def note(paths: Paths, *, own: bool) -> None:
    """Keep the choice until `forget`."""
    paths.etc.mkdir(parents=True, exist_ok=True)
    (paths.own_tools if own else paths.hosts_packages).touch()


def forget(paths: Paths) -> None:
    """For a hypervisor that has stopped and has no cloud any more."""
    paths.own_tools.unlink(missing_ok=True)
    paths.hosts_packages.unlink(missing_ok=True)


def emulator(paths: Paths) -> Path:
    """The stack's QEMU, as a program that runs on the host."""
    return qemu.own() if are_own(paths) else qemu.of_host()


def qemu_gid(paths: Paths) -> int:
    """The primary group of QEMU's user. Raises HypervisorError."""
    if not are_own(paths):
        return pwd.getpwnam(tools.QEMU_USER).pw_gid
    accounts = tools.root() / "etc/passwd"
    for account in accounts.read_text().splitlines():
        if account.startswith(f"{tools.QEMU_USER}:"):
            return int(account.split(":")[3])
    raise HypervisorError(f"{accounts} has no user {tools.QEMU_USER}: delete {tools.folder()}, and try again")
