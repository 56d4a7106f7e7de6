"""The files of the checkout under test."""

from __future__ import annotations

import shutil
from pathlib import Path

from halab import children


def tracked(project: Path) -> list[str]:
    """The checkout's files, by their paths in it; in a copy without git's folder all but hidden and compiled ones."""
    listed = children.git(project, "ls-files", "-z")
    if listed.returncode:
        found = [str(path.relative_to(project)) for path in project.rglob("*")]
        names = [name for name in found if not name.startswith(".") and "__pycache__" not in name]
    else:
        names = listed.stdout.split("\0")
    return [name for name in names if name and ((project / name).is_file() or (project / name).is_symlink())]


def copy_checkout(project: Path, target: Path) -> None:
    """The checkout's files as they are now."""
    for name in tracked(project):
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(project / name, target / name, follow_symlinks=False)
