"""Unpack a root file system from an untrusted tar archive.

tarfile's own filters drop owners, set-uid bits and extended attributes, which nodes need. Here a member must be new,
and its parent must be a folder that this unpacker made, so no write follows a link.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Mapping
from pathlib import Path
from tarfile import TarFile, TarInfo

_BLOCK = 256 * 1024
_ZEROS = bytes(_BLOCK)
_XATTR = "SCHILY.xattr."
#: An overlay's mark of a deleted file, and the character devices in /dev of a new Debian.
_DEVICES = {(0, 0), (1, 3), (1, 5), (1, 7), (1, 8), (1, 9), (5, 0), (5, 1), (5, 2)}


class ForeignError(Exception):
    """The archive has something that no export writes."""


class Unpacker:
    """`roots`: the existing folder for each folder name of the archive. `limit`: bytes for all files together."""

    def __init__(self, tar: TarFile, roots: Mapping[str, Path], limit: int) -> None:
        self._tar, self._left = tar, limit
        self._folders = {name: str(folder) for name, folder in roots.items()}
        self._linkable: dict[str, str] = {}
        self._made: list[tuple[str, TarInfo]] = []

    def add(self, member: TarInfo) -> None:
        """Raises ForeignError."""
        parent, _, name = member.name.rpartition("/")
        if parent not in self._folders or name in ("", ".", ".."):
            raise ForeignError(f"{member.name!r} is outside of its folder")
        try:
            self._create(f"{self._folders[parent]}/{name}", member)
        except FileExistsError:
            raise ForeignError(f"{member.name!r} occurs twice") from None

    def finish(self) -> None:
        """Folders get their attributes last: each new file changes their time, and would inherit their ACL."""
        for path, member in reversed(self._made):
            _set_attributes(path, member)

    def _create(self, path: str, member: TarInfo) -> None:
        if member.isdir():
            os.mkdir(path, 0o700)
            self._folders[member.name] = path
            self._made.append((path, member))
            return
        if member.islnk():
            if member.linkname not in self._linkable:
                raise ForeignError(f"{member.name!r} is a hard link to {member.linkname!r}, outside of its folder")
            os.link(self._linkable[member.linkname], path, follow_symlinks=False)
            return
        if member.isreg():
            self._write(path, member)
        elif member.issym():
            os.symlink(member.linkname, path)
        elif member.isfifo():
            os.mkfifo(path, 0o600)
        elif member.ischr() and (member.devmajor, member.devminor) in _DEVICES:
            os.mknod(path, stat.S_IFCHR, os.makedev(member.devmajor, member.devminor))
        else:
            raise ForeignError(f"{member.name!r} is a device")
        self._linkable[member.name] = path
        _set_attributes(path, member)

    def _write(self, path: str, member: TarInfo) -> None:
        """Blocks of zeros become holes."""
        source = self._tar.extractfile(member)
        assert source is not None
        with open(path, "xb") as out:
            while block := source.read(_BLOCK):
                if block == _ZEROS:
                    out.seek(_BLOCK, os.SEEK_CUR)
                    continue
                self._left -= out.write(block)
                if self._left < 0:
                    raise ForeignError("it is larger than it says")
            if member.size >= _BLOCK:
                out.truncate(member.size)


def _set_attributes(path: str, member: TarInfo) -> None:
    os.chown(path, member.uid, member.gid, follow_symlinks=False)
    if not member.issym():
        os.chmod(path, member.mode)
        for key, value in member.pax_headers.items():
            if key.startswith(_XATTR):
                os.setxattr(path, key.removeprefix(_XATTR), value.encode(errors="surrogateescape"))
    # A float would lose the nanoseconds, by which caches in the images recognise their sources.
    seconds, _, fraction = member.pax_headers.get("mtime", str(int(member.mtime))).partition(".")
    mtime = int(seconds + fraction.ljust(9, "0")[:9])
    os.utime(path, ns=(mtime, mtime), follow_symlinks=False)
