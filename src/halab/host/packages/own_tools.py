"""Makes the tree of halab's own tools, and removes those that no halab uses any more."""

from __future__ import annotations

import grp
import itertools
import pwd
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path

from halab import children, debug, tools
from halab.errors import HalabError, RefusedError
from halab.tools import selinux
from halab.tools.debian import SetupError, deb, tree
from halab.tools.debian.mirror import Mirror

#: The programs that run among the host's files, with only their libraries from the tree. That costs them no time.
_LOADED = (
    *("usr/bin/ip", "usr/sbin/bridge", "usr/sbin/nft", "usr/bin/ssh", "usr/bin/ssh-keygen", "usr/bin/virsh"),
    *("usr/bin/qemu-img", "usr/bin/xsltproc", "usr/bin/tar", "usr/bin/zstd", "usr/bin/dpkg-deb"),
)
#: The programs that need further files of the tree, and so run with it as their root.
_ENTERED = (
    *("usr/bin/qemu-system-x86_64", "usr/bin/slirp4netns", "usr/bin/dot"),
    *("usr/bin/apt-get", "usr/bin/apt-config", "usr/lib/apt/apt-helper"),
)
#: The links that the packages' scripts would make.
_ALTERNATIVES = {
    "usr/bin/awk": "mawk",
    "usr/bin/which": "which.debianutils",
    "usr/sbin/iptables": "xtables-nft-multi",
    "usr/sbin/ip6tables": "xtables-nft-multi",
    "usr/sbin/ebtables": "xtables-nft-multi",
}
#: Dependencies for the packages' scripts, for services of the host, and for firmware that no node boots.
_UNWANTED = (
    *("adduser", "debconf", "init-system-helpers", "logrotate", "lsb-base", "passwd", "sysvinit-utils", "ucf"),
    *("systemd", "systemd-container", "systemd-sysusers", "dbus", "default-dbus-system-bus", "ovmf"),
)
#: The modules that halab's programs for this Python import. Without bytecode, each start would compile them.
_COMPILED = "contextlib, ctypes, importlib, libvirt_qemu, pathlib, pickle, signal, socket, threading, typing"
#: No distribution gives out ids from here on, neither to users nor as their subordinate ids.
_FIRST_QEMU_ID = 1_900_000_000


def ensure(say: Callable[[str], None]) -> None:
    """Make the tree unless it is there. Raises RefusedError if no mirror is named, and otherwise HalabError."""
    folder = tools.wanted_folder()
    if folder.exists():
        return
    try:
        mirror = Mirror.configured()
    except SetupError as error:
        raise RefusedError(str(error)) from None
    wanted = [word for line in tools.PACKAGES.read_text().splitlines() for word in line.partition("#")[0].split()]
    say(f"setting up halab's tools from Debian 13 in {folder}, once")
    try:
        tree.make(tree.Recipe("trixie", wanted, _UNWANTED, _finish), folder, mirror, say)
    except SetupError as error:
        raise HalabError(str(error)) from None
    with tree.locked(folder.parent):
        _remove_unused()
    selinux.label_qemu()


def versions() -> dict[str, str]:
    """The version of each package in the tree, by its name. It is empty until the tree is made."""
    with debug.ignoring(FileNotFoundError):
        return dict(line.split() for line in (tools.folder() / tree.LISTING).read_text().splitlines())
    return {}


def _finish(unfinished: Path, folder: Path) -> None:
    root = unfinished / "root"
    for name, target in _ALTERNATIVES.items():
        deb.link(root, name, target)
    _write_accounts(root)
    for name in ("tmp", "var/tmp"):
        (root / name).chmod(0o1777)
    (root / "var/lib/dpkg/status").touch()
    (root / "usr/bin/qemu-system-i386").unlink()  # libvirt would ask it too what it can.
    (unfinished / "entered").mkdir()
    shutil.copy(tools.ENTER, unfinished)
    _write_starters(unfinished / "bin", folder)
    # Python finds its library by the path of the script that has started it.
    tree.write_starter(root / tools.PYTHON, tree.loaded(folder / "root", "usr/bin/python3"))
    _run_in(root, "/usr/sbin/libgvc6-config-update", "-c")
    _run_in(root, "/usr/bin/python3", "-Ic", f"import {_COMPILED}")


def _write_starters(scripts: Path, folder: Path) -> None:
    scripts.mkdir()
    root = folder / "root"
    for program in _LOADED:
        tree.write_starter(scripts / Path(program).name, tree.loaded(root, program))
    tree.write_starter(scripts / "mkisofs", tree.loaded(root, "usr/bin/genisoimage"))
    (scripts / "busybox").symlink_to("../root/usr/bin/busybox")
    enter = ["unshare", "--mount", "--propagation", "slave", "sh", str(folder / tools.ENTER.name), str(folder)]
    cache = folder.parents[1]
    for program in _ENTERED:
        shared = f'{shlex.quote(str(cache))} "${{TMPDIR:-/tmp}}"'
        tree.write_starter(scripts / Path(program).name, f"{shlex.join(enter)} {shared} -- /{program}")


def _write_accounts(root: Path) -> None:
    """QEMU gets an id that no user or group of the host has."""
    qemu = next(number for number in itertools.count(_FIRST_QEMU_ID) if _is_free(number))
    users = {"root": 0, "_apt": 42, "nobody": 65534, tools.QEMU_USER: qemu}
    groups = {"root": 0, "tty": 5, "nogroup": 65534, tools.QEMU_USER: qemu}
    accounts = [f"{name}:x:{number}:{number}::/nonexistent:/bin/false\n" for name, number in users.items()]
    (root / "etc/passwd").write_text("".join(accounts))
    (root / "etc/group").write_text("".join(f"{name}:x:{number}:\n" for name, number in groups.items()))


def _is_free(number: int) -> bool:
    for look_up in (pwd.getpwuid, grp.getgrgid):
        with debug.ignoring(KeyError):
            look_up(number)
            return False
    return True


def _run_in(root: Path, *command: str) -> None:
    done = children.ask(["chroot", root, *command])
    if done.returncode:
        raise SetupError(f"{command[0]} does not run in {root}: {' '.join(done.stderr.split())}; run ./halab doctor")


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
