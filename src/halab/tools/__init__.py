"""halab's own tools: a tree of Debian 13 in the cache, with libvirt, QEMU, the fence daemon and the image builder.

halab.host.equipment.own_tools makes the tree.
"""

from __future__ import annotations

import hashlib
import os
from functools import cache
from pathlib import Path

from halab.project import cache_root

_HERE = Path(__file__).parent
#: The packages of the tree.
PACKAGES = _HERE / "packages.list"
#: The script that runs a command with a tree as its root.
ENTER = _HERE / "enter.sh"
#: The script in the tree that starts its Python among the host's files.
PYTHON = "usr/bin/python-outside"
#: The user as which QEMU runs.
QEMU_USER = "libvirt-qemu"
#: Where Debian has the modules of fence_virtd, below its root.
FENCE_MODULES = "usr/lib/x86_64-linux-gnu/fence-virt"


@cache
def _digest() -> str:
    sources = (PACKAGES, ENTER, _HERE / "debian/deb.py", _HERE.parent / "host/equipment/finishing.py")
    return hashlib.sha256(b"".join(source.read_bytes() for source in sources)).hexdigest()[:12]


def wanted_folder() -> Path:
    """The folder of the tools as this version of halab makes them."""
    return cache_root() / "tools" / f"debian-{_digest()}"


def made_folders() -> list[Path]:
    """The folders of the tools that any version of halab has made."""
    return sorted(wanted_folder().parent.glob("debian-*"))


def folder() -> Path:
    """The folder with the tree in root/, and scripts that start its programs from the host in bin/ and spare/.

    Until an `up` has made the wanted one, that of another version serves. So `status` and `down` need no mirror.
    """
    wanted = wanted_folder()
    return wanted if wanted.exists() else next(iter(made_folders()), wanted)


def are_made() -> bool:
    """Whether the cache has the tools of any version of halab."""
    return folder().exists()


def root() -> Path:
    """The tree."""
    return folder() / "root"


def around(path: str) -> str:
    """This value of PATH with halab's tools before it. The spare ones follow it, and serve where the host has none."""
    tools = folder()
    return os.pathsep.join([str(tools / "bin"), path, str(tools / "spare")])


def entering(*shared: Path | str) -> list[str]:
    """The words before a command that make the tree its root. It must have a mount namespace of its own.

    The command sees halab's cache and the `shared` paths as they are on the host. enter.sh says what else it sees.
    """
    return ["sh", str(ENTER), str(folder()), str(cache_root()), *map(str, shared), "--"]
