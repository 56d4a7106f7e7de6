"""Does for the tree of halab's tools what its packages' scripts would, and writes the scripts that start its programs.

A change of this file makes every host set its tools up anew.
"""

from __future__ import annotations

import grp
import itertools
import pwd
import shlex
import shutil
from pathlib import Path

from halab import children, debug, tools
from halab.tools.debian import SetupError, deb, tree

_QEMU = "usr/bin/qemu-system-x86_64"
#: The programs that run among the host's files, with only their libraries from the tree. That needs no privilege.
_LOADED = (
    *(_QEMU, "usr/bin/qemu-img", "usr/bin/virsh", "usr/sbin/fence_virtd", "usr/bin/mkisofs", "usr/bin/xsltproc"),
    *("usr/bin/ip", "usr/sbin/bridge", "usr/bin/ss", "usr/sbin/ebtables-nft", "usr/sbin/ebtables-nft-restore"),
    *("usr/bin/socat", "usr/bin/ipmitool", "usr/bin/tar", "usr/bin/zstd", "usr/bin/dpkg-deb", "usr/bin/dot"),
    "usr/bin/slirp4netns",
)
#: Loaded too, but only where the host has none. A user's settings and a host's firewall are written for the host's own.
_SPARE = (
    *("usr/bin/ssh", "usr/bin/ssh-keygen", "usr/sbin/nft", "usr/bin/awk", "usr/bin/ping"),
    # Debian has these parts of util-linux in packages of their own.
    *("usr/bin/mount", "usr/bin/umount", "usr/sbin/pivot_root"),
)
#: The programs that start further ones of the tree, and so run with it as their root.
_ENTERED = ("usr/bin/apt-get", "usr/lib/apt/apt-helper")
#: By program: the variables that tell it where in the tree its further files are.
_VARIABLES = {
    "qemu-system-x86_64": {"QEMU_MODULE_DIR": f"{tree.LIBRARIES}/qemu"},
    "ebtables-nft": {"XTABLES_LIBDIR": f"{tree.LIBRARIES}/xtables"},
    "ebtables-nft-restore": {"XTABLES_LIBDIR": f"{tree.LIBRARIES}/xtables"},
    "dot": {"GVBINDIR": f"{tree.LIBRARIES}/graphviz", "FONTCONFIG_SYSROOT": ""},
}
_FIRMWARE = ("usr/share/qemu", "usr/share/seabios")
#: This folder has a link to the loader under each program's name, which ps then shows.
_LOADERS = "usr/libexec/loaders"
_ALTERNATIVES = {
    "usr/bin/awk": "mawk",
    "usr/bin/which": "which.debianutils",
    "usr/bin/mkisofs": "genisoimage",
    "usr/sbin/iptables": "xtables-nft-multi",
    "usr/sbin/ip6tables": "xtables-nft-multi",
    "usr/sbin/ebtables": "xtables-nft-multi",
}
#: The modules that halab's programs for this Python import. Without bytecode, each start would compile them.
_COMPILED = "contextlib, ctypes, importlib, libvirt_qemu, pathlib, pickle, signal, socket, threading, typing"
#: No distribution gives out ids from here on, neither to users nor as their subordinate ids.
_FIRST_QEMU_ID = 1_900_000_000


def finish(unfinished: Path, folder: Path) -> None:
    """`folder` is the path that `unfinished` will have. Raises SetupError."""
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
    _write_starters(unfinished, folder)
    _run(f"{_loaded(root, 'usr/bin/dot')} -c")
    _run(f"set -- -Ic 'import {_COMPILED}'; {tree.loaded(root, 'usr/bin/python3')} \"$@\"", root / tools.PYTHON)


def _write_starters(unfinished: Path, folder: Path) -> None:
    root = folder / "root"
    (unfinished / "root" / _LOADERS).mkdir()
    for scripts, programs in ((unfinished / "bin", _LOADED), (unfinished / "spare", _SPARE)):
        scripts.mkdir()
        for program in programs:
            name = Path(program).name
            deb.link(unfinished / "root", f"{_LOADERS}/{name}", f"/{tree.LOADER}")
            tree.write_starter(scripts / name, _loaded(root, program))
    for program in _ENTERED:
        tree.write_starter(unfinished / "bin" / Path(program).name, _entered(folder, program))
    (unfinished / "bin/busybox").symlink_to("../root/usr/bin/busybox")
    # Python finds its library by the path of the script that has started it.
    tree.write_starter(unfinished / "root" / tools.PYTHON, tree.loaded(root, "usr/bin/python3"))


def _loaded(root: Path, program: str) -> str:
    name = Path(program).name
    words = tree.loaded(root, program, loader=f"{_LOADERS}/{name}")
    if program == _QEMU:
        words += "".join(f" -L {shlex.quote(str(root / folder))}" for folder in _FIRMWARE)
    variables = [f"{variable}={root / path}" for variable, path in _VARIABLES.get(name, {}).items()]
    return f"env {shlex.join(variables)} {words}" if variables else words


def _entered(folder: Path, program: str) -> str:
    as_root = '$([ "$(id -u)" = 0 ] || echo --map-root-user)'
    cache = folder.parents[1]
    enter = shlex.join(["sh", str(folder / tools.ENTER.name), str(folder), str(cache)])
    return f'unshare {as_root} --mount --propagation slave {enter} "${{TMPDIR:-/tmp}}" -- /{program}'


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


def _run(script: str, name: Path | str = "dot") -> None:
    """Run a script that starts a program of the tree, which believes itself to be called `name`."""
    done = children.ask(["sh", "-c", script, name])
    if done.returncode:
        said = " ".join(done.stderr.split())
        raise SetupError(f"{Path(name).name} of halab's tools does not run: {said}; HALAB_CACHE must allow programs")
