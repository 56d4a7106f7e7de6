"""new, list, prune and the room for an up: on a checkout and a state folder of the test's own."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import pytest
import yaml

from halab.admission import admission, doctor, survey
from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.kinds import NodeKind
from halab.backend.machines import Running
from halab.backend.network import routes
from halab.backend.network.claims import Taken
from halab.cli.app import run
from halab.components.model.topology import derive
from halab.components.variant import Variant, load, schema
from halab.components.variant.hosts import SYSTEM
from halab.embedded.engine.errors import LockedError
from halab.embedded.engine.storage.lock import Lock
from halab.errors import NoRoomError, RefusedError
from halab.host import budget, capacity
from halab.host.files import write_json
from halab.stack import hypervisors
from halab.stack.workspace import Workspace
from halab.up import down
from tests.backends import backend_of
from tests.pure.support.many_stacks import stand, written
from tests.pure.support.stacks import PROJECT


def description(project: Path, name: str) -> Any:
    return yaml.safe_load(written(project, name).read_text())["config"]["halab:stack"]


# new


def test_a_new_stack_is_its_variant_s_file_with_every_comment(
    project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["new", "mine", "--variant", "keepalived"]) == 0
    assert written(project, "mine").read_text() == schema.MODELINE + written(project, "keepalived").read_text()
    assert (project / "stacks" / schema.FILE).read_text() == schema.text()
    assert "halab preview --stack mine" in capsys.readouterr().out


def test_an_example_works_by_name_until_a_stack_of_one_s_own_takes_that_name(project: Path) -> None:
    shutil.copytree(PROJECT / "stacks/examples", project / "stacks/examples")
    assert load(project, "trial").trial
    assert run(["new", "trial"]) == 0
    assert not load(project, "trial").trial
    assert run(["new", "mine", "--example", "trial"]) == 0
    assert load(project, "mine").trial


def test_a_file_that_is_there_is_never_overwritten(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    written(project, "mine").write_text("mine")
    assert run(["new", "mine"]) == 2
    assert written(project, "mine").read_text() == "mine"
    assert capsys.readouterr().err.count("\n") == 1


def test_settings_are_put_where_they_belong(project: Path) -> None:
    assert run(["new", "mine", "--set", "roles.compute.count=2", "--set", "timers.token=5000"]) == 0
    found = description(project, "mine")
    assert found["roles"]["compute"] == {"count": 2, "cluster": "core", "membership": "remote"}
    assert found["timers"] == {"token": 5000}
    assert "# " in written(project, "mine").read_text()


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["mine", "--set", "roles.compute.count=many", "--set", "colour=red"], ["'many'", "colour"]),
        (["mine", "--set", "roles.compute.count"], ["roles.compute.count=2"]),
        (["mine", "--set", "variant.x=1"], ["is not a mapping"]),
        (["mine", "--set", "roles={"], ["YAML"]),
        (["mine", "--example", "ful"], ["did you mean full?"]),
        (["mine", "--example", "full", "--variant", "collapsed"], ["--variant or --example"]),
        (["mine", "--variant", "cloned"], ["'cloned': no file stacks/Pulumi.cloned.yaml"]),
        (["Mine"], ["'Mine'"]),
        (["../mine"], ["'../mine'"]),
    ],
)
def test_what_makes_no_stack_is_told_and_nothing_is_written(
    project: Path, arguments: list[str], said: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    before = sorted(project.rglob("*"))
    assert run(["new", *arguments]) == 2
    lines = capsys.readouterr().err.splitlines()
    assert all(any(word in line for line in lines) for word in said)
    assert sorted(project.rglob("*")) == before


def test_networks_that_a_route_meets_are_others_written_into_the_file(
    project: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    office = IPv4Network("10.0.0.0/8")
    monkeypatch.setattr(
        routes, "routes", lambda: [Taken(office, "the route to 10.0.0.0/8 (wg0)", "wg0", is_route=True)]
    )
    assert run(["new", "mine"]) == 0
    networks = description(project, "mine")["networks"]
    assert set(networks) == {"cloud"}
    assert not IPv4Network(networks["cloud"]).overlaps(office)
    assert "the route to 10.0.0.0/8 (wg0)" in capsys.readouterr().out


def test_networks_of_another_stack_s_file_are_kept_clear_of(project: Path) -> None:
    assert run(["new", "mine"]) == 0
    derived = derive(load(project, "mine"))
    written(project, "mine").unlink()
    theirs = written(project, "keepalived").read_text()
    outer = derived.outer.cidr.supernet(new_prefix=23)
    written(project, "other").write_text(f"{theirs}    networks: {{cloud: {derived.cloud.cidr}, outer: {outer}}}\n")
    assert run(["new", "mine"]) == 0
    mine = derive(load(project, "mine"))
    assert not mine.cloud.cidr.overlaps(derived.cloud.cidr)
    assert not mine.outer.cidr.overlaps(outer)


def test_a_name_that_is_still_up_without_a_file_is_not_given_again(
    project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    stand(project, "mine", 1, file=False)
    assert run(["new", "mine"]) == 2
    assert "halab down --stack mine" in capsys.readouterr().err


# list


def listed(capsys: pytest.CaptureFixture[str]) -> dict[str, dict[str, Any]]:
    capsys.readouterr()
    assert run(["list", "--json"]) == 0
    return {one["name"]: one for one in reversed(json.loads(capsys.readouterr().out)["stacks"])}


def test_every_stack_is_listed_also_one_whose_file_is_gone_and_one_nobody_can_read(
    project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    stand(project, "mine", 3)
    stand(project, "gone", 2, file=False)
    broken = stand(project, "broken", 1)
    broken.description.write_text("[")
    written(project, "broken").write_text("config: {}")
    found = listed(capsys)
    assert set(found) == {"collapsed", "keepalived", "mine", "gone", "broken"}
    assert {name: one["condition"] for name, one in found.items()} == {
        "collapsed": "down",
        "keepalived": "down",
        "mine": "stopped",
        "gone": "stopped",
        "broken": "stopped",
    }
    assert (found["mine"]["owner"], found["mine"]["variant"]) == ("somebody", "collapsed")
    assert found["mine"]["age"] == pytest.approx(3 * 86400, abs=60)
    assert found["gone"]["file"] == ""
    assert found["broken"]["variant"] == ""
    assert run(["list"]) == 0
    assert "no stack file in this project" in capsys.readouterr().out


def test_what_runs_of_a_stack_is_counted_also_in_another_state_folder(
    project: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = stand(project, "mine", 0)
    here = [Running(1, node.domain, 3072, 768, 5 << 20, mine.paths.root) for node in mine.topology.nodes[:4]]
    there = Running(2, "halab-theirs-controller-1", 1024, 0, 1 << 20, Path("/srv/theirs/stacks/theirs"))
    monkeypatch.setattr(survey, "running", lambda: [*here, Running(3, "", 0, 0, 9 << 20, mine.paths.root), there])
    found = listed(capsys)
    assert (found["mine"]["running"], found["mine"]["defined"]) == (4, len(mine.topology.nodes))
    assert found["mine"]["memory"] == (4 * 5 + 9) << 20
    assert found["mine"]["promised"] == 4 * (3072 + 768 + budget.QEMU_OVERHEAD)
    assert (found["theirs"]["state"], found["theirs"]["condition"]) == ("/srv/theirs", "interrupted")
    assert found["mine"]["condition"] == "verified"


def test_a_stack_that_a_command_is_changing_is_busy(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    mine = stand(project, "mine", 3)
    for file in (mine.up_lock, mine.checkpoint.with_suffix(".lock")):
        lock = Lock(file, lambda line: None)
        lock.acquire()
        assert listed(capsys)["mine"]["condition"] == "busy"
        lock.release()
        assert listed(capsys)["mine"]["condition"] == "stopped"


# Clouds that `pulumi up` changed without halab


def state_of(workspace: Workspace, *types: str, uri: str = SYSTEM) -> None:
    """What the Pulumi CLI leaves in halab's own backend; "libvirt": the provider at `uri`."""
    provider = {"type": "pulumi:providers:libvirt", "inputs": {"uri": uri}, "created": "2026-12-20T10:00:00.123456789Z"}
    resources = [provider if one == "libvirt" else {"type": one} for one in types]
    latest = {"manifest": {}, **({"resources": resources} if types else {})}
    write_json(workspace.checkpoint, {"version": 3, "checkpoint": {"stack": "", "latest": latest}})


