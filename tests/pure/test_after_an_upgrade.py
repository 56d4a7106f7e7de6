"""A cloud that another version of halab made: an older one's is asked, entered and taken down, a newer one's let be."""

from __future__ import annotations

import json
import os
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.kinds import NodeKind
from halab.cli.app import run
from halab.components.model.topology import derive
from halab.components.variant import Role, Service, load
from halab.embedded.engine.errors import NewerStateError
from halab.embedded.engine.storage import checkpoint
from halab.host.files import write_json
from halab.snapshot import manifest, store
from halab.stack import hypervisors
from halab.stack.record import STATE_VERSION
from halab.stack.workspace import Workspace
from tests.pure.support.stacks import PROJECT

#: Of the stack file that the cloud was made from, what a later release might forbid, and none does that made it.
TIGHTENED: dict[str, Any] = {
    "a number beyond its range": {"timers": {"token": 999_999}, "roles": {"controller": {"count": 33}}},
    "a key that is gone": {"colour": "red", "timers": {"token": 5000, "gone": 1}, "roles": {"wizard": {"count": 1}}},
    "a word that is gone": {"suite": "bookworm", "roles": {"storage": {"services": ["nfs", "samba"]}}},
    "a rule between keys": {"roles": {"controller": {"count": 2}}},
    "a network of another size": {"networks": {"cloud": "100.64.0.0/12"}},
}


