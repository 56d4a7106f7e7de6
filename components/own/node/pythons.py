"""The Pythons of a node: Debian's, and in a stack with a release from wheels, that build's virtual environment."""

from __future__ import annotations

import sys
from dataclasses import dataclass
from pathlib import Path

from .disk import DEBIAN, OWN, ROOT, Changes, on_disk, write

_VERSION = f"python3.{sys.version_info.minor}"
_CURRENT = ROOT / "usr/local/lib/halab/current"


@dataclass(frozen=True)
class Python:
    release: str = "2025.1"
    #: That of the virtual environment.
    folder: Path | None = None

    @property
    def program(self) -> Path:
        return self.folder / "bin/python3" if self.folder else Path(sys.executable)

    @property
    def library(self) -> Path:
        return self.folder / f"lib/{_VERSION}/site-packages" if self.folder else DEBIAN

    @property
    def path_file(self) -> Path:
        """Has the PYTHONPATH with which api.sh runs the user's migrations."""
        return OWN / ("pythonpath-release" if self.folder else "pythonpath")

    def is_unused(self) -> bool:
        """Whether this is a build that no service runs yet."""
        return self.folder is not None and all(link.resolve() != self.folder for link in _CURRENT.glob("*"))

    def lacks(self, name: str) -> bool:
        """For a package without metadata. A build has links to some of Debian's packages, but not to theirs."""
        return not (self.library / name).is_symlink()

    def put_first(self, folders: list[Path]) -> None:
        """Processes that start from now on search these folders before the library."""
        if self.folder:
            file = self.library / "halab-code.pth"
            text = f"import sys; sys.path[:0] = {list(map(str, folders))!r}\n"
        else:
            file = ROOT / f"usr/local/lib/{_VERSION}/dist-packages/halab-code.pth"
            text = "".join(f"{folder}\n" for folder in folders)
        if folders:
            write(file, text.encode(), 0o644)
        else:
            file.unlink(missing_ok=True)


def of(changes: Changes) -> list[Python]:
    release = changes.get("release")
    return [Python(), Python(release["name"], on_disk(release["folder"]))] if release else [Python()]


def running(changes: Changes, name: str) -> Python:
    """The Python of a service, or the one for a library of the user's: that of the core services."""
    release = changes.get("release")
    if not release or (name in release["services"] and name not in release["core"]):
        return Python()
    return of(changes)[-1]
