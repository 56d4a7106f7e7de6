"""The folders of snapshots, their sizes, and their eviction.

Named snapshots are in `<state>/snapshots/<stack>/<name>/`, golden ones in `<state>/golden/<key>/`. A snapshot is
written into a locked temporary folder, which is renamed when it is complete.
"""

from __future__ import annotations

import fcntl
import os
import re
import shutil
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from halab import debug
from halab.errors import RefusedError
from halab.image import cache
from halab.snapshot import manifest
from halab.snapshot.manifest import DamagedError, Manifest, NewerSnapshotError

NAME = re.compile(r"[a-z0-9][a-z0-9._-]{0,62}")
GOLDEN = "golden"
QUOTA = "HALAB_SNAPSHOT_LIMIT"
DEFAULT_QUOTA = 40
"""GiB of disk for all snapshots of a host."""
_PARTIAL, _LOCK, _NEEDED, _USED = ".partial", ".lock", ".needed", ".used"
_GIB = 1024**3


class NoGoldenError(RefusedError):
    """No golden snapshot matches the stack."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A saved cloud. A `golden` one was kept by `up`, and its name derives from its key."""

    folder: Path
    stack: str
    golden: bool

    @property
    def name(self) -> str:
        """What a user calls it."""
        return f"{GOLDEN}-{self.folder.name[:12]}" if self.golden else self.folder.name

    @property
    def used(self) -> float:
        """When it was saved or last restored, in seconds since the epoch."""
        marks = [path for path in (self.folder / _USED, self.folder / manifest.NAME) if path.exists()]
        return max((path.stat().st_mtime for path in marks), default=0.0)

    @property
    def size(self) -> int:
        """Bytes of disk, including the files that it shares with clouds and other snapshots."""
        return sum(self.inodes().values())

    def touch(self) -> None:
        """Note that it is used now."""
        (self.folder / _USED).touch(mode=0o600)

    def exists(self) -> bool:
        return (self.folder / manifest.NAME).exists()

    def inodes(self) -> dict[tuple[int, int], int]:
        """(device, inode) of each of its files to the bytes of disk it takes."""
        found = {}
        for path in self.folder.rglob("*"):
            if path.is_file() and not path.is_symlink():
                status = path.stat()
                found[status.st_dev, status.st_ino] = status.st_blocks * 512
        return found


def named(state: Path, stack: str, name: str) -> Snapshot:
    """Raises RefusedError for a name that cannot be one."""
    if NAME.fullmatch(name) is None or name.split("-")[0] == GOLDEN:
        raise RefusedError(
            f"snapshot: {name!r}: up to 63 of a-z, 0-9, '.', '_' and '-', the first a letter or digit, are needed, and "
            f"{GOLDEN} is reserved"
        )
    return Snapshot(state / "snapshots" / stack / name, stack, False)


def golden(state: Path, key: str) -> Snapshot:
    return Snapshot(state / GOLDEN / key, "", True)


def at(state: Path, folder: Path) -> Snapshot:
    return (
        golden(state, folder.name) if folder.parent == state / GOLDEN else Snapshot(folder, folder.parent.name, False)
    )


def of_stack(state: Path, stack: str, cloud: str) -> tuple[Snapshot, ...]:
    """The stack's named snapshots, and the golden ones of its cloud."""
    found = []
    for snapshot in every(state):
        with debug.ignoring(DamagedError):
            if read(snapshot).cloud == cloud if snapshot.golden else snapshot.stack == stack:
                found.append(snapshot)
    return tuple(found)


def every(state: Path) -> list[Snapshot]:
    """All snapshots on this host that were finished: named ones by stack and name, then goldens, last used first."""
    folders = [path.parent for path in sorted(state.glob(f"snapshots/*/*/{manifest.NAME}"))]
    found = [Snapshot(folder, folder.parent.name, False) for folder in folders if not _is_partial(folder)]
    goldens = [golden(state, path.parent.name) for path in state.glob(f"{GOLDEN}/*/{manifest.NAME}")]
    return found + sorted(
        (snapshot for snapshot in goldens if not _is_partial(snapshot.folder)), key=lambda snapshot: -snapshot.used
    )


