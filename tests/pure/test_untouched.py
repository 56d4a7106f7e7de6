"""Only a cloud that nothing but `up` has had is kept as a golden one."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

from halab.access import console, env, ssh
from halab.admission import admission, tags
from halab.backend.kinds import NodeKind
from halab.backend.power import Power
from halab.components.model.topology import Topology
from halab.screen.progress import Callback
from halab.snapshot import golden, save
from halab.snapshot.store import Snapshot
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.up import down
from tests.backends import backend_of

ROOT = Path(__file__).parents[2]
URI = "qemu:///system"


@pytest.fixture
def workspace(collapsed: Topology, state: Path, monkeypatch: pytest.MonkeyPatch) -> Workspace:
    """A stack that is down; nothing refuses it, and no program replaces this process."""
    monkeypatch.setattr(admission, "refuse", lambda *arguments, **options: [])
    monkeypatch.setattr(tags, "write", lambda workspace: None)
    monkeypatch.setattr(os, "execv", lambda *arguments: None)
    return Workspace(ROOT, collapsed, state)


def unfinished_up(workspace: Workspace) -> None:
    with admission.admitted(workspace, backend_of(workspace, URI, NodeKind.KVM), "embedded", overcommit=True):
        Keys.create(workspace.stack, workspace.state)


def fault(workspace: Workspace) -> None:
    with admission.under_fault(workspace):
        pass


def plain_pulumi(workspace: Workspace) -> None:
    with admission.by_hand(workspace, {"variant": "collapsed"}, URI, lambda: None):
        pass


def attach(workspace: Workspace) -> None:
    terminal = SimpleNamespace(isatty=lambda: True)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(console, "sys", SimpleNamespace(stdin=terminal, stdout=terminal, stderr=None))
        patch.setattr(Power, "states", lambda power: {"controller-1": "running"})
        console.run(workspace, None, log=False, lines=1, force=False)


ENTRIES: dict[str, Callable[[Workspace], object]] = {
    "hand-over": Workspace.hand_over,
    "ssh": lambda workspace: ssh.run(workspace, None, ()),
    "env": lambda workspace: env.run(workspace, None, ()),
    "console": attach,
    "fault": fault,
    "pulumi up": plain_pulumi,
}


@pytest.mark.parametrize("entry", ENTRIES)
def test_a_cloud_is_untouched_over_several_ups_until_it_is_entered(workspace: Workspace, entry: str) -> None:
    unfinished_up(workspace)
    unfinished_up(workspace)
    assert workspace.untouched
    ENTRIES[entry](workspace)
    unfinished_up(workspace)
    assert not workspace.untouched


def test_a_cloud_that_plain_pulumi_began_is_not_untouched(workspace: Workspace) -> None:
    plain_pulumi(workspace)
    unfinished_up(workspace)
    assert not workspace.untouched


def test_a_cloud_that_an_older_halab_began_is_not_untouched(workspace: Workspace) -> None:
    workspace.note(hypervisor=URI, since="2026-01-01T00:00:00Z")
    unfinished_up(workspace)
    assert not workspace.untouched


def test_down_leaves_no_mark(workspace: Workspace) -> None:
    unfinished_up(workspace)
    down.forget_stack(workspace)
    assert not workspace.untouched


@pytest.mark.parametrize(("entered", "left"), [("never", "new"), ("before", "old"), ("while it is saved", None)])
def test_a_fresh_up_replaces_the_golden_cloud_only_by_an_untouched_one(
    workspace: Workspace, monkeypatch: pytest.MonkeyPatch, entered: str, left: str | None
) -> None:
    manifest = workspace.state / "golden" / "ab" / "manifest.json"

    def write(content: str) -> None:
        manifest.parent.mkdir(parents=True)
        manifest.write_text(content)

    def saving(where: object, place: Snapshot, *told: object) -> None:
        write("new")
        if entered == "while it is saved":
            workspace.mark_touched()

    monkeypatch.setattr(golden, "Site", lambda *arguments: SimpleNamespace(seconds={}))
    monkeypatch.setattr(golden, "key", lambda *arguments: "ab")
    monkeypatch.setattr(save, "save", saving)
    write("old")
    unfinished_up(workspace)
    if entered == "before":
        workspace.mark_touched()
    kept = golden.keep(workspace, backend_of(workspace, URI), Callback(None), anew=True)
    assert bool(kept) is (left == "new")
    assert (manifest.read_text() if manifest.exists() else None) == left
