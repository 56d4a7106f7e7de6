"""The user's own files and wheels, and a cache for their bundles."""

from __future__ import annotations

import zipfile
from pathlib import Path

import pytest
import yaml

from halab import children
from halab.project import ROOT
from halab.stack.workspace import Workspace

#: For a project with a build backend of its own in backend.py.
PYPROJECT = '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n'


@pytest.fixture
def own_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HALAB_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("BUILDS", str(tmp_path / "builds"))


def put(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(text.encode())


def loaded(project: Path, code: object = (), **role: object) -> Workspace:
    tree = yaml.safe_load((ROOT / "stacks/Pulumi.collapsed.yaml").read_text())
    tree["config"]["halab:stack"]["roles"]["controller"] |= role
    tree["config"]["halab:stack"]["code"] = code
    put(project, {"stacks/Pulumi.mine.yaml": yaml.safe_dump(tree)})
    return Workspace.load(project, "mine", project / "state")


def wheel(file: Path, name: str, files: dict[str, str], requires: str = "", tag: str = "py3-none-any") -> Path:
    metadata = f"Name: {name}\nVersion: 1\n" + (f"Requires-Dist: {requires}\n" if requires else "")
    about = {f"{name}-1.dist-info/METADATA": metadata, f"{name}-1.dist-info/WHEEL": f"Tag: {tag}\n"}
    with zipfile.ZipFile(file, "w") as archive:
        for path, text in {**about, **files}.items():
            archive.writestr(path, text)
    return file


def git(folder: Path, *arguments: str) -> str:
    done = children.git(folder, "-c", "user.name=A", "-c", "user.email=a@example.org", *arguments)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def commit(folder: Path, ref: str) -> str:
    """Commit the folder's files to a repository in it, and return the commit. Only `ref` and HEAD lead to it."""
    git(folder, "init", "--quiet")
    git(folder, "add", "--all")
    has_head = not children.git(folder, "rev-parse", "--verify", "HEAD").returncode
    parents = ("-p", "HEAD") if has_head else ()
    made = git(folder, "commit-tree", *parents, "-m", "A change", git(folder, "write-tree"))
    git(folder, "update-ref", ref, made)
    git(folder, "update-ref", "--no-deref", "HEAD", made)
    return made
