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
    """Whether the stack has a hypervisor, running or not."""
    return paths.libvirtd_conf.exists()


def are_own(paths: Paths) -> bool:
    """Whether they are those of halab's tools, as for every new hypervisor."""
    return paths.own_tools.exists() or not (are_chosen(paths) and host_has_packages())


def choose_hosts(paths: Paths) -> None:
    """Give a stack that has no hypervisor yet one of the host's packages."""
    paths.etc.mkdir(parents=True, exist_ok=True)
    paths.libvirtd_conf.touch()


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
