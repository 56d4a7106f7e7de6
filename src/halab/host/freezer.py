"""Freezes containers on hosts that have only cgroup2, where libvirt has no freezer.

A container is named by libvirt's id for it, which is the pid of its libvirt_lxc.
"""

from __future__ import annotations

from pathlib import Path

from halab.debug import ignoring
from halab.host.waiting import wait_for

_GROUPS = Path("/sys/fs/cgroup")
#: Seconds. A program that is reading /proc/meminfo waits for the frozen libvirt_lxc, which serves that file. It makes
#: no progress, but the kernel never reports its group as frozen, so running into this timeout is no error.
_TIMEOUT = 5.0


def _group(container: int | str) -> Path | None:
    """None on a host whose controllers are in cgroup1."""
    return next(_GROUPS.glob(f"machine/lxc-{container}-halab-*.libvirt-lxc"), None)


def set_frozen(container: int | str, *, frozen: bool) -> bool:
    """Freeze or thaw the container. Returns False where libvirt has to do it."""
    if (group := _group(container)) is None:
        return False
    (group / "cgroup.freeze").write_text(f"{frozen:d}")
    wait_for(lambda: f"frozen {frozen:d}" in (group / "cgroup.events").read_text(), _TIMEOUT, awaited="the freezer")
    return True


def is_frozen(container: int | str) -> bool:
    """libvirt reports a container that was frozen here as running."""
    with ignoring(OSError):
        if group := _group(container):
            return (group / "cgroup.freeze").read_text().strip() == "1"
    return False


def release(container: int | str) -> None:
    """Thaw a container that is about to be killed: in cgroup1, not even SIGKILL ends a frozen process."""
    for state in _GROUPS.glob(f"freezer/machine/lxc-{container}-halab-*.libvirt-lxc/freezer.state"):
        with ignoring(OSError):
            state.write_text("THAWED")
