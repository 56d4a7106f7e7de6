"""Write a snapshot, with the images of its containers, into one encrypted file."""

from __future__ import annotations

import os
import secrets
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO

from halab import children
from halab.errors import HalabError, RefusedError
from halab.host import owner
from halab.host.capacity import occupied
from halab.host.files import write_json, write_text
from halab.screen.progress import Reporter
from halab.snapshot import archive, manifest, state, store
from halab.snapshot.manifest import DamagedError, Manifest
from halab.snapshot.storage import folders
from halab.snapshot.store import Snapshot
from halab.stack.workspace import DESCRIPTION, Workspace

#: Has the bytes of disk that the snapshot and its images take.
SIZES = "sizes.json"
#: The first members of the archive, by which an import decides before it writes anything.
HEAD = (SIZES, manifest.NAME, DESCRIPTION)


@dataclass(frozen=True, slots=True)
class ExportResult:
    stack: str
    snapshot: Snapshot
    file: Path
    bytes: int
    seconds: float


def require_new(file: Path) -> None:
    """Raises RefusedError unless the file can be created."""
    if os.path.lexists(file):
        raise RefusedError(f"FILE: {str(file)!r}: it exists; remove it, or choose another name")
    if not file.parent.is_dir():
        raise RefusedError(f"FILE: {str(file)!r}: a file in a folder that exists is needed")
    owner.require_writable(file)


def run(workspace: Workspace, snapshot: Snapshot, file: Path, passphrase: str, reporter: Reporter) -> ExportResult:
    """The file appears only when it is complete."""
    began, found = time.monotonic(), store.read(snapshot)
    require_new(file)
    if not passphrase:
        raise RefusedError("passphrase: it is empty, but the file will hold all secrets of the cloud")
    images = sorted(folders.images(found))
    if gone := [image for image in images if not image.exists()]:
        raise DamagedError(f"snapshot {snapshot.name}: its image {gone[0]} is gone, so it cannot be exported")
    reporter.say(f"exporting {snapshot.name} of {workspace.stack} with its images and its stack file")
    with reporter.console.status("compressing and encrypting"), store.scratch(snapshot) as head:
        store.check(snapshot, found)
        own = _write_head(workspace, snapshot, found, head)
        write_json(head / SIZES, {"snapshot": snapshot.size, "images": sum(map(occupied, images))})
        members: list[str | Path] = ["-C", head, *HEAD, state.STATE, state.PASSPHRASE]
        members += ["-C", snapshot.folder, *sorted(found.files.keys() - own)]
        for image in images:
            members += ["-C", image.parents[1], image.relative_to(image.parents[1])]
        with _creating(file) as out, _tar(members) as tar:
            archive.write(out, tar, passphrase)
    return ExportResult(workspace.stack, snapshot, file, file.stat().st_size, time.monotonic() - began)


def _write_head(workspace: Workspace, snapshot: Snapshot, found: Manifest, head: Path) -> set[str]:
    """The state gets a random passphrase, so that the host's stays here. Returns the files that `head` replaces."""
    loaded, _ = state.decrypt(snapshot.folder, workspace.passphrase(keep=False))
    state.write(head, found.stack, loaded, secrets.token_hex(24))
    write_text(head / DESCRIPTION, (snapshot.folder / DESCRIPTION).read_text())
    own = manifest.measure(head, (state.STATE, state.PASSPHRASE, DESCRIPTION))
    manifest.write(head, replace(found, files={**found.files, **own}))
    return set(own)


@contextmanager
def _creating(file: Path) -> Iterator[IO[bytes]]:
    handle, partial = tempfile.mkstemp(prefix=f"{file.name}.", suffix=".partial", dir=file.parent)
    try:
        with open(handle, "wb") as out:
            yield out
            out.flush()
            os.fsync(handle)
        require_new(file)
        os.rename(partial, file)
    except OSError as error:
        error.filename = error.filename or str(file)
        raise
    finally:
        Path(partial).unlink(missing_ok=True)
    owner.hand_back(file)


@contextmanager
def _tar(members: list[str | Path]) -> Iterator[IO[bytes]]:
    command = [*folders.TAR, "--sort=name", "--pax-option=delete=atime,delete=ctime", "-b", "128", "-cf", "-", *members]
    with tempfile.TemporaryFile("w+") as errors:
        with children.start(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors) as tar:
            assert tar.stdout is not None
            yield tar.stdout
        # 1 says that a file changed. These files only get further hard links, as by a restore.
        if tar.returncode not in (0, 1):
            errors.seek(0)
            raise HalabError(f"{errors.readline().strip() or 'tar was killed'}; no file was written")
