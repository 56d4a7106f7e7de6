"""Makes the tree of halab's own tools, and removes those that no halab uses any more."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

from halab import children, debug, tools
from halab.errors import HalabError, RefusedError
from halab.tools import selinux

_SUITE = "trixie"
#: Dependencies for the packages' scripts, for services of the host, and for firmware that no node boots.
_UNWANTED = (
    *("adduser", "debconf", "init-system-helpers", "logrotate", "lsb-base", "passwd", "sysvinit-utils", "ucf"),
    *("systemd", "systemd-container", "systemd-sysusers", "dbus", "default-dbus-system-bus", "ovmf"),
)


def ensure(say: Callable[[str], None]) -> None:
    """Make the tools of this version of halab unless they are there.

    Raises RefusedError if no mirror is known, and otherwise HalabError.
    """
    folder = tools.wanted_folder()
    is_another_users = tools.are_made() and not os.access(folder.parent, os.W_OK)
    if folder.exists() or is_another_users:
        return
    try:
        _make(folder, say)
    except OSError as error:
        raise HalabError(f"halab's tools cannot be set up in {folder}: {error}; fix that, and try again") from None
    selinux.label_qemu()


def require() -> None:
    """Like `ensure`, for a command that the tools of any version serve. It reports on stderr."""
    if not tools.are_made():
        ensure(lambda line: print(line, file=sys.stderr, flush=True))


def program(name: str) -> str:
    """The path of one of the tools' programs. They are set up for it only if the host lacks it too."""
    if children.which(name) is None:
        require()
    path = children.which(name)
    if path is None:
        raise RefusedError(f"{name} is not among halab's tools in {tools.folder()}; run ./halab doctor --install")
    return path


def _make(folder: Path, say: Callable[[str], None]) -> None:
    from halab.host.equipment.finishing import finish  # They import urllib and tarfile, which few commands need.
    from halab.tools.debian import SetupError, tree
    from halab.tools.debian.mirror import Mirror

    try:
        mirror = Mirror.configured(_SUITE)
    except SetupError as error:
        raise RefusedError(str(error)) from None
    wanted = [word for line in tools.PACKAGES.read_text().splitlines() for word in line.partition("#")[0].split()]
    say(f"setting up halab's tools from Debian 13 in {folder}, once")
    try:
        tree.make(tree.Recipe(_SUITE, wanted, _UNWANTED, finish), folder, mirror, say)
    except SetupError as error:
        raise HalabError(str(error)) from None
    with tree.locked(folder.parent):
        _remove_unused()


def versions() -> dict[str, str]:
    """The version of each package in the tree, by its name. It is empty until the tree is made."""
    with debug.ignoring(FileNotFoundError):
        return dict(line.split() for line in (tools.folder() / "packages").read_text().splitlines())
    return {}


def _remove_unused() -> None:
    """A tree stays while a hypervisor runs in it, which its mounts tell (enter.sh)."""
    mounts = ""
    for table in Path("/proc").glob("[0-9]*/mountinfo"):
        with debug.ignoring(OSError):
            mounts += table.read_text(errors="replace")
    for other in tools.made_folders():
        if other != tools.wanted_folder() and f"halab-tools:{other.name}" not in mounts:
            other.rename(other.with_name(f".{other.name}.old"))
    for unfinished in tools.wanted_folder().parent.glob(".debian-*"):
        shutil.rmtree(unfinished, ignore_errors=True)
