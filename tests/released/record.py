"""`python -m tests.released.record COMMIT` pins the newest release, which must be listed in RELEASES.

It extracts the commit and lets that commit's own code describe its surface and write the samples. The recorder uses
today's module names, so a release is pinned before those change.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from halab.project import ROOT
from halab.pulumi import CloudArgs
from halab.stack.workspace import Workspace
from tests.released import (
    HERE,
    ORIGIN,
    RELEASES,
    documents,
    formats,
    inputs,
    json_keys,
    observe,
    own_changes,
    python_api,
    sample,
    unpack,
)

Sections = dict[str, dict[str, Any]]


def record(folder: Path, domain_types: tuple[str, ...], origin: Path = ORIGIN) -> None:
    """Describe the halab that this process imports. The samples are made in `origin`, which must not exist."""
    folder.mkdir(exist_ok=True)
    for domain_type in domain_types:
        outputs = sample.record(folder / f"{domain_type}.tar.xz", domain_type, origin)
    formats.record(folder / "formats.tar.xz", origin)
    own_changes.record(folder / "own-changes.tar.xz")
    _write_placement(folder / "three-hosts.yaml")
    surface = {"commands": observe.commands(), "stack_file": observe.stack_file_keys(), "outputs": outputs}
    _write_surface(folder / "surface.json", surface | _json_sections(folder) | _interface_sections())


def _json_sections(release: Path) -> Sections:
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        unpack(release.name, "qemu", Path(folder), release.parent)
        printed = documents.printed(ROOT, Path(folder))
    rows = {name: document[0] if isinstance(document, list) else document for name, document in printed.items()}
    return {
        "json": {name: list(row) for name, row in rows.items()},
        "json_paths": {name: json_keys.paths(document) for name, document in printed.items()},
    }


def _interface_sections() -> Sections:
    objects = python_api.public()
    return {
        "python_names": python_api.names(objects),
        "python_signatures": python_api.signatures(objects),
        "component_arguments": inputs.typed_keys(CloudArgs),
        "pytest": inputs.pytest_plugin(ROOT),
        "environment": inputs.environment_variables(ROOT),
    }


def _write_placement(file: Path) -> None:
    """Write the description of a cloud on several hosts."""
    with tempfile.TemporaryDirectory() as state:
        workspace = Workspace.load(ROOT, "three-hosts", Path(state))
        workspace.describe()
        file.write_text(workspace.description.read_text())


def _write_surface(file: Path, surface: Sections) -> None:
    """Each command, key or name gets one line."""
    sections = []
    for name, rows in surface.items():
        lines = ",\n".join(f" {json.dumps(key)}: {json.dumps(value)}" for key, value in rows.items())
        sections.append(f'"{name}": {{\n{lines}\n}}')
    file.write_text("{\n" + ",\n".join(sections) + "\n}\n")


def main(commit: str) -> None:
    if os.environ.get("HALAB_RECORDING") == commit:
        assert Path.cwd() == ROOT, "another halab than the release is imported"
        record(HERE / commit, RELEASES[commit])
        return
    with tempfile.TemporaryDirectory() as folder:
        archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=True)
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
        shutil.rmtree(Path(folder, "tests", "released"))
        Path(folder, "tests", "released").symlink_to(HERE)
        environment = {**os.environ, "HALAB_RECORDING": commit, "PYTHONPATH": f"{folder}/src"}
        subprocess.run([sys.executable, "-m", "tests.released.record", commit], cwd=folder, env=environment, check=True)


if __name__ == "__main__":
    main(sys.argv[1])
