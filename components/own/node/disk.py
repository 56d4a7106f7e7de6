"""Where a node keeps the user's changes, in format 1. lib.sh and own.sh know some of these paths too."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

#: Tests give the node a folder of their own.
ROOT = Path(os.environ.get("HALAB_NODE_ROOT", "/"))
OWN = ROOT / "var/lib/halab/own-1"
PLACED = ROOT / "var/lib/halab/placed-1"
BUNDLES, UNPACKED = OWN / "bundles", OWN / "unpacked"
DEBIAN = ROOT / "usr/lib/python3/dist-packages"
#: The changes of a node, as components/own/steps.py describes them.
Changes = dict[str, Any]


class ChangeError(Exception):
    """A change cannot be made. The message begins with its key in the stack file."""


def load(name: str) -> Changes:
    """`wanted` by the stack file, `placed` on the disk, or last seen `healthy`."""
    file = OWN / f"{name}.json"
    return {"settings": {}, "bundles": {}, **(json.loads(file.read_text()) if file.exists() else {})}


def save(name: str, changes: Changes) -> None:
    write(OWN / f"{name}.json", json.dumps(changes).encode())


def bundle(changes: Changes, kind: str) -> Path | None:
    """The unpacked packages, files or script of the node's role."""
    found = (digest for key, digest in changes["bundles"].items() if key.split(".")[::2] == ["roles", kind])
    return next((UNPACKED / digest for digest in found), None)


def flat(path: str) -> str:
    return path.replace("/", "%")


def on_disk(path: str) -> Path:
    return ROOT / path.lstrip("/")


def write(file: Path, content: bytes, mode: int = 0o600, like: Path | None = None) -> None:
    """Replaces the file atomically. If `like` is a regular file, the new file gets its owner and mode."""
    file.parent.mkdir(parents=True, exist_ok=True)
    temporary = file.with_name(f".halab.{os.getpid()}")
    temporary.touch(0o600)
    temporary.write_bytes(content)
    if like and like.is_file() and not like.is_symlink():
        status = like.stat()
        os.chown(temporary, status.st_uid, status.st_gid)
        mode = status.st_mode
    temporary.chmod(mode)
    temporary.replace(file)


def unpack(digest: str, parent: Path) -> Path:
    """Extracts a bundle into a temporary folder in `parent`, which the caller renames when it is complete."""
    folder = parent / ".new"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    subprocess.run(["tar", "--no-same-owner", "--touch", "-xf", BUNDLES / digest, "-C", folder], check=True)
    return folder
