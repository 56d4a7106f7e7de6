"""A folder of files. Its copy is on the same file system.

Options: `path`; `copies`, the folder of all baselines' copies; `linked`, for files that are never rewritten and so
can be hard links; `touched`, if their times change with use; `spared`, names in the folder that are left alone.
"""

from __future__ import annotations

import os
import shutil
import stat
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Options = dict[str, Any]
#: By relative path: mode, owner and group, and for what is no folder its size and the second of its last change.
State = dict[str, list[int]]
_FOLDER_FIELDS = 3


def keep(id: str, options: Options) -> State:
    folder, copy = Path(options["path"]), _copy_of(id, options)
    state = _state(folder, options)
    # A later change must not fall into the same second. Finer times would not survive every snapshot.
    if any(facts[-1] >= int(time.time()) for facts in state.values() if not _is_folder(facts)):
        time.sleep(1)
    Path(options["copies"]).mkdir(mode=0o700, parents=True, exist_ok=True)
    copy.mkdir(parents=True)
    _transfer(state, folder, copy, options)
    return state


def look(id: str, options: Options, kept: State) -> State:
    return _state(Path(options["path"]), options)


def put_back(id: str, options: Options, kept: State) -> None:
    folder = Path(options["path"])
    found = _state(folder, options)
    for name in sorted(found, reverse=True):
        stays_a_folder = name in kept and _is_folder(kept[name]) and _is_folder(found[name])
        if found[name] != kept.get(name) and not stays_a_folder:
            _remove(folder / name)
    lacking = {name: facts for name, facts in kept.items() if found.get(name) != facts}
    _transfer(lacking, _copy_of(id, options), folder, options)


def damage(id: str, options: Options, kept: State) -> str:
    copied = _state(_copy_of(id, options), options)
    for name, facts in kept.items():
        if not _is_folder(facts) and copied.get(name) != facts:
            return f"the copy of {name} is {'changed' if name in copied else 'gone'}"
    return ""


def forget(id: str, options: Options) -> None:
    _remove(Path(options["copies"], id))


def _copy_of(id: str, options: Options) -> Path:
    return Path(options["copies"], id, options["path"].strip("/").replace("/", "-"))


def _is_folder(facts: list[int]) -> bool:
    return len(facts) == _FOLDER_FIELDS


def _state(folder: Path, options: Options) -> State:
    state = {}
    for path, status in _walk(str(folder), frozenset(options.get("spared", ()))):
        facts = [status.st_mode, status.st_uid, status.st_gid]
        if not stat.S_ISDIR(status.st_mode):
            facts += [status.st_size, 0 if options.get("touched") else int(status.st_mtime)]
        state[os.path.relpath(path, folder)] = facts
    return state


def _walk(folder: str, spared: frozenset[str] = frozenset()) -> Iterator[tuple[str, os.stat_result]]:
    """A service may delete files meanwhile."""
    try:
        entries = [entry for entry in os.scandir(folder) if entry.name not in spared]
    except FileNotFoundError:
        return
    for entry in entries:
        try:
            status = entry.stat(follow_symlinks=False)
        except FileNotFoundError:
            continue
        yield entry.path, status
        if stat.S_ISDIR(status.st_mode):
            yield from _walk(entry.path)


def _remove(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def _transfer(state: State, source: Path, target: Path, options: Options) -> None:
    """Folders are made from the state alone, so that a rebuilt node needs no copy of empty ones."""
    for name, facts in sorted(state.items()):
        if _is_folder(facts):
            mode, owner, group = facts
            (target / name).mkdir(exist_ok=True)
            os.chown(target / name, owner, group)
            os.chmod(target / name, stat.S_IMODE(mode))
    if files := [os.fsencode(name) for name, facts in state.items() if not _is_folder(facts)]:
        way = "--link" if options.get("linked") else "--reflink=auto"
        command = ["xargs", "--null", "cp", "--archive", "--parents", way, f"--target-directory={target}", "--"]
        subprocess.run(command, input=b"\0".join(files), cwd=source, check=True)
