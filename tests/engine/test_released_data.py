"""Today's code opens the files that released versions wrote, and its program has their stack outputs."""

from __future__ import annotations

import json
import os
import re
import shutil
import tempfile
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console

from halab.admission import tags
from halab.cli.app import run
from halab.components.model.images import Tree
from halab.components.model.topology import derive
from halab.components.variant import load, load_deployed
from halab.components.variant.timers import Profile
from halab.fault import display, result
from halab.snapshot import manifest, state, store
from halab.stack import hypervisors, intent, pinned, record
from halab.stack.keys import Keys
from halab.stack.timing import History
from halab.stack.workspace import Workspace
from tests.engine.harness import ReadableEngine
from tests.engine.noted_stack import ROOT, Stack
from tests.released import HERE, LATER_RELEASES, PASSPHRASE, RELEASES, SNAPSHOT, STACK, observe, surface, unpack

SAMPLES = [(commit, domain_type) for commit, kinds in RELEASES.items() for domain_type in kinds]
LATER_SAMPLES = [(commit, domain_type) for commit, domain_type in SAMPLES if commit in LATER_RELEASES]


@pytest.fixture(params=SAMPLES, ids="-".join)
def workspace(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Workspace]:
    """The stack of a sample, in a project that has no stack file."""
    commit, domain_type = request.param
    with tempfile.TemporaryDirectory(prefix="hl-") as name:
        folder = Path(name)
        unpack(commit, domain_type, folder)
        (folder / "stacks").mkdir()
        shutil.copy(ROOT / "Pulumi.yaml", folder)
        for variable in [variable for variable in os.environ if variable.startswith("PULUMI_CONFIG_PASSPHRASE")]:
            monkeypatch.delenv(variable)
        for variable, path in (("PROJECT", folder), ("STATE", folder / "state"), ("CACHE", folder / "cache")):
            monkeypatch.setenv(f"HALAB_{variable}", str(path))
        monkeypatch.setattr(hypervisors, "SOCKETS", ())
        yield Workspace.deployed(folder, STACK, folder / "state")


def stored(file: Path) -> Any:
    return json.loads(file.read_text())


def lost(read: Any, written: dict[str, Any]) -> list[str]:
    """The keys of a stored document that the dataclass which was read from it lacks, or has with another value."""
    found = json.loads(json.dumps(asdict(read)))
    return [key for key, value in written.items() if key not in found or found[key] != value]


def test_the_kept_stack_file_still_loads_and_gives_the_same_nodes(workspace: Workspace) -> None:
    shutil.copy(workspace.description, workspace.project / "stacks" / f"Pulumi.{STACK}.yaml")
    profile = Profile(stored(workspace.project / "expected.json").get("profile", "patient"))
    assert load(workspace.project, STACK).with_auto(profile) == workspace.topology.stack
    nodes = {node.name: [node.domain, node.uuid, str(node.ip), node.nics[0].mac] for node in workspace.topology.nodes}
    assert nodes == stored(workspace.project / "expected.json")["nodes"]


def test_the_record_is_read_whole(workspace: Workspace) -> None:
    record.refuse_newer(workspace.state, STACK)
    assert lost(workspace.record(), stored(workspace.record_file)) == []


def test_the_seed_derives_the_same_passwords_ssh_keys_and_certificates(workspace: Workspace) -> None:
    keys, expected = Keys.load(STACK, workspace.state), stored(workspace.project / "expected.json")
    assert keys
    assert observe.secret_digests(keys.secrets, expected["secret_names"]) == expected["secrets"]
    assert keys.secrets.cloud_id == expected.get("cloud_id", "")


@pytest.mark.parametrize("workspace", LATER_SAMPLES, ids="-".join, indirect=True)
def test_the_kept_images_are_read_whole(workspace: Workspace) -> None:
    written = stored(workspace.paths.root / "images.json")["images"]
    images = pinned.recorded(workspace.paths)
    assert images.keys() == written.keys() == {node.image for node in workspace.topology.nodes}
    for name, image in images.items():
        if isinstance(image, Tree):
            assert str(image.folder) == written[name]["tree"]
        else:
            files = (image.disk, image.kernel, image.initrd)
            assert [{"path": str(file.path), "sha256": file.digest} for file in files] == written[name]["files"]


