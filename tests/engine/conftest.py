from __future__ import annotations

import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest

from halab.embedded.engine import program
from halab.embedded.engine.storage import cipher
from tests.engine.harness import Lab
from tests.engine.support.crash_engine import world, worlds
from tests.engine.support.libvirt_provider import fake, host, pool, qemu
from tests.warm_python import Fork

#: Fixtures that are defined beside their helpers.
__all__ = ["fake", "host", "pool", "qemu", "world", "worlds"]


@pytest.fixture(scope="module", autouse=True)
def warm_programs() -> Iterator[None]:
    """An engine in the test's own process forks its programs. One in ./halab starts a new interpreter."""

    def launch(python: str, folder: Path, environment: Mapping[str, str]) -> Fork:
        assert python == sys.executable
        return Fork([str(program.LAUNCHER)], folder, environment)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(program, "launch", launch)
        yield


@pytest.fixture
def quick_keys(monkeypatch: pytest.MonkeyPatch) -> None:
    """Key derivation that does not cost half a second per stack."""
    monkeypatch.setattr(cipher, "ITERATIONS", 1000)


@pytest.fixture
def lab(tmp_path: Path, quick_keys: None) -> Lab:
    return Lab(tmp_path / "lab")


@pytest.fixture
def make_lab(tmp_path: Path, quick_keys: None) -> Callable[..., Lab]:
    def make(name: str, **rest: Any) -> Lab:
        return Lab(tmp_path / name, **rest)

    return make


@pytest.fixture
def state() -> Iterator[Path]:
    """A folder whose path is short enough for a socket's."""
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        yield Path(folder) / "state"
