"""Finds the extensions that a stack file names, and reads their service.yaml. Nothing here runs their code."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from importlib.util import find_spec
from pathlib import Path

from halab.components.variant.extension.manifest import POSITIONS, read_manifest, service_of
from halab.components.variant.service import MANIFEST, Service
from halab.components.variant.values import Wrong
from halab.debug import ignoring

#: The files by which a folder brings something.
CONTENTS = (MANIFEST, "checks.py", "faults.py")
_PACKAGE = re.compile(r"[A-Za-z_][A-Za-z0-9_-]*")


@dataclass(frozen=True, slots=True)
class Extension:
    """A folder or an installed package that brings a service, checks or faults."""

    #: How the stack file names it. It is empty in an imported snapshot, whose extensions have no code.
    source: str
    #: Where a folder is. An installed package has none, since it is looked up whenever it is used.
    folder: str = field(default="", compare=False)
    service: Service | None = None
    #: The content of its service.yaml as JSON, or "".
    manifest: str = ""

    @property
    def package(self) -> str:
        """The name by which Python imports an installed package, or "" for a folder."""
        return "" if self.folder else self.source.replace("-", "_")

    def locate(self) -> Path:
        """The folder with its files. Raises Wrong if that is not there."""
        if not self.folder:
            return _installed(self.source)
        if not os.path.isdir(self.folder):
            raise Wrong((self.source, f"a folder is needed at {self.folder}"))
        return Path(self.folder)


def base_of(project: Path) -> Path:
    """Where relative paths start. An installed halab generates its project, with a link to the user's stacks/."""
    return (project / "stacks").readlink().parent if (project / "shipped").is_symlink() else project


def find(sources: Sequence[str], project: Path) -> tuple[Extension, ...]:
    """The extensions that a stack file's key `extensions` names.

    Raises Wrong for a name that leads to no extension, and ExtensionError for a bad service.yaml.
    """
    found: list[Extension] = []
    for source in sources:
        extension = _named(source, project)
        folder = extension.locate()
        if not any((folder / name).is_file() for name in CONTENTS):
            raise Wrong((source, f"{folder} has none of {', '.join(CONTENTS)}"))
        if (folder / MANIFEST).is_file():
            others = [other.service for other in found if other.service]
            if len(others) == len(POSITIONS):
                raise Wrong((source, f"at most {len(POSITIONS)} extensions can bring a service"))
            manifest = read_manifest(folder / MANIFEST, others)
            extension = Extension(source, extension.folder, service_of(manifest, len(others)), json.dumps(manifest))
        found.append(extension)
    return tuple(found)


def _named(source: str, project: Path) -> Extension:
    if _PACKAGE.fullmatch(source):
        return Extension(source)
    folder = os.path.abspath(base_of(project) / os.path.expanduser(source))
    return Extension(source, folder)


def _installed(name: str) -> Path:
    """The folder of an installed package. Looking up a name without dots imports nothing."""
    spec = None
    with ignoring(ValueError):
        spec = find_spec(name.replace("-", "_"))
    if spec is None or not spec.submodule_search_locations:
        rule = f"no such package is installed beside halab; for a folder, write ./{name}"
        raise Wrong((name, rule))
    return Path(next(iter(spec.submodule_search_locations)))
