"""Lays the user's folder over /, and brings back the files that it has covered."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from .disk import OWN, PLACED, ChangeError, Changes, bundle, flat, on_disk, write

_ORIGINALS = OWN / "originals"


def entries(changes: Changes) -> dict[str, Path]:
    """The user's files and links by their paths on the node."""
    if (folder := bundle(changes, "files")) is None:
        return {}
    found = (path for path in folder.rglob("*") if path.is_symlink() or path.is_file())
    return {f"/{path.relative_to(folder)}": path for path in sorted(found)}


def check(wanted: Changes) -> None:
    """Raises ChangeError for a file that would replace a folder."""
    for path in entries(wanted):
        if on_disk(path).is_dir() and not os.path.lexists(_ORIGINALS / flat(path)):
            raise ChangeError(f"files: {path} is a folder on the node, so a folder is needed in its place")


def place(old: Changes, new: Changes) -> Iterator[str]:
    """Yields each path before it changes. A file that covers another gets its owner and mode."""
    wanted = entries(new)
    for path in entries(old).keys() - wanted.keys():
        yield path
        _restore(path)
    for path, source in wanted.items():
        target, original = on_disk(path), _keep(path)
        if _content(source) != _content(target) or (not original.exists() and _mode(source) != _mode(target)):
            yield path
            if source.is_symlink():
                _copy(source, target)
            else:
                write(target, source.read_bytes(), _mode(source), like=original)
        if not source.is_symlink():
            write(PLACED / "files" / flat(path), source.read_bytes())


def _mode(path: Path) -> int:
    return path.lstat().st_mode


def _content(path: Path) -> bytes | Path | None:
    return path.readlink() if path.is_symlink() else path.read_bytes() if path.exists() else None


def _keep(path: str) -> Path:
    """The copy of the covered file. Its folder stays empty if the node had no such file."""
    folder = _ORIGINALS / flat(path)
    if not folder.exists():
        if os.path.lexists(on_disk(path)):
            _copy(on_disk(path), folder / "file")
        folder.mkdir(parents=True, exist_ok=True)
    return folder / "file"


def _restore(path: str) -> None:
    original = _keep(path)
    if os.path.lexists(original):
        _copy(original, on_disk(path))
        original.unlink()
    else:
        on_disk(path).unlink(missing_ok=True)
    original.parent.rmdir()
    (PLACED / "files" / flat(path)).unlink(missing_ok=True)


def _copy(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cp", "-aT", "--remove-destination", source, target], check=True)