def history(workspace: Workspace, *entries: tuple[str, str]) -> None:
    """(kind, result) of what the Pulumi CLI did, one after the other."""
    folder = workspace.engine_state / ".pulumi" / "history" / "halab" / workspace.stack
    for index, (kind, result) in enumerate(entries):
        entry = {"kind": kind, "result": result, "endTime": 1797760800 + index}
        write_json(folder / f"{workspace.stack}-{1797760800 + index}000000000.history.json", entry)


@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        ([("update", "succeeded")], "up"),
        ([("update", "failed"), ("update", "succeeded"), ("refresh", "succeeded")], "up"),
        ([("update", "succeeded"), ("update", "failed")], "interrupted"),
        ([], "interrupted"),
    ],
)
def test_a_cloud_of_which_only_its_state_tells_is_listed_as_it_is(
    project: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    entries: list[tuple[str, str]],
    expected: str,
) -> None:
    cloud = Workspace.load(project, "collapsed")
    state_of(cloud, "pulumi:pulumi:Stack", "libvirt")
    history(cloud, *entries)
    vms = [Running(1, node.domain, 1024, 0, 1 << 20, None) for node in cloud.topology.nodes]
    monkeypatch.setattr(survey, "running", lambda: vms)
    found = listed(capsys)["collapsed"]
    assert (found["condition"], found["running"], found["hypervisor"]) == (expected, len(vms), SYSTEM)
    assert (found["since"], found["owner"]) == ("2026-12-20T10:00:00Z", cloud.checkpoint.owner())


