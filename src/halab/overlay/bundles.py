"""Packs the user's code, files and packages into *bundles*: tar files in the cache, named after their digest."""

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

MOST_FILES = 20_000
MOST_MIB = 512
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
    """Read these files and links below `folder`. Raises InputError past the limits of a bundle, and OSError."""
    modes = {}
    size = 0
    for name in names:
        status = os.lstat(f"{folder}/{name}")
        modes[name] = status.st_mode
        size += status.st_size
        if len(modes) > MOST_FILES or size > MOST_MIB << 20:
            raise InputError(f"at most {MOST_FILES} files and {MOST_MIB} MiB are allowed")
        if not stat.S_ISREG(status.st_mode) and not stat.S_ISLNK(status.st_mode):
            raise InputError(f"{name!r} is not a regular file")
    return {name: _entry(folder / name, mode) for name, mode in modes.items()}


def _entry(file: Path, mode: int) -> Entry:
    if stat.S_ISLNK(mode):
        return Entry(os.fsencode(os.readlink(file)), _LINK)
    return Entry(file.read_bytes(), 0o755 if mode & stat.S_IXUSR else 0o644)


def content(file: Path) -> bytes:
    """The content of one file. Raises as `read` does."""
    real = file.resolve(strict=True)
    return read(real.parent, [real.name])[real.name].content


def digest(entries: Entries) -> str:
    checksum = hashlib.sha256()
    for name, entry in sorted(entries.items()):
        checksum.update(os.fsencode(f"{name}\0{entry.mode} {len(entry.content)}\0") + entry.content)
    return checksum.hexdigest()[:24]


def downloaded(digest: str, booted: Image | Tree) -> str:
    """The name of the bundle that has the packages which the bundle `digest` lists, as downloaded for that image."""
    return f"{digest}-{booted.build_name}"


def path(name: str) -> Path:
    return cache_root() / "own" / name


def cached(name: str) -> bool:
    """Whether the cache has the bundle. Asking for it also keeps it from expiring."""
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
    """Store the entries as a bundle unless it exists, and return its name. By default that is their digest."""
    name = name or digest(entries)
    if not cached(name):
        data = io.BytesIO()
        with tarfile.open(fileobj=data, mode="w:gz", compresslevel=1) as archive:
            for relative, entry in sorted(entries.items()):
                member = tarfile.TarInfo(relative)
                if entry.is_link:
                    member.type = tarfile.SYMTYPE
                    member.linkname = os.fsdecode(entry.content)
                else:
                    member.size = len(entry.content)
                    member.mode = entry.mode
                archive.addfile(member, io.BytesIO(entry.content))
        store(name, data.getvalue())
    return name


def unpacked(name: str) -> dict[str, bytes]:
    with tarfile.open(path(name)) as archive:
        return {member.name: file.read() for member in archive if (file := archive.extractfile(member))}


def regular_files(name: str) -> dict[str, Entry]:
    with tarfile.open(path(name)) as archive:
        members = (member for member in archive if member.isfile())
        return {
            member.name: Entry(file.read(), member.mode) for member in members if (file := archive.extractfile(member))
        }


def texts(name: str, below: str) -> dict[str, str]:
    """The regular files of a bundle whose paths begin with `below`."""
    with tarfile.open(path(name)) as archive:
        members = (member for member in archive if member.isfile() and member.name.startswith(below))
        files = ((member.name, archive.extractfile(member)) for member in members)
        return {relative: file.read().decode(errors="replace") for relative, file in files if file}
