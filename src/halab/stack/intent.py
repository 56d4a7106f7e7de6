"""A record on disk of the running save or restore, so that the next command can finish or undo it after a crash."""

from __future__ import annotations

import json
import shutil
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from enum import StrEnum
from pathlib import Path

from halab.errors import HalabError
from halab.stack.workspace import Workspace, write_json


class Phase(StrEnum):
    """SAVING: disks and RAM are unchanged. FREEZING: all RAM is on disk. RETURNING: new overlays exist, and the nodes
    are restored paused. RESUMING: the nodes may run, so their disks no longer match the saved RAM.
    """

    SAVING = "saving"
    FREEZING = "freezing"
    RETURNING = "returning"
    RESUMING = "resuming"


@dataclass(frozen=True, slots=True)
class Intent:
    """`op`: "save" or "restore"; `folder`: the snapshot's; `layers`: disk to the name of its layer.

    `made`: the stack file that an unfinished fork wrote, otherwise "".
    """

    op: str
    folder: str
    phase: Phase
    layers: Mapping[str, str]
    made: str = ""


def file(workspace: Workspace) -> Path:
    return workspace.paths.root / "snapshot.json"


def read(workspace: Workspace) -> Intent | None:
    """None if no save or restore is under way. Raises HalabError for a damaged file."""
    path = file(workspace)
    try:
        found = json.loads(path.read_text())
        return Intent(found["op"], found["folder"], Phase(found["phase"]), found["layers"], found.get("made", ""))
    except FileNotFoundError:
        return None
    except (OSError, ValueError, KeyError, TypeError):
        raise HalabError(
            f"{path}: cannot be read; it records an unfinished save or restore: ./halab down --stack "
            f"{workspace.stack} still works"
        ) from None


def note(workspace: Workspace, intent: Intent) -> None:
    """On disk when it returns."""
    write_json(file(workspace), asdict(intent))


def forget(workspace: Workspace) -> None:
    file(workspace).unlink(missing_ok=True)


def begin(workspace: Workspace, intent: Intent) -> None:
    """`note` for a restore. It deletes an interrupted save's files, and keeps an unfinished fork's `made`."""
    before = _readable(workspace)
    note(workspace, replace(intent, made=before.made if before else ""))
    _clear(before)


def discard(workspace: Workspace) -> str:
    """For `down`: forget the intent, and delete an interrupted save's files. Returns `made`, to be deleted last."""
    found = _readable(workspace)
    forget(workspace)
    _clear(found)
    return found.made if found else ""


def _readable(workspace: Workspace) -> Intent | None:
    try:
        return read(workspace)
    except HalabError:
        return None


def _clear(ended: Intent | None) -> None:
    if ended is not None and ended.op == "save":
        shutil.rmtree(ended.folder, ignore_errors=True)