def test_its_vms_are_no_one_else_s(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud, other = (Workspace.load(project, name) for name in ("collapsed", "keepalived"))
    state_of(cloud, "pulumi:pulumi:Stack", "libvirt")
    vms = [Running(index, node.domain, 1024, 0, 1 << 20, None) for index, node in enumerate(cloud.topology.nodes)]
    monkeypatch.setattr(admission, "running", lambda: vms)
    monkeypatch.setattr(capacity, "memory", lambda: 8192)
    assert admission.look(cloud, backend_of(cloud, EMBEDDED, NodeKind.KVM)).shortages == ()
    (line,) = admission.look(other, backend_of(other, EMBEDDED, NodeKind.KVM)).shortages
    assert f"stack collapsed {len(vms) * (1024 + budget.QEMU_OVERHEAD)} MiB" in line
    assert "other VMs" not in line


def test_a_stack_that_pulumi_only_knows_by_name_is_down(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    state_of(Workspace.load(project, "collapsed"))
    assert listed(capsys)["collapsed"]["condition"] == "down"


def test_a_stack_that_pulumi_destroyed_takes_nothing_and_says_what_is_left(
    project: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = stand(project, "mine", 0.1)
    monkeypatch.setattr(capacity, "free", lambda folder: 1 << 30)
    monkeypatch.setattr(capacity, "memory", lambda: 1 << 20)
    other = Workspace.load(project, "keepalived")
    assert "stack mine (expected growth)" in "".join(
        admission.look(other, backend_of(other, EMBEDDED, NodeKind.KVM)).shortages
    )
    state_of(mine)
    assert "stack mine" not in "".join(admission.look(other, backend_of(other, EMBEDDED, NodeKind.KVM)).shortages)
    assert listed(capsys)["mine"]["condition"] == "destroyed"
    assert run(["list"]) == 0
    assert "./halab down -s mine" in capsys.readouterr().out
    for command in (["status"], ["verify"], ["ssh", "controller-1", "true"]):
        assert run([command[0], "--stack", "mine", *command[1:]]) == 2
        (said,) = capsys.readouterr().err.splitlines()
        assert "destroyed by pulumi" in said
        assert "./halab down --stack mine removes them" in said
    assert run(["prune", "--yes", "--files"]) == 0
    assert listed(capsys)["mine"]["condition"] == "down"
    assert not mine.paths.root.exists()
    assert written(project, "mine").exists()


def test_a_stack_whose_vms_and_state_are_gone_was_destroyed_too(
    project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = stand(project, "mine", 3)
    shutil.rmtree(mine.paths.etc)
    assert listed(capsys)["mine"]["condition"] == "destroyed"


def test_a_cloud_that_comes_up_after_that_has_an_age_of_its_own(project: Path) -> None:
    mine = stand(project, "mine", 9)
    state_of(mine)
    with admission.admitted(mine, backend_of(mine), "embedded", overcommit=True):
        record = mine.record()
    assert record is not None
    assert record.since > f"{datetime.now(UTC) - timedelta(minutes=5):%Y-%m-%dT%H:%M:%SZ}"
    assert not record.verified


def test_a_stack_that_pulumi_changes_is_busy(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    mine = stand(project, "mine", 3)
    mark = mine.engine_state / ".pulumi" / "locks" / "organization" / "halab" / "mine" / "a.json"
    for pid, expected in ((os.getpid(), "busy"), (1 << 30, "stopped")):
        write_json(mark, {"pid": pid, "hostname": "here"})
        assert listed(capsys)["mine"]["condition"] == expected


# prune


def test_without_anybody_to_ask_a_prune_only_shows(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    stand(project, "old", 9)
    assert run(["prune"]) == 0
    said = capsys.readouterr().out
    assert "old" in said
    assert "--yes" in said
    assert listed(capsys)["old"]["condition"] == "stopped"


def test_a_prune_takes_down_what_is_older_and_nothing_else(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    stand(project, "old", 9)
    stand(project, "gone", 30, file=False)
    young = stand(project, "young", 6.9)
    busy = stand(project, "busy", 9)
    lock = Lock(busy.up_lock, lambda line: None)
    lock.acquire()
    assert run(["prune", "--yes", "--json"]) == 0
    assert json.loads(capsys.readouterr().out) == {"chosen": ["gone", "old"], "gone": ["gone", "old"], "failed": {}}
    lock.release()
    found = listed(capsys)
    assert found["old"]["condition"] == "down"
    assert "gone" not in found
    assert (found["young"]["condition"], found["busy"]["condition"]) == ("stopped", "stopped")
    assert young.record() is not None
    assert written(project, "old").exists()


def test_a_prune_that_is_interrupted_goes_on_to_no_other_stack(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    begun: list[str] = []

    def interrupted(workspace: Workspace, console: object, **options: object) -> None:
        begun.append(workspace.stack)
        raise down.InterruptedDownError("interrupted")

    monkeypatch.setattr(down, "take_down", interrupted)
    stand(project, "old", 9)
    stand(project, "older", 30)
    assert run(["prune", "--yes"]) == 1
    assert len(begun) == 1


def test_files_go_only_when_asked_and_never_those_that_come_with_halab(
    project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    stand(project, "old", 9)
    stand(project, "collapsed", 9)
    shutil.copy(written(project, "collapsed"), written(project, "idle"))
    shutil.copy(written(project, "collapsed"), written(project, "fresh"))
    month = datetime.now(UTC).timestamp() - 30 * 86400
    for name in ("idle", "keepalived"):
        os.utime(written(project, name), (month, month))
    assert run(["prune", "--yes", "--files", "--json"]) == 0
    assert set(json.loads(capsys.readouterr().out)["gone"]) == {"old", "collapsed", "idle"}
    assert sorted(path.stem.removeprefix("Pulumi.") for path in (project / "stacks").iterdir()) == [
        "collapsed",
        "fresh",
        "keepalived",
    ]


def test_an_age_that_is_none_is_refused(project: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["prune", "--older-than", "soon"]) == 2
    assert "'soon'" in capsys.readouterr().err


def test_a_stack_whose_file_is_gone_or_broken_goes_down_as_it_came_up(
    project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    stand(project, "gone", 1, file=False)
    stand(project, "broken", 1)
    written(project, "broken").write_text("config: {}")
    for name in ("gone", "broken"):
        assert run(["down", "--stack", name]) == 0
    assert run(["down", "--stack", "gone"]) == 2
    assert "'gone'" in capsys.readouterr().err


def test_a_stack_that_another_command_is_changing_is_not_taken_down(
    project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = stand(project, "mine", 1)
    lock = Lock(mine.up_lock, lambda line: None)
    lock.acquire()
    assert run(["down", "--stack", "mine"]) == 2
    assert f"pid {os.getpid()}" in capsys.readouterr().err
    assert mine.record() is not None
    lock.release()
    assert run(["down", "--stack", "mine"]) == 0
    assert list((mine.state / "stacks").iterdir()) == []


# The room for an up

#: MiB of a host that has no room for the default cloud, whether its nodes are VMs or containers.
_TOO_LITTLE = budget.RESERVE + 1024


def test_an_up_without_room_is_one_line_with_the_shortfall_and_makes_nothing(
    project: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(capacity, "memory", lambda: _TOO_LITTLE)
    assert run(["up"]) == 2
    said = capsys.readouterr().err
    assert said.count("\n") == 1
    workspace = Workspace(project, derive(load(project, "collapsed")), Path(os.environ["HALAB_STATE"]))
    need = hypervisors.expected_kind(workspace).memory(workspace.topology)
    assert f"memory: {need + budget.RESERVE - _TOO_LITTLE} MiB short" in said
    assert "--overcommit" in said
    assert not Path(os.environ["HALAB_STATE"]).exists()


def test_overcommit_goes_on_and_says_what_is_short(
    project: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def reached(*arguments: object, **options: object) -> None:
        raise RefusedError("reached the doctor")

    monkeypatch.setattr(capacity, "memory", lambda: _TOO_LITTLE)
    monkeypatch.setattr(doctor, "require", reached)
    assert run(["up", "--overcommit"]) == 2
    said = capsys.readouterr()
    assert "reached the doctor" in said.err
    assert "MiB short" in said.out


def test_disk_is_short_where_images_and_what_nodes_write_exceed_what_is_free(
    project: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    workspace = Workspace.load(project, "collapsed")
    monkeypatch.setattr(capacity, "memory", lambda: 1 << 20)
    images = len({node.image for node in workspace.topology.nodes})
    need = sum(map(budget.allowance, workspace.topology.nodes)) + 2 * images * budget.IMAGE
    monkeypatch.setattr(capacity, "free", lambda folder: need)
    assert admission.look(workspace, backend_of(workspace)) == admission.Obstacles()
    monkeypatch.setattr(capacity, "free", lambda folder: need - 1)
    (line,) = admission.look(workspace, backend_of(workspace)).shortages
    assert line.startswith("disk: 1 GiB short")


def test_of_two_that_come_up_at_once_the_second_sees_what_the_first_will_take(
    project: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert run(["new", "mine"]) == 0
    first, second = (Workspace.load(project, name) for name in ("collapsed", "mine"))
    need = NodeKind.EMULATED.memory(first.topology)
    monkeypatch.setattr(capacity, "memory", lambda: 2 * need + budget.RESERVE - 1)
    admission.refuse(second, backend_of(second), overcommit=False)
    with admission.admitted(first, backend_of(first), "embedded", overcommit=False):
        with pytest.raises(NoRoomError, match=rf"mine: memory: 1 MiB short: .*stack collapsed {need} MiB"):
            admission.refuse(second, backend_of(second), overcommit=False)
        with (
            pytest.raises(LockedError, match=f"pid {os.getpid()}"),
            admission.admitted(first, backend_of(first), "embedded", overcommit=False),
        ):
            pass
    admission.refuse(second, backend_of(second), overcommit=False)
    record = first.record()
    assert record is not None
    assert (record.hypervisor, record.owner) == (EMBEDDED, capacity.user())
    assert Workspace.deployed(project, "collapsed").topology == first.topology


def test_what_was_let_in_is_not_asked_again_while_it_runs_but_growth_is(
    project: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    mine = stand(project, "mine", 0)
    one = Running(1, mine.topology.nodes[0].domain, 3072, 768, 1, mine.paths.root)
    monkeypatch.setattr(admission, "running", lambda: [one])
    monkeypatch.setattr(capacity, "memory", lambda: 4096)
    assert admission.look(mine, backend_of(mine)) == admission.Obstacles()
    monkeypatch.setattr(admission, "running", lambda: [replace(one, domain="")])
    assert admission.look(mine, backend_of(mine)).shortages
    monkeypatch.setattr(admission, "running", lambda: [one])
    grown = written(project, "mine").read_text().replace("compute: {count: 1", "compute: {count: 2")
    written(project, "mine").write_text(grown)
    larger = Workspace.load(project, "mine")
    assert admission.look(larger, backend_of(larger)).shortages


def test_vms_of_nobody_we_know_take_memory_too(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(admission, "running", lambda: [Running(1, "windows", 4096, 0, 1, None)])
    monkeypatch.setattr(capacity, "memory", lambda: 8192)
    workspace = Workspace.load(project, "collapsed")
    (line,) = admission.look(workspace, backend_of(workspace, EMBEDDED, NodeKind.KVM)).shortages
    assert f"other VMs {4096 + budget.QEMU_OVERHEAD} MiB" in line


def test_a_preview_warns_of_what_an_up_would_be_refused_for(
    project: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(capacity, "memory", lambda: _TOO_LITTLE)
    assert run(["preview", "--model", "--json"]) == 0
    (warning,) = json.loads(capsys.readouterr().out)["warnings"]
    assert "MiB short" in warning


def test_who_asked_is_who_called_sudo(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setenv("SUDO_USER", "ada")
    assert capacity.user() == "ada"
    monkeypatch.delenv("SUDO_USER")
    assert capacity.user() == "root"


# Git


def test_git_ignores_developers_stacks_and_keeps_those_of_halab(tmp_path: Path) -> None:
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    shutil.copy(PROJECT / ".gitignore", tmp_path)
    names = {name: f"stacks/Pulumi.{name}.yaml" for name in (*sorted(Variant), "mine", "collapsed-2")}
    command = ["git", "-C", str(tmp_path), "check-ignore", "--no-index", *names.values()]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.stdout.split() == [names["mine"], names["collapsed-2"]]
