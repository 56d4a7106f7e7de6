"""A project and a host on which several stacks are listed, admitted and pruned."""

from __future__ import annotations

import os
import shutil
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from halab.backend import selection
from halab.backend.embedded import Embedded
from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.network import routes
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.host import capacity
from halab.stack import hypervisors
from halab.stack.workspace import Workspace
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


def stand(project: Path, name: str, days: float, *, variant: str = "collapsed", file: bool = True) -> Workspace:
    """A stack that came up so many days ago, as its state folder has it; none of its VMs runs."""
    if file and not written(project, name).exists():
        shutil.copy(written(project, variant), written(project, name))
    source = written(project, name) if file else written(project, variant)
    stack = load(project, name if file else variant)
    workspace = Workspace(project, derive(stack), Path(os.environ["HALAB_STATE"]))
    if not file:
        workspace = Workspace(project, derive(replace(stack, name=name)), workspace.state)
    begun = f"{datetime.now(UTC) - timedelta(days=days):%Y-%m-%dT%H:%M:%SZ}"
    workspace.note(hypervisor=EMBEDDED, engine="embedded", owner="somebody", since=begun, built=begun, verified=begun)
    workspace.description.write_text(source.read_text())
    machines = workspace.paths.etc / "qemu"
    machines.mkdir(parents=True)
    for node in workspace.topology.nodes:
        (machines / f"{node.domain}.xml").touch()
    return workspace
