"""Finds or downloads the file of each image, and checks it."""

from __future__ import annotations

import bz2
import gzip
import hashlib
import lzma
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.components.services import ceph, rbd
from halab.components.variant import Service
from halab.components.variant.extension import base_of
from halab.components.variant.guests import Guest
from halab.components.variant.problems import shown
from halab.errors import HalabError, RefusedError
from halab.guests import disks
from halab.guests.disks import Disk
from halab.host import budget
from halab.project import cache_root
from halab.stack.record import Record
from halab.stack.workspace import Workspace

_UNPACKERS: dict[bytes, Callable[[Path], Any]] = {b"\xfd7zXZ\0": lzma.open, b"\x1f\x8b": gzip.open, b"BZh": bz2.open}
#: Seconds for which a download may pause.
_PAUSE = 60.0


@dataclass(frozen=True, slots=True)
class File:
    """A guest's image, unpacked."""

    guest: Guest
    path: Path
    disk: Disk


def lacking(workspace: Workspace) -> list[Guest]:
    """The stack's images that its cloud has not got yet."""
    uploaded = {} if workspace.starts_anew else (workspace.record() or Record()).guests
    return [guest for guest in workspace.topology.stack.images if uploaded.get(guest.name) != guest.checksum]


def obtain(workspace: Workspace, kind: NodeKind, say: Callable[[str], None]) -> list[File]:
    """The files of the lacking images. Raises RefusedError for a wrong one, and HalabError if a download fails."""
    base, guests = base_of(workspace.project), lacking(workspace)
    paths = {guest: Path(os.path.normpath(base / os.path.expanduser(guest.source))) for guest in guests}
    for guest in guests:
        if not (guest.is_url or paths[guest].is_file()):
            raise _refusal(guest, "source", f"a file is needed; a relative path starts at {base}")
    files = [_file(guest, _download(guest, say) if guest.is_url else _checked(guest, paths[guest])) for guest in guests]
    _require_room(workspace.topology, kind, files)
    return files


def _file(guest: Guest, path: Path) -> File:
    path = _unpacked(guest, path)
    with path.open("rb") as opened:
        try:
            return File(guest, path, disks.describe(opened.read(disks.HEAD), path.stat().st_size))
        except ValueError as error:
            raise _refusal(guest, "source", str(error)) from None


def _checked(guest: Guest, path: Path) -> Path:
    with path.open("rb") as opened:
        found = hashlib.file_digest(opened, guest.algorithm).hexdigest()
    if found != guest.checksum:
        raise _refusal(guest, "checksum", f"{shown(guest.source, 200)} has the {guest.algorithm} {found}")
    return path


def _download(guest: Guest, say: Callable[[str], None]) -> Path:
    cached = _cache() / guest.checksum
    if not cached.exists():
        from halab.transport import streaming  # httpx is slow to import.

        say(f"downloading {guest.key}")
        with _written(cached) as partial:
            try:
                partial.writelines(streaming.download(guest.source, timeout=_PAUSE))
            except OSError as error:
                raise HalabError(f"{guest.key}: {guest.source}: {error}; nothing was created; run it again") from None
            partial.flush()
            _checked(guest, Path(partial.name))
    return cached


def _unpacked(guest: Guest, path: Path) -> Path:
    with path.open("rb") as opened:
        head = opened.read(8)
    unpack = next((unpack for signature, unpack in _UNPACKERS.items() if head.startswith(signature)), None)
    cached = _cache() / f"{guest.checksum}.unpacked"
    if unpack and not cached.exists():
        try:
            with _written(cached) as partial, unpack(path) as content:
                shutil.copyfileobj(content, partial)
        except (EOFError, lzma.LZMAError, gzip.BadGzipFile) as error:
            raise _refusal(guest, "source", f"it cannot be unpacked: {error}") from None
    return cached if unpack else path


def _cache() -> Path:
    return cache_root() / "guests"


@contextmanager
def _written(path: Path) -> Iterator[IO[bytes]]:
    """The file appears only when the block has ended without an error."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=path.parent, prefix=".") as folder:
        with Path(folder, path.name).open("wb") as partial:
            yield partial
        Path(folder, path.name).replace(path)


def _require_room(topology: Topology, kind: NodeKind, files: Sequence[File]) -> None:
    """For each image in glance, for its copy in a baseline or in nova's cache, and for one server's disk."""
    on_ceph = rbd.used(topology)
    if not files or not (on_ceph or kind.has_own_kernel):  # A container's disk is the host's.
        return
    node = topology.running(Service.CEPH if on_ceph else Service.NFS)[0]
    needed = sum(2 * file.path.stat().st_size for file in files) + max(file.disk.size for file in files)
    if node.disk < (least := ceph.SYSTEM + budget.gib(needed)):
        raise RefusedError(
            f"roles.{node.role}.disk: {node.disk}: at least {least} GiB are needed for the stack's images"
        )


def _refusal(guest: Guest, field: str, rule: str) -> RefusedError:
    return RefusedError(f"{guest.key}.{field}: {shown(getattr(guest, field), 200)}: {rule}")