def find(state: Path, stack: str, name: str, key: str = "") -> Snapshot:
    """The snapshot a user means: a name of the stack's, `golden` (that of `key`), or `golden-<start of a key>`.

    Raises RefusedError where there is none, naming those there are.
    """
    mine = [snapshot for snapshot in every(state) if snapshot.golden or snapshot.stack == stack]
    if name == GOLDEN:
        fitting = [snapshot for snapshot in mine if snapshot.golden and snapshot.folder.name == key]
        if not fitting:
            raise NoGoldenError(
                f"{stack}: no golden snapshot matches the stack file, recipes and images\n"
                f"to build one, losing the present cloud: ./halab snapshot restore golden --stack {stack}\n"
                f"to use the present cloud: ./halab snapshot save NAME --stack {stack}, then use that snapshot"
            )
    elif name.startswith(f"{GOLDEN}-"):
        fitting = [
            snapshot
            for snapshot in mine
            if snapshot.golden and snapshot.folder.name.startswith(name.removeprefix(f"{GOLDEN}-"))
        ]
    else:
        fitting = [snapshot for snapshot in mine if not snapshot.golden and snapshot.name == name]
    if len(fitting) == 1:
        return fitting[0]
    known = ", ".join(snapshot.name for snapshot in mine) or "none yet; ./halab snapshot save NAME makes one"
    raise RefusedError(f"snapshot {name!r} of {stack}: {'ambiguous' if fitting else 'not found'}; there are: {known}")


def read(snapshot: Snapshot) -> Manifest:
    """Its manifest. Raises DamagedError that says what to do."""
    try:
        return manifest.read(snapshot.folder)
    except NewerSnapshotError as error:
        raise NewerSnapshotError(f"{error}, or remove it: {_removal(snapshot)}") from None
    except DamagedError as error:
        raise DamagedError(f"{error}; remove it: {_removal(snapshot)}") from None


def note_fenced(snapshot: Snapshot, fenced: Mapping[str, float]) -> None:
    """A snapshot's record of its cloud says from now on that these fencings were proven too (node to seconds).

    Nothing where it has gone meanwhile. Raises DamagedError.
    """
    if snapshot.exists():
        found = read(snapshot)
        known = {**found.record.get("fenced", {}), **fenced}
        manifest.write(snapshot.folder, replace(found, record={**found.record, "fenced": known}))


def sums(state: Path) -> dict[manifest.Inode, manifest.File]:
    """The files of all snapshots that can be read, by (device, inode)."""
    found = {}
    for snapshot in every(state):
        with debug.ignoring(DamagedError):
            for name, file in manifest.read(snapshot.folder).files.items():
                with debug.ignoring(OSError):
                    status = (snapshot.folder / name).stat()
                    found[status.st_dev, status.st_ino] = file
    return found


def _removal(snapshot: Snapshot) -> str:
    return f"./halab snapshot rm {snapshot.name}{'' if snapshot.golden else f' --stack {snapshot.stack}'}"


def check(snapshot: Snapshot, found: Manifest) -> None:
    """Every file against its checksum. Raises DamagedError that says what to do."""
    try:
        manifest.check(snapshot.folder, found)
    except DamagedError as error:
        raise DamagedError(
            f"snapshot {snapshot.name} is damaged and was not touched: {error}; remove it: {_removal(snapshot)}"
        ) from None


# Writing one.


@contextmanager
def writing(snapshot: Snapshot) -> Iterator[Path]:
    """A folder to write a snapshot in, which takes its place when the block ends well and goes when it does not.

    Its lock goes with this process: what a dead one left is known by that. While a stack needs it (`need`) it stays.
    """
    with scratch(snapshot) as partial:
        yield partial
        for mark in (_LOCK, _NEEDED):
            (partial / mark).unlink(missing_ok=True)
        os.rename(partial, snapshot.folder)


