"""A folder that stands for a node on which the user's changes are applied."""

from __future__ import annotations

import subprocess
from pathlib import Path

from tests.pure.support.own_files import put


def deb(folder: Path, name: str, version: str, files: dict[str, str]) -> Path:
    control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: halab\nDescription: a test\n"
    put(tree := folder / f"{name}-{version}", {"DEBIAN/control": control, **files})
    subprocess.run(["dpkg-deb", "--build", tree], check=True, capture_output=True)
    return folder / f"{tree.name}.deb"
