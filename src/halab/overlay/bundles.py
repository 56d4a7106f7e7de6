"""Bundles are tar files in the cache, named after a digest of their content."""

from __future__ import annotations

import hashlib
import io
import os
import stat
import tarfile
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from halab.components.model.images import Image, Tree
from halab.debug import ignoring
from halab.project import cache_root

MOST_FILES, MOST_MIB = 20_000, 512
_KEPT_DAYS = 14
_LINK = 0o777


class InputError(Exception):
    """The user's file breaks the rule that the message states."""


@dataclass(frozen=True, slots=True)
class Entry:
    """A file with mode 644 or 755, or a symbolic link, whose content is its target."""

    content: bytes
    mode: int = 0o644

    @property
    def is_link(self) -> bool:
        return self.mode == _LINK


Entries = Mapping[str, Entry]


def walk(folder: Path, skipped: Iterable[str] = ()) -> Iterator[str]:
    """The relative paths of all files and links."""
    for entry in os.scandir(folder):
        if entry.name in skipped:
            continue
        if entry.is_dir(follow_symlinks=False):
            yield from (f"{entry.name}/{name}" for name in walk(Path(entry), skipped))
        else:
            yield entry.name


def read(folder: Path, names: Iterable[str]) -> dict[str, Entry]:
    """Raises InputError or OSError."""
    modes, size = {}, 0
    for name in names:
        status = os.lstat(f"{folder}/{name}")
        modes[name], size = status.st_mode, size + status.st_size
        if len(modes) > MOST_FILES or size > MOST_MIB << 20:
            raise InputError(f"at most {MOST_FILES} files and {MOST_MIB} MiB are allowed")
        if not stat.S_ISREG(status.st_mode) and not stat.S_ISLNK(status.st_mode):
            raise InputError(f"{name!r} is not a regular file")
    return {
        name: Entry(os.fsencode(os.readlink(folder / name)), _LINK)
        if stat.S_ISLNK(mode)
        else Entry((folder / name).read_bytes(), 0o755 if mode & 0o100 else 0o644)
        for name, mode in modes.items()
    }


def content(file: Path) -> bytes:
    """One file, within the same limits."""
    real = file.resolve(strict=True)
    return read(real.parent, [real.name])[real.name].content


def digest(entries: Entries) -> str:
    found = hashlib.sha256()
    for name, entry in sorted(entries.items()):
        found.update(os.fsencode(f"{name}\0{entry.mode} {len(entry.content)}\0") + entry.content)
    return found.hexdigest()[:24]


def downloaded(digest: str, booted: Image | Tree) -> str:
    """The name of the bundle with the packages that the bundle `digest` asks for."""
    return f"{digest}-{booted.build_name}"


def path(name: str) -> Path:
    return cache_root() / "own" / name


def cached(name: str) -> bool:
    """Also keeps the file from expiring."""
    with ignoring(FileNotFoundError):
        os.utime(path(name))
        return True
    return False


def store(name: str, data: bytes) -> None:
    folder = path(name).parent
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    for old in folder.iterdir():
        with ignoring(OSError):
            if old.stat().st_mtime < time.time() - _KEPT_DAYS * 86400:
                old.unlink()
    with tempfile.NamedTemporaryFile(dir=folder, delete=False) as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    os.replace(file.name, path(name))


def pack(entries: Entries, name: str = "") -> str:
    """Returns the bundle's name, by default its digest."""
    if not cached(name := name or digest(entries)):
        with tarfile.open(fileobj=(data := io.BytesIO()), mode="w:gz", compresslevel=1) as archive:
            for relative, entry in sorted(entries.items()):
                member = tarfile.TarInfo(relative)
                if entry.is_link:
                    member.type, member.linkname = tarfile.SYMTYPE, os.fsdecode(entry.content)
                else:
                    member.size, member.mode = len(entry.content), entry.mode
                archive.addfile(member, io.BytesIO(entry.content))
        store(name, data.getvalue())
    return name


def unpacked(name: str) -> dict[str, bytes]:
    with tarfile.open(path(name)) as archive:
        return {member.name: file.read() for member in archive if (file := archive.extractfile(member))}


def texts(name: str, below: str) -> dict[str, str]:
    """The regular files of a bundle whose paths begin with `below`."""
    with tarfile.open(path(name)) as archive:
        members = (member for member in archive if member.isfile() and member.name.startswith(below))
        files = ((member.name, archive.extractfile(member)) for member in members)
        return {relative: file.read().decode(errors="replace") for relative, file in files if file}