@pytest.fixture
def project(tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A checkout with one stack file, on a host where no libvirt answers."""
    (tmp_path / "stacks").mkdir()
    shutil.copy(PROJECT / "stacks" / "Pulumi.collapsed.yaml", tmp_path / "stacks" / "Pulumi.mine.yaml")
    shutil.copy(PROJECT / "Pulumi.yaml", tmp_path)
    monkeypatch.setenv("HALAB_PROJECT", str(tmp_path))
    monkeypatch.setenv("HALAB_STATE", str(state))
    monkeypatch.delenv("HALAB_STACK", raising=False)
    monkeypatch.setattr(hypervisors, "SOCKETS", ())
    return tmp_path


def merged(tree: Any, change: Any) -> Any:
    if not isinstance(tree, dict) or not isinstance(change, dict):
        return change
    return {**tree, **{key: merged(tree.get(key), value) for key, value in change.items()}}


def stand(project: Path, change: Any) -> Workspace:
    """A cloud that was made from the file with `change` in it; a reboot has stopped its VMs."""
    file = project / "stacks" / "Pulumi.mine.yaml"
    workspace = Workspace(project, derive(load(project, "mine")), Path(os.environ["HALAB_STATE"]))
    file.write_text(yaml.safe_dump(merged(yaml.safe_load(file.read_text()), {"config": {"halab:stack": change}})))
    workspace.note(hypervisor=EMBEDDED, engine="embedded", owner="me", since="2020-01-01T00:00:00Z", built="yes")
    shutil.copy(file, workspace.description)
    machines = workspace.paths.etc / "qemu"
    machines.mkdir(parents=True)
    for node in workspace.topology.nodes:
        (machines / f"{node.domain}.xml").touch()
    return workspace


@pytest.mark.parametrize("kept", [True, False], ids=["kept", "only-its-file"])
@pytest.mark.parametrize("change", TIGHTENED.values(), ids=TIGHTENED)
def test_a_cloud_is_asked_entered_and_taken_down_whatever_todays_rules_say_of_its_file(
    project: Path, change: Any, kept: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = stand(project, change)
    if not kept:
        mine.description.unlink()
    assert run(["preview", "--model", "--stack", "mine"]) == 2, "an up would be refused"
    capsys.readouterr()
    for command in (["status"], ["verify"], ["ssh", "controller-1", "true"], ["env"]):
        assert run([command[0], "--stack", "mine", *command[1:]]) == 2
        assert "its hypervisor does not run (was this host rebooted?)" in capsys.readouterr().err, command
    assert run(["list", "--json"]) == 0
    (row,) = (one for one in json.loads(capsys.readouterr().out)["stacks"] if one["state"] == str(mine.state))
    assert (row["variant"], row["condition"]) == ("collapsed", "stopped")
    assert run(["down", "--stack", "mine"]) == 0
    assert "mine is down" in capsys.readouterr().out
    assert not mine.paths.root.exists()


def test_an_old_cloud_is_pruned_whatever_todays_rules_say_of_its_file(project: Path) -> None:
    mine = stand(project, TIGHTENED["a rule between keys"])
    assert run(["prune", "--yes"]) == 0
    assert not mine.paths.root.exists()


def test_what_a_cloud_was_made_from_counts_and_not_what_its_file_has_become(project: Path) -> None:
    stand(project, {"roles": {"controller": {"count": 2}, "compute": {"count": 4}}, "timers": {"token": 500}})
    (project / "stacks" / "Pulumi.mine.yaml").write_text("config: [")
    stack = Workspace.deployed(project, "mine").topology.stack
    counts = {spec.role: spec.count for spec in stack.roles}
    assert counts == {Role.CONTROLLER: 2, Role.COMPUTE: 4, Role.STORAGE: 1, Role.GATEWAY: 1}
    assert stack.timers.token == 500
    assert stack.cluster.manages == {Service.GALERA, Service.RABBITMQ, Service.MEMCACHED, Service.HAPROXY}


def test_a_stack_that_was_never_up_is_still_refused_for_its_file(
    project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = stand(project, TIGHTENED["a rule between keys"])
    shutil.rmtree(mine.paths.root)
    assert run(["status", "--stack", "mine"]) == 2
    assert "roles.controller.count: 2" in capsys.readouterr().err


COMMANDS = (["status"], ["up", "--yes"], ["down"], ["verify"], ["ssh", "controller-1", "true"], ["logs"], ["preview"])


@pytest.mark.parametrize("file", ["halab.json", "keys/seed.json", "snapshot.json", "the state"])
def test_what_a_newer_halab_made_is_left_to_it(project: Path, file: str, capsys: pytest.CaptureFixture[str]) -> None:
    mine = stand(project, {})
    path = mine.checkpoint if file == "the state" else mine.paths.root / file
    before = json.loads(path.read_text()) if path.exists() else {}
    write_json(path, {"version": 5, **before})
    there = {one: one.read_bytes() for one in mine.state.rglob("*") if one.is_file()}
    for command in COMMANDS:
        assert run([command[0], "--stack", "mine", *command[1:]]) == 2
        (said,) = capsys.readouterr().err.splitlines()
        assert f"{path}: made by a newer halab (version 5, this one reads " in said, command
        assert said.endswith("use that halab")
    assert run(["prune", "--yes"]) == 1
    assert "made by a newer halab" in capsys.readouterr().out
    assert {one: one.read_bytes() for one in mine.state.rglob("*") if one.is_file()} == there


def test_the_engine_s_own_word_for_a_newer_state_is_not_damaged(tmp_path: Path) -> None:
    assert max(checkpoint.READABLE) == STATE_VERSION
    file = tmp_path / "mine.json"
    file.write_text(json.dumps({"checkpoint": {"latest": {}}, "version": STATE_VERSION + 1}))
    with pytest.raises(NewerStateError, match=r"mine.json: made by a newer halab \(version 5"):
        checkpoint.Store(file, "mine").read()


def test_a_snapshot_of_a_newer_halab_is_not_called_damaged(tmp_path: Path) -> None:
    (tmp_path / manifest.NAME).write_text(json.dumps({"format": manifest.FORMAT + 1, "snapshot": {}}))
    with pytest.raises(manifest.NewerSnapshotError, match=r"made by a newer halab .* use that halab, or remove it"):
        store.read(store.Snapshot(tmp_path, "mine", False))


def test_the_manifest_of_containers_opens_as_it_was_stored(tmp_path: Path) -> None:
    stored = Path(__file__).parent / "fixtures" / "snapshot-3"
    read = manifest.read(stored)
    assert (read.kind, len(read.guests)) == (NodeKind.CONTAINERS, 6)
    manifest.write(tmp_path, read)
    assert (tmp_path / "manifest.json").read_text() == (stored / "manifest.json").read_text()
