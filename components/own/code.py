"""What a node needs to run the user's code, beside that code."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from halab.components.recipes.recipe import File
from halab.components.variant import Stack
from halab.components.variant.code import PYTHON, Code
from halab.components.variant.releases import RELEASES, way

_MODULE = Path(__file__).with_name("halab_libraries.py")
_STARTUP = "import halab_libraries; halab_libraries.prefer_coming_code()\n"


def startup_files(stack: Stack, changes: Mapping[str, Any]) -> Iterator[File]:
    """The files with which each Python of a node finds the code among the node's `changes`, and its libraries.

    Debian's Python needs them only for libraries. That of a release from wheels also needs them for migrations: it
    would prefer the code in use to the new code.
    """
    bundles = stack.contents.bundles if stack.contents else ()
    code = [bundle for bundle in bundles if bundle.key.startswith("code.") and bundle.key in changes["bundles"]]
    may_have_libraries = any(isinstance(bundle, Code) for bundle in code)
    runs_on_wheels = bool(code) and "release" in changes
    if not may_have_libraries and not runs_on_wheels:
        return
    folders = [f"/usr/local/lib/python{PYTHON}/dist-packages"]
    if "release" in changes:
        folders.append(f"{stack.build.folder}/lib/python{PYTHON}/site-packages")
    for folder in folders:
        yield File(f"{folder}/{_MODULE.name}", _MODULE.read_text())
        # Python reads these files in the order of their names, and halab-code.pth has to be first.
        yield File(f"{folder}/halab-libraries.pth", _STARTUP)


def unit_type(stack: Stack, project: str, unit: str) -> str:
    """The Type that a later release gives the unit, if the user's code replaces its project; otherwise "".

    That code may be as new as any later release, and so may no longer tell systemd when it is up.
    """
    bundles = stack.contents.bundles if stack.contents else ()
    if all(bundle.key != f"code.{project}" for bundle in bundles):
        return ""
    for release in RELEASES.values():
        launch = release.launches.get(unit)
        if launch and launch.kind and way(stack.release, release.name):
            return launch.kind
    return ""
