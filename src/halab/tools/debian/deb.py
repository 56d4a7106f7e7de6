"""Puts the files of a Debian package (deb(5)) into a folder. Its scripts do not run."""

from __future__ import annotations

import io
import os
import tarfile
from pathlib import Path

from . import SetupError

_MAGIC = b"!<arch>\n"
_HEADER_SIZE = 60
_UNUSED = ("usr/share/doc/", "usr/share/info/", "usr/share/locale/", "usr/share/man/")
#: Packages have files in these folders, and in their namesakes below usr/.
_MERGED = ("bin", "sbin", "lib", "lib64")


def prepare(root: Path) -> None:
    """Make the empty tree into which packages are unpacked."""
    for name in _MERGED:
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    (root / "run/lock").mkdir(parents=True)
    (root / "var").mkdir()
    link(root, "var/run", "/run")
    link(root, "var/lock", "/run/lock")


def unpack(deb: bytes, root: Path) -> None:
    """Several threads may unpack into one tree. No file is set-uid, and no link leads out of the tree."""
    with tarfile.open(fileobj=io.BytesIO(_data(deb)), mode="r|*", bufsize=1 << 16) as archive:
        for member in archive:
            name = os.path.normpath(member.name)
            if name.startswith(_UNUSED) and not name.endswith("/copyright"):
                continue
            path = root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if member.isdir():
                path.mkdir(exist_ok=True)
            elif member.issym():
                link(root, name, member.linkname)
            elif member.islnk():
                link(root, name, f"/{member.linkname}")
            elif content := archive.extractfile(member):
                path.write_bytes(content.read())
                path.chmod(member.mode & 0o755)


def link(root: Path, name: str, target: str) -> None:
    """Make a link in the tree, unless the name is taken. An absolute target is one in the tree."""
    path = root / name
    if target.startswith("/"):
        target = os.path.relpath(f"{root.resolve()}{target}", path.parent.resolve())
    if not os.path.lexists(path):
        path.symlink_to(target)


def _data(deb: bytes) -> bytes:
    """The member data.tar of the package, which is an archive of ar(5)."""
    start = len(_MAGIC)
    while header := deb[start : start + _HEADER_SIZE]:
        start += _HEADER_SIZE
        size = int(header[48:58])
        if header.startswith(b"data.tar"):
            return deb[start : start + size]
        start += size + size % 2
    raise SetupError("a package of the mirror has no data.tar; name another mirror in HALAB_MIRROR")