@contextmanager
def scratch(snapshot: Snapshot) -> Iterator[Path]:
    """A locked temporary folder beside the snapshot."""
    snapshot.folder.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    clear_partials(snapshot.folder.parent)
    partial = snapshot.folder.with_name(f".{snapshot.folder.name}.{os.getpid()}{_PARTIAL}")
    partial.mkdir(mode=0o700)
    lock = os.open(partial / _LOCK, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield partial
    finally:
        if not is_needed(partial):
            shutil.rmtree(partial, ignore_errors=True)
        os.close(lock)


def need(folder: Path, intent: Path) -> None:
    """Say that the file `intent` refers to this folder: it is not to be cleared while that file does."""
    (folder / _NEEDED).write_text(str(intent))


def is_needed(folder: Path) -> bool:
    try:
        return str(folder) in Path((folder / _NEEDED).read_text()).read_text()
    except OSError:
        debug.handled()
        return False


def _is_partial(folder: Path) -> bool:
    return folder.name.endswith(_PARTIAL)


def dead_partials(folder: Path) -> list[Path]:
    """What writers that are dead left in the folder of a stack's snapshots or of the goldens."""
    return [path for path in sorted(folder.glob(f".*{_PARTIAL}")) if path.is_dir() and not _busy(path)]


def _busy(partial: Path) -> bool:
    return _locked(partial / _LOCK) or is_needed(partial)


def clear_partials(folder: Path) -> None:
    for path in dead_partials(folder):
        shutil.rmtree(path, ignore_errors=True)
        cache.release_imported()


def _locked(lock: Path) -> bool:
    try:
        fd = os.open(lock, os.O_RDWR | os.O_CLOEXEC)
    except FileNotFoundError:
        debug.handled()
        return False
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        debug.handled()
        return True
    finally:
        os.close(fd)
    return False


# Room.


def quota() -> int:
    """Bytes of disk that all snapshots may take: $HALAB_SNAPSHOT_LIMIT in GiB. Raises RefusedError."""
    given = os.environ.get(QUOTA) or str(DEFAULT_QUOTA)
    if not given.isdigit():
        raise RefusedError(f"{QUOTA}: {given!r}: a whole number of GiB is needed, 0 for no golden snapshots")
    return int(given) * _GIB


def use(snapshots: Iterable[Mapping[tuple[int, int], int]]) -> int:
    """Bytes of disk that snapshots take together, a file that several share counted once."""
    together: dict[tuple[int, int], int] = {}
    for one in snapshots:
        together |= one
    return sum(together.values())


def evicted(
    goldens: Iterable[tuple[Snapshot, float, Mapping[tuple[int, int], int]]],
    others: Iterable[Mapping[tuple[int, int], int]],
    bound: int,
) -> list[Snapshot]:
    """The goldens that go, those unused for longest first, for all that stay to fit into `bound` bytes. Pure.

    `goldens`: each with when it was last used and its files; `others`: the files of snapshots that stay.
    """
    left = sorted(goldens, key=lambda one: one[1])
    kept = list(others)
    gone = []
    while left and use([*(one[2] for one in left), *kept]) > bound:
        gone.append(left.pop(0)[0])
    return gone


def unused(snapshots: Iterable[tuple[Snapshot, float]], seconds: float, now: float | None = None) -> list[Snapshot]:
    """Those that were not used for so long. Pure but for the clock."""
    moment = time.time() if now is None else now
    return [snapshot for snapshot, used in snapshots if moment - used > seconds]


def exclusive_size(snapshot: Snapshot) -> int:
    """Bytes of disk that it shares with no cloud and no other snapshot."""
    files = (path.stat() for path in snapshot.folder.rglob("*") if path.is_file())
    return sum(status.st_blocks * 512 for status in files if status.st_nlink == 1)


def folders(state: Path) -> list[Path]:
    """Those that hold snapshots: one for each stack, one for the goldens."""
    return [path for path in (*sorted(state.glob("snapshots/*")), state / GOLDEN) if path.is_dir()]


def remove(snapshot: Snapshot) -> int:
    """Delete a snapshot. Returns the bytes of disk that were freed."""
    freed = exclusive_size(snapshot)
    # out of sight at once: half a snapshot must never look like one
    going = snapshot.folder.with_name(f".{snapshot.folder.name}.{os.getpid()}{_PARTIAL}")
    os.rename(snapshot.folder, going)
    shutil.rmtree(going)
    cache.release_imported()
    return freed
