"""A project and a host on which several stacks are listed, admitted and pruned."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from halab.backend import selection
from halab.backend.embedded import Embedded
from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.network import routes
from halab.host import capacity
from halab.stack import hypervisors
from tests.pure.support.stacks import PROJECT


@pytest.fixture
def project(tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A checkout with two of halab's stack files, on a host with room, where nothing runs and no libvirt answers."""
    (tmp_path / "stacks").mkdir()
    for name in ("collapsed", "keepalived"):
        shutil.copy(PROJECT / "stacks" / f"Pulumi.{name}.yaml", tmp_path / "stacks")
    shutil.copy(PROJECT / "Pulumi.yaml", tmp_path)
    monkeypatch.setenv("HALAB_PROJECT", str(tmp_path))
    monkeypatch.setenv("HALAB_STATE", str(state / "s"))
    monkeypatch.setenv("HALAB_CACHE", str(state / "c"))
    monkeypatch.delenv("HALAB_STACK", raising=False)
    monkeypatch.setattr(hypervisors, "SOCKETS", ())
    monkeypatch.setattr(
        selection, "_place", lambda at, kind: (Embedded(at.topology, at.paths, kind, EMBEDDED), "a test")
    )
    monkeypatch.setattr(routes, "routes", list)
    monkeypatch.setattr(capacity, "free", lambda folder: 1 << 50)
    for module in ("admission", "survey"):
        monkeypatch.setattr(f"halab.admission.{module}.running", list)
    monkeypatch.setattr("halab.admission.new.running", list)
    return tmp_path


def written(project: Path, name: str) -> Path:
    return project / "stacks" / f"Pulumi.{name}.yaml"
