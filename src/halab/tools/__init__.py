"""halab's own tools: a tree of Debian 13 in the cache, with libvirt, QEMU, the fence daemon and the image builder.

Debian and its relatives use their own packages instead. halab.host.packages.own_tools makes the tree.
"""

from __future__ import annotations

import hashlib
import re
from functools import cache
from pathlib import Path

from halab import debug
from halab.project import cache_root

_HERE = Path(__file__).parent
#: The packages of the tree.
PACKAGES = _HERE / "packages.list"
#: The script that runs a command with the tree as its root.
ENTER = _HERE / "enter.sh"
#: The script in the tree that starts its Python among the host's files.
PYTHON = "usr/bin/python-outside"
#: The user as which QEMU runs, in the tree or on the host.
QEMU_USER = "libvirt-qemu"


def os_release() -> str:
    """The text of this host's os-release(5); "" if it has none."""
    with debug.ignoring(OSError):
        return Path("/etc/os-release").read_text(errors="replace")
    return ""


def is_like_debian(release: str) -> bool:
    """Whether the system with this os-release has Debian's packages, paths and users. ./halab asks the same."""
    return re.search(r"^ID(_LIKE)?=.*(debian|ubuntu)", release, re.MULTILINE) is not None


@cache
def in_use() -> bool:
    """Whether this host's tools are the tree's, or will be once it is made."""
    return not is_like_debian(os_release())


@cache
def _digest() -> str:
    sources = (PACKAGES, ENTER, _HERE.parent / "host/packages/own_tools.py", _HERE / "debian/deb.py")
    return hashlib.sha256(b"".join(source.read_bytes() for source in sources)).hexdigest()[:12]


def wanted_folder() -> Path:
    """The folder of the tools as this version of halab makes them."""
    return cache_root() / "tools" / f"debian-{_digest()}"


def made_folders() -> list[Path]:
    """The folders of the tools that any version of halab has made."""
    return sorted(wanted_folder().parent.glob("debian-*"))


def folder() -> Path:
    """The folder with the tree in root/, and a script for each of its programs that the host may call in bin/.

    Until an `up` has made the wanted one, that of another version serves. So `status` and `down` need no mirror.
    """
    wanted = wanted_folder()
    return wanted if wanted.exists() else next(iter(made_folders()), wanted)


def root() -> Path:
    """Where the tools' own files are: the tree, or the host's root."""
    return folder() / "root" if in_use() else Path("/")


def search_path() -> list[str]:
    """The folders that precede the caller's PATH."""
    return [str(folder() / "bin")] if in_use() else []


def entering(*shared: Path | str) -> list[str]:
    """The words before a command that make the tree its root. It must have a mount namespace of its own.

    The command sees halab's cache and the `shared` paths as they are on the host. enter.sh says what else it sees.
    """
    if not in_use():
        return []
    return ["sh", str(ENTER), str(folder()), str(cache_root()), *map(str, shared), "--"]