@pytest.mark.parametrize("commit", LATER_RELEASES)
def test_the_nodes_keep_their_hosts_and_the_hosts_their_slots(commit: str) -> None:
    description = HERE / commit / "three-hosts.yaml"
    placement, slots = map(json.loads, re.findall(r"format 1: (\{.*)", description.read_text()))
    stack = load_deployed("three-hosts", description)
    assert stack
    assert dict(stack.placed) == derive(stack).placement == placement
    assert dict(stack.slots) == slots


def test_the_checkpoint_opens_whole_with_the_stored_passphrase(workspace: Workspace) -> None:
    assert workspace.passphrase() == PASSPHRASE
    engine = ReadableEngine(workspace.project, STACK, workspace.checkpoint.parents[1], workspace.passphrase(), {})
    assert (
        engine.export()["deployment"]["resources"] == stored(workspace.checkpoint)["checkpoint"]["latest"]["resources"]
    )
    keys = Keys.load(STACK, workspace.state)
    assert keys
    assert engine.outputs(show_secrets=True)["admin_password"] == keys.secrets.value("KEYSTONE_ADMIN")


def test_the_tags_are_kept_or_made_from_the_record(workspace: Workspace) -> None:
    file = workspace.checkpoint.with_suffix(".pulumi-tags")
    expected = {"architecture": STACK, "owner": "alice", "created": "2026-12-01T12:00:00Z"}
    if file.exists():
        assert stored(file)["tags"] == expected
        file.write_text(file.read_text().replace('"owner"', '"team"'))
        expected["team"] = "alice"
    tags.write(workspace)
    assert stored(file)["tags"].items() >= expected.items()


def test_a_snapshot_passes_its_checksums_and_its_state_opens_on_another_host(workspace: Workspace) -> None:
    place = store.find(workspace.state, STACK, SNAPSHOT)
    read = store.read(place)
    store.check(place, read)
    assert lost(read, stored(place.folder / manifest.NAME)["snapshot"]) == []
    (workspace.state / "passphrase").write_text("that of another host\n")
    loaded, _ = state.load(workspace, place.folder)
    written = stored(place.folder / state.STATE)["checkpoint"]["latest"]["resources"]
    assert [resource.urn for resource in loaded.resources] == [resource["urn"] for resource in written]


def test_an_interrupted_restore_is_read_whole(workspace: Workspace) -> None:
    shutil.copy(workspace.project / "snapshot.json", intent.file(workspace.paths))
    assert lost(intent.read(workspace.paths), stored(intent.file(workspace.paths))) == []


def test_a_fault_result_is_read_whole_and_shown(workspace: Workspace) -> None:
    (file,) = result.folder(workspace.state, STACK).iterdir()
    (read,) = result.read_all(workspace.state, [STACK])
    assert lost(read, stored(file)) == []
    console = Console(width=200)
    with console.capture() as captured:
        console.print(display.outcome(read))
    assert "proxy-kill: survived" in captured.get()


def test_the_history_gives_estimates_a_chart_and_a_comparison(
    workspace: Workspace, capsys: pytest.CaptureFixture[str]
) -> None:
    assert lost(History.read(workspace.history), stored(workspace.history)) == []
    shutil.copy(workspace.description, workspace.project / "stacks" / f"Pulumi.{STACK}.yaml")
    assert run(["graph", "--kind", "times", "--stack", STACK]) == 0
    assert "galera" in capsys.readouterr().out
    assert run(["compare", "--stack", STACK, "--json"]) == 0
    compared = json.loads(capsys.readouterr().out)
    assert compared["costs"][0]["seconds"] == stored(workspace.build)["makespan"]
    assert compared["faults"][STACK]["proxy-kill"]["seconds"]["ping"] == 7


def test_the_program_has_every_released_output_and_the_secret_ones_stay_secret() -> None:
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        engine = Stack(Path(folder), STACK).engine()
        assert engine.up().ok
        resources = engine.export()["deployment"]["resources"]
    outputs = next(resource["outputs"] for resource in resources if resource["type"] == "pulumi:pulumi:Stack")
    secret = {name: isinstance(value, dict) and "ciphertext" in value for name, value in outputs.items()}
    for commit in RELEASES:
        assert {name: secret.get(name) for name in surface(commit)["outputs"]} == surface(commit)["outputs"]
