"""doctor --stack: what a stack needs of this host, row by row, and a bad file's mistakes as rows."""

from __future__ import annotations

import json
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from halab.admission import admission, doctor, needs
from halab.admission.admission import Obstacles
from halab.backend import libvirt, selection
from halab.backend.kinds import NodeKind
from halab.backend.network.claims import Cause, Clash
from halab.cli.app import run
from halab.components.model.topology import Topology, derive
from halab.components.variant import Role, Variant
from halab.host import doctor as host
from halab.host.doctor import Check, Verdict
from halab.host.files import write_json
from halab.image import cache, spec
from halab.screen.text import duration
from halab.stack.timing import History
from halab.stack.workspace import Workspace
from tests.backends import backend_of
from tests.pure.support.scale import example

ROOT = Path(__file__).parents[2]


@pytest.fixture
def workspace(monkeypatch: pytest.MonkeyPatch) -> Iterator[Workspace]:
    """The default stack with a folder of state that does not exist yet."""
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        monkeypatch.setenv("HALAB_STATE", f"{folder}/state")
        monkeypatch.setenv("HALAB_CACHE", f"{folder}/cache")
        yield Workspace.load(ROOT, "collapsed")


def sized(topology: Topology, role: Role, **sizes: int) -> Topology:
    roles = tuple(replace(spec, **sizes) if spec.role is role else spec for spec in topology.stack.roles)  # type: ignore[arg-type]
    return derive(replace(topology.stack, roles=roles))


def test_a_stack_s_rows_name_everything_it_takes_of_the_host_and_make_nothing(workspace: Workspace) -> None:
    rows = {check.name: check for check in needs.rows(workspace)}
    images = {f"image {name}" for name in ("compute", "controller", "gateway", "storage")}
    assert rows.keys() == images | {
        *("stack", "engine", "nodes", "hypervisor", "VMs", "memory of VMs", "disk of VMs", "processors", "an up takes"),
        *("network cloud", "network outer", "addresses", "ports"),
    }
    assert "3 controller (3072 MiB, 1 vCPU, 8 GiB)" in rows["VMs"].seen
    for network in workspace.topology.networks:
        assert rows[f"network {network.key}"].seen.startswith(f"{network.cidr}, bridge {network.bridge}")
    assert all(f"{vip.name} {vip.ip}" in rows["addresses"].seen for vip in workspace.topology.vips)
    assert rows["ports"].seen.startswith("TCP none on ")
    assert needs.ports(example("instances")).seen.startswith("TCP 6080, 8774 on ")
    assert "UDP 14216 to 225.0.0.12" in rows["ports"].seen
    assert not workspace.state.exists()


@pytest.mark.parametrize("name", Variant)
def test_every_stack_that_comes_with_halab_has_its_rows(name: str, workspace: Workspace) -> None:
    other = Workspace.load(ROOT, name)
    rows = needs.rows(other)
    assert all(check.seen for check in rows)
    assert rows[0].verdict is Verdict.OK


@pytest.mark.parametrize("emulated", [True, False])
def test_memory_is_the_sum_that_an_up_is_refused_by(collapsed: Topology, emulated: bool) -> None:
    kind = NodeKind.EMULATED if emulated else NodeKind.KVM
    seen = needs.memory(collapsed, kind).seen
    assert f"up to {kind.memory(collapsed)} MiB" in seen
    controller = kind.memory_of(collapsed.role(Role.CONTROLLER)[0])
    assert f"3 controller ({controller} MiB)" in seen
    assert ("its translation cache" in seen) == emulated


def test_a_vm_wider_than_the_host_is_a_warning_that_names_the_key(collapsed: Topology) -> None:
    wide = sized(collapsed, Role.COMPUTE, vcpus=4)
    check = needs.processors(wide, cores=2, kind=NodeKind.KVM)
    assert (check.verdict, check.fix.split(":")[0]) == (Verdict.WARN, "set roles.compute.vcpus to 2 or fewer")
    assert needs.processors(wide, cores=4, kind=NodeKind.KVM).verdict is Verdict.OK


def test_an_image_that_is_not_built_says_how_long_building_took_the_last_time(
    collapsed: Topology, tmp_path: Path
) -> None:
    before = {check.name: check for check in needs.images(collapsed, tmp_path, NodeKind.KVM.images)}
    assert before["image compute"].seen == "not built"
    assert "is unknown" in before["image compute"].fix
    cache.learn_seconds({"debian": 40.0, "base-packages": 20.0, "compute-packages": 60.0}, tmp_path)
    cache.learn_seconds({"compute-root": 10.0, "kernel": 20.0, "compute": 30.04}, tmp_path)
    after = {check.name: check for check in needs.images(collapsed, tmp_path, NodeKind.KVM.images)}
    assert "about 3 min 00 s, like the last build" in after["image compute"].fix
    assert "./halab image build compute" in after["image compute"].fix
    assert "is unknown" in after["image controller"].fix
    Path(f"{cache.layer_directory(spec.installed('base'), tmp_path)}-1").mkdir(parents=True)
    assert "about 2 min 00 s" in next(iter(needs.images(collapsed, tmp_path, NodeKind.KVM.images))).fix
    assert cache.seconds(tmp_path)["compute"] == 30.0


