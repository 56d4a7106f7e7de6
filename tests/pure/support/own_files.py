"""The user's own files and wheels, and a cache for their bundles."""

from __future__ import annotations

import zipfile
from pathlib import Path

import pytest


@pytest.fixture
def own_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HALAB_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("BUILDS", str(tmp_path / "builds"))


def put(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(text.encode())


def wheel(file: Path, name: str, files: dict[str, str], requires: str = "", tag: str = "py3-none-any") -> Path:
    metadata = f"Name: {name}\nVersion: 1\n" + (f"Requires-Dist: {requires}\n" if requires else "")
    about = {f"{name}-1.dist-info/METADATA": metadata, f"{name}-1.dist-info/WHEEL": f"Tag: {tag}\n"}
    with zipfile.ZipFile(file, "w") as archive:
        for path, text in {**about, **files}.items():
            archive.writestr(path, text)
    return file
