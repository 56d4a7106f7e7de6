"""What root writes into a user's folders is that user's, to edit and to delete."""

from __future__ import annotations

import os
from pathlib import Path

from halab.debug import ignoring
from halab.errors import RefusedError
from halab.host.capacity import existing


def require_writable(path: Path) -> None:
    """Raises RefusedError where this user can neither change nor make the file or folder."""
    there = existing(path.resolve())
    if not os.access(there, os.W_OK):
        raise RefusedError(
            f"{there}: this user may not write there, so {path.name} cannot be saved; use a folder of your own"
        )


def write(path: Path, text: str, mode: str = "w") -> None:
    """A file, and those of its folders that are missing. `mode` is open()'s."""
    parent = path.parent.resolve()
    for folder in (*reversed(parent.parents), parent):
        if not folder.exists():
            folder.mkdir(exist_ok=True)
            hand_back(folder)
    with path.open(mode, encoding="utf-8") as file:
        file.write(text)
    hand_back(path)


def hand_back(path: Path) -> None:
    """Give what root has made to the owner of its folder; in root's own folders to who called sudo."""
    # A file system may know no owners.
    with ignoring(OSError, KeyError, ValueError):
        if os.geteuid() == 0 == path.lstat().st_uid and (path.is_file() or path.is_dir()) and not path.is_symlink():
            above = path.parent.stat()
            ids = (above.st_uid, above.st_gid) if above.st_uid else (os.environ["SUDO_UID"], os.environ["SUDO_GID"])
            os.chown(path, *map(int, ids), follow_symlinks=False)