def test_a_damaged_image_is_said_to_be_so(collapsed: Topology, tmp_path: Path) -> None:
    cache.image_directory("compute", tmp_path).mkdir(parents=True)
    assert next(iter(needs.images(collapsed, tmp_path, NodeKind.KVM.images))).seen.startswith("damaged: ")


def test_how_long_an_up_takes_is_known_from_earlier_ones_or_said_to_be_unknown(workspace: Workspace) -> None:
    assert (
        "unknown until the first up on this host (emulated VMs)"
        in needs.duration_of_up(workspace, NodeKind.EMULATED).seen
    )
    seconds = {step.name: 10.0 for step in workspace.plan.steps}
    other = workspace.history.with_name("other.json")
    write_json(other, {"seconds": seconds, "together": 5.0})
    expected = f"about {duration(len(seconds) * 10 / 5)}"
    assert (
        f"{expected} (VMs on KVM), estimated from other stacks on this host"
        in needs.duration_of_up(workspace, NodeKind.KVM).seen
    )
    write_json(other.with_name("other.build.json"), {"parts": {"build": 300.0, "fencing": 200.0}})
    longer = f"about {duration(len(seconds) * 10 / 5 + 200)}"
    assert (
        f"{longer} (VMs on KVM), estimated from other stacks on this host"
        in needs.duration_of_up(workspace, NodeKind.KVM).seen
    )
    write_json(workspace.history, {"seconds": seconds, "together": 2.0})
    assert f"about {duration(len(seconds) * 5)}" in needs.duration_of_up(workspace, NodeKind.KVM).seen
    write_json(workspace.build, {"parts": {"images": 900.0, "build": 300.0, "verification": 30.0, "fencing": 200.0}})
    assert f"about {duration(len(seconds) * 5 + 230)}" in needs.duration_of_up(workspace, NodeKind.KVM).seen


def test_histories_of_several_stacks_are_one_that_promises_the_least() -> None:
    found = needs.together([History({"a": 1.0}, 4.0), History({}, 0.5), History({"b": 2.0}, 3.0)])
    assert found == History({"a": 1.0, "b": 2.0}, 3.0)


def test_a_libvirtd_that_is_asked_for_and_does_not_answer_is_a_failed_row(
    workspace: Workspace, monkeypatch: pytest.MonkeyPatch
) -> None:
    choice = selection.Choice(backend_of(workspace, "qemu:///system"), "the stack file says so", "")
    monkeypatch.setattr(selection, "expect", lambda *_, **__: choice)
    monkeypatch.setattr(libvirt, "answers", lambda _: False)
    rows = {check.name: check for check in needs.rows(workspace)}
    assert rows["hypervisor"].verdict is Verdict.FAIL
    assert rows["hypervisor"].seen == "qemu:///system (the stack file says so): it does not answer"
    assert "virsh -c qemu:///system version" in rows["hypervisor"].fix
    monkeypatch.setattr(libvirt, "answers", lambda _: True)
    rows = {check.name: check for check in needs.rows(workspace)}
    assert rows["hypervisor"].verdict is Verdict.OK


def test_what_stands_against_the_stack_is_a_failed_row_and_exit_code_2(
    workspace: Workspace, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(host, "examine", lambda demand: [Check("system", Verdict.OK, "debian 12")])
    obstacles = Obstacles(
        (Clash(Cause.HOST_ROUTE, "networks.cloud: '10.0.0.0/22': overlaps the route to 10.0.0.0/8"),),
        ("memory: 5 MiB short",),
    )
    monkeypatch.setattr(admission, "look", lambda *_: obstacles)
    assert doctor.run(workspace, install=False, yes=False, as_json=True) == 2
    found = json.loads(capsys.readouterr().out)
    assert (found["ok"], found["stack"]) == (False, "collapsed")
    assert found["checks"][0] == {"about": "host", "name": "system", "verdict": "ok", "seen": "debian 12", "mend": ""}
    failed = [row["seen"] for row in found["checks"] if row["verdict"] == "fail"]
    assert failed == obstacles.lines
    monkeypatch.setattr(admission, "look", lambda *_: Obstacles())
    assert doctor.run(workspace, install=False, yes=False, as_json=False) == 0
    assert "this host can run collapsed" in capsys.readouterr().out


def test_a_bad_stack_file_is_rows_with_line_key_value_and_rule(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "stacks").mkdir()
    text = "config:\n  halab:stack:\n    variant: collapsd\n    timers: {token: 1}\n    pasword: hunter2\n"
    (tmp_path / "stacks" / "Pulumi.bad.yaml").write_text(text)
    monkeypatch.setenv("HALAB_PROJECT", str(tmp_path))
    assert run(["doctor", "--stack", "bad", "--json"]) == 2
    rows = {row["name"]: row for row in json.loads(capsys.readouterr().out)["checks"]}
    assert rows.keys() == {"variant", "timers.token", "pasword", "roles"}
    assert rows["timers.token"] == {
        **{"about": "file", "name": "timers.token", "verdict": "fail", "seen": "1", "line": 4},
        "mend": "a whole number from 800 to 60000 milliseconds is needed",
    }
    assert run(["doctor", "--stack", "bad"]) == 2
    said = capsys.readouterr().out
    assert "'collapsd'" in said
    assert "hunter2" not in said
    assert "4 mistakes; the host was not checked" in said
