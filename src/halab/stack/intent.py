"""Notes on disk how far a save or restore has come, so that the next command can finish or undo it after a crash."""

from __future__ import annotations

import json
import shutil
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from enum import StrEnum
from pathlib import Path

from halab.backend.hypervisor import Paths
from halab.debug import ignoring
from halab.errors import HalabError
from halab.host.files import write_json


class Phase(StrEnum):
    #: The nodes' disks and RAM are unchanged.
    SAVING = "saving"
    #: All RAM is on disk, and the disks are being frozen.
    FREEZING = "freezing"
    #: The disks have new overlays, and the nodes are being loaded from their RAM, paused.
    RETURNING = "returning"
    #: The nodes may run, so their disks no longer match the saved RAM.
    RESUMING = "resuming"


@dataclass(frozen=True, slots=True)
class Intent:
    """The content of the stack's `snapshot.json`."""

    #: "save" or "restore".
    op: str
    #: The snapshot's folder.
    folder: str
    phase: Phase
    #: For each disk, the name of the layer that it is frozen as.
    layers: Mapping[str, str]
    #: The stack file that an unfinished fork has written, or "".
    made: str = ""


def file(paths: Paths) -> Path:
    return paths.root / "snapshot.json"


def read(paths: Paths) -> Intent | None:
    """The save or restore that is under way, or None. Raises HalabError for a damaged file."""
    try:
        with ignoring(FileNotFoundError):
            stored = json.loads(file(paths).read_text())
            phase = Phase(stored["phase"])
            return Intent(stored["op"], stored["folder"], phase, stored["layers"], stored.get("made", ""))
    except OSError, ValueError, KeyError, TypeError:
        raise HalabError(
            f"{file(paths)}: cannot be read; it records an unfinished save or restore: "
            f"./halab down --stack {paths.stack} still works"
        ) from None
    return None


def note(paths: Paths, intent: Intent) -> None:
    """The intent is on the disk when this returns."""
    write_json(file(paths), asdict(intent))


def forget(paths: Paths) -> None:
    file(paths).unlink(missing_ok=True)


def begin_restore(paths: Paths, intent: Intent) -> None:
    """Record that a restore has begun, in place of any earlier intent.

    The files of an interrupted save are deleted. The stack file that an interrupted fork has made stays on record.
    """
    earlier = _read_if_intact(paths)
    note(paths, replace(intent, made=earlier.made if earlier else ""))
    _delete_partial_snapshot(earlier)


def discard(paths: Paths) -> str:
    """Forget the intent, and delete an interrupted save's files. Returns an unfinished fork's stack file, or ""."""
    intent = _read_if_intact(paths)
    forget(paths)
    _delete_partial_snapshot(intent)
    return intent.made if intent else ""


def _read_if_intact(paths: Paths) -> Intent | None:
    with ignoring(HalabError):
        return read(paths)
    return None


def _delete_partial_snapshot(intent: Intent | None) -> None:
    if intent is not None and intent.op == "save":
        shutil.rmtree(intent.folder, ignore_errors=True)
