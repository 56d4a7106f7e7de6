"""The key `release`: its values, its locks, the files that it puts on nodes, and the changes that are refused."""

from __future__ import annotations

from dataclasses import replace
from itertools import groupby
from pathlib import Path

import pytest

from halab import status
from halab.admission import releases as admission
from halab.backend.images import Disks, RootTrees
from halab.components.model.topology import derive
from halab.components.plan import plan
from halab.components.upgrade.steps import by_phase
from halab.components.variant import StackError, load_deployed, releases
from halab.components.variant.loading import noting_defaults
from halab.components.variant.releases import CORE, RELEASES, Build, shipped
from halab.errors import RefusedError
from halab.fault.workloads.rpc import usual_seconds
from halab.image import locks, renewal, spec
from halab.stack import hypervisors, image, upgrades
from halab.status import upgrading, waiting
from tests.pure.status_answers import OFF, edit, healthy
from tests.pure.support.releases import Project, stack_with, text_with, upgraded

NEWER = ["2026.1", "2026.2"]


@pytest.fixture
def project(tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch) -> Project:
    monkeypatch.setenv("HALAB_CACHE", str(tmp_path / "cache"))
    return Project(tmp_path, state)


def drop_ins(keys: str, node: str = "controller-1") -> dict[str, str]:
    step = plan(derive(stack_with(keys, "instances"))).by_name[f"release.install@{node}"]
    return {Path(file.path).name: file.content for file in step.files}


@pytest.mark.parametrize("written", ["2026.1", "'2026.1'", '"2026.1"'])
def test_a_release_is_read_with_or_without_quotes(written: str) -> None:
    assert stack_with(f"release: {written}").release == "2026.1"


@pytest.mark.parametrize("written", ["2025.2", "2026.10", "2026", "gazpacho", "true", "[2026.1]", "''"])
def test_an_unknown_release_is_refused_in_one_line_with_the_known_ones(written: str) -> None:
    with pytest.raises(StackError) as refusal:
        stack_with(f"release: {written}")
    (line,) = str(refusal.value).splitlines()
    assert "release: " in line
    assert "one of 2025.1, 2026.1, 2026.2 is needed" in line


def test_the_default_release_has_no_step_and_no_image_of_its_own() -> None:
    topology = derive(stack_with("release: 2025.1"))
    assert topology == derive(stack_with(""))
    assert [step.name for step in plan(topology).steps if step.stage.startswith(("release", "upgrade"))] == []


@pytest.mark.parametrize("release", NEWER)
def test_a_lock_has_a_hash_for_every_wheel_and_each_project_in_its_series(release: str, project: Project) -> None:
    lock = RELEASES[release].lock
    assert locks.take(lock) == shipped(release).lock
    locked = locks.versions(lock.read_text())
    assert {name: int(locked[wheel].partition(".")[0]) for name, wheel in CORE.items()} == RELEASES[release].majors


@pytest.mark.parametrize("release", NEWER)
def test_only_the_images_with_core_services_get_the_release(release: str) -> None:
    images = {node.role: node.image for node in derive(stack_with(f"release: {release}", "instances")).nodes}
    name = shipped(release).name
    assert images == {
        "controller": f"controller-full-{name}",
        "compute": f"compute-full-{name}",
        "storage": "storage",
        "gateway": "gateway",
    }


def test_an_image_with_a_release_is_one_more_layer_on_the_usual_root() -> None:
    name = shipped("2026.1").of_image("controller-full")
    root = RootTrees().layer(name)
    assert root.below["BELOW"] == spec.root("controller-full")
    disk = Disks(emulated=True).layer(name)
    assert (disk.is_disk, root.is_disk, root.below["RELEASE"].is_disk) == (True, False, False)
    assert (disk.below["BELOW"], "GUEST_KERNEL" in disk.below) == (root, True)
    assert root.key() != RootTrees().layer(Build("2026.1", "0" * 8).of_image("controller-full")).key()


@pytest.mark.parametrize("release", NEWER)
@pytest.mark.parametrize("node", ["controller-1", "compute-1"])
def test_every_core_unit_starts_upstreams_entry_point_and_no_launcher_of_halabs(release: str, node: str) -> None:
    files = drop_ins(f"release: {release}", node)
    folder = str(shipped(release).folder)
    for name, text in files.items():
        if name.endswith(".ini"):
            assert f"virtualenv = {folder}\nmodule = " in text
            assert ".wsgi." in text
            assert "wsgi-file" not in text
        elif name.endswith(".conf"):
            command = text.splitlines()[2].removeprefix("ExecStart=")
            assert command.startswith((f"{folder}/bin/", "/usr/bin/uwsgi_python3 --ini /etc/halab/releases/"))
            assert "ovn_metadata_agent.py" not in command
    assert not [name for name in files if name.startswith(("heat", "swift", "barbican"))]


def test_nova_is_pinned_unless_the_user_sets_that_option() -> None:
    pin = "OS_UPGRADE_LEVELS__COMPUTE=auto"
    assert pin in drop_ins("release: 2026.1")["nova-conductor.service.conf"]
    own = "release: 2026.1\nsettings: {nova: {upgrade_levels: {compute: null}}}"
    assert pin not in "".join(drop_ins(own).values())


@pytest.mark.parametrize(("profile", "is_raised"), [("fast", True), ("upstream", False)])
def test_a_timer_is_raised_to_the_minimum_of_the_release_only_if_it_is_below(profile: str, is_raised: bool) -> None:
    drop_in = drop_ins(f"release: 2026.2\ntimers: {{profile: {profile}}}")["neutron-api.service.conf"]
    assert ("OS_DEFAULT__SEND_EVENTS_INTERVAL=1" in drop_in) is is_raised


@pytest.mark.parametrize("release", ["2026.1", "2026.2"])
def test_a_neutron_that_overwrites_the_timers_of_bfd_is_told_those_of_the_profile(release: str) -> None:
    def told(profile: str) -> list[str]:
        files = drop_ins(f"release: {release}\ntimers: {{profile: {profile}}}")
        lines = files["neutron-ovn-maintenance-worker.service.conf"].splitlines()
        return [line.partition("OS_OVN__")[2] for line in lines if "OS_OVN__" in line]

    assert told("fast") == ["HA_FAILOVER_STRATEGY=manual", "BFD_MIN_RX=200", "BFD_MIN_TX=200", "BFD_MULT=5"]
    assert told("upstream") == []


@pytest.mark.parametrize("stack", ["collapsed", "instances", "cloned", "segregated", "per-service", "full", "trial"])
def test_an_upgrade_changes_no_node_and_repeats_no_step_of_a_service(stack: str) -> None:
    before = derive(stack_with("", stack))
    after = upgraded(stack)
    assert after.nodes == before.nodes
    scripts = plan(after).by_name
    assert [step.name for step in plan(before).steps if step.script() != scripts[step.name].script()] == []


def test_an_upgrade_is_one_chain_of_phases_in_the_official_order() -> None:
    graph = plan(upgraded("instances"))
    phases = by_phase(graph)
    assert list(phases) == ["checks", "expand", *CORE, "contract", "unpin", "migrations"]
    chain = [step for steps in phases.values() for step in steps]
    assert [step.after for step in chain[1:]] == [{step.name} for step in chain[:-1]]
    assert {step.name for step in graph.steps} - graph.ancestors(chain[0].name) == {step.name for step in chain}
    groups = [step.name.partition(".")[2].partition("@")[0] for step in phases["nova"]]
    computes = [name for n in (1, 2) for name in (f"drain-compute-{n}", "compute", f"admit-compute-{n}")]
    assert groups == [*3 * ["conductor"], *3 * ["api"], *computes]


def test_an_upgrade_switches_every_unit_that_the_release_installs_once() -> None:
    graph = plan(upgraded("instances"))
    installed = [
        (step.node, entry.partition("/")[2])
        for step in graph.steps
        if step.action == "install_build"
        for entry in step.env["UNITS"].split()
    ]
    switched = [
        (step.node, unit)
        for step in graph.steps
        if step.action == "switch"
        for unit in step.env["LINE"].split("|")[2].split()
    ]
    assert sorted(switched) == sorted(installed)


def test_a_deployed_file_keeps_the_clouds_releases(tmp_path: Path) -> None:
    stack = upgraded("collapsed").stack
    file = tmp_path / "stack.yaml"
    file.write_text(noting_defaults(text_with("release: 2026.1"), stack))
    assert load_deployed("collapsed", file).history == (Build(), shipped("2026.1"))


def test_a_stored_comment_of_format_1_is_read(tmp_path: Path) -> None:
    comment = '# The releases and their locks, format 1: [["2025.1", ""], ["2026.1", "f8b626df"]]\n'
    (file := tmp_path / "stack.yaml").write_text(text_with("release: 2026.1") + comment)
    assert [build.name for build in load_deployed("collapsed", file).history] == ["2025.1", "2026.1-f8b626df"]


def test_editing_the_deployed_file_does_not_change_what_the_cloud_runs(tmp_path: Path) -> None:
    (file := tmp_path / "stack.yaml").write_text(text_with("release: 2026.1"))
    assert load_deployed("collapsed", file).history == (Build(),)


@pytest.mark.parametrize(
    ("running", "wanted", "rule"),
    [
        ("2025.1", "2026.2", "does not support this jump; the path is 2025.1 → 2026.1 → 2026.2"),
        ("2026.1", "2025.1", "has no downgrade; from there it can go to 2026.2"),
        ("2026.2", "2026.1", "has no downgrade; that is the newest release"),
        ("2026.2", "2025.1", "has no downgrade"),
    ],
)
def test_a_downgrade_or_a_jump_is_refused_in_one_line(project: Project, running: str, wanted: str, rule: str) -> None:
    project.up(f"release: {running}")
    description = project.edit(f"release: {wanted}").description.read_text()
    with pytest.raises(
        RefusedError, match=rf"^collapsed: release: {wanted}: the cloud runs {running}.*{rule}.*changed$"
    ):
        admission.require(project.load())
    assert project.load().description.read_text() == description


def test_a_cloud_goes_through_the_releases_and_keeps_its_images(project: Project) -> None:
    first = project.up("").topology
    for release in NEWER:
        admission.require(project.edit(f"release: {release}"))
        latest = project.up(f"release: {release}")
    assert [build.release for build in latest.topology.stack.history] == list(RELEASES)
    assert latest.topology.nodes == first.nodes
    assert upgrades.pending(latest.topology, latest.resources()) == []


@pytest.mark.parametrize("unfinished", ["checks", "expand"])
def test_an_upgrade_that_has_switched_no_service_can_be_dropped(project: Project, unfinished: str) -> None:
    project.up("")
    project.up("release: 2026.1", stopping_at=unfinished)
    back = project.edit("")
    admission.require(back)
    assert back.topology.stack.history == (Build(),)


@pytest.mark.parametrize("wanted", ["2025.1", "2026.2"])
def test_an_upgrade_that_may_have_switched_a_service_has_to_end_first(project: Project, wanted: str) -> None:
    project.up("")
    mixed = project.up("release: 2026.1", stopping_at="keystone")
    assert upgrades.pending(mixed.topology, mixed.resources())[0] == "keystone"
    admission.require(mixed)
    with pytest.raises(RefusedError, match=r"the upgrade to 2026\.1-\w+ is under way"):
        admission.require(project.edit(f"release: {wanted}"))


def test_the_steps_of_an_earlier_upgrade_do_not_count_for_the_next(project: Project) -> None:
    project.up("")
    project.up("release: 2026.1")
    following = project.edit("release: 2026.2")
    assert upgrades.pending(following.topology, following.resources()) == list(by_phase(following.plan))


def test_an_upgrade_that_an_earlier_halab_has_ended_with_fewer_steps_stays_ended(project: Project) -> None:
    project.up("")
    latest = project.up("release: 2026.1")
    latest.checkpoint.write_text(latest.checkpoint.read_text().replace("upgrade-checks.glance", "another"))
    assert upgrades.pending(latest.topology, latest.resources()) == []


def test_cinder_s_backups_are_all_upgraded_before_its_first_api_and_neutron_is_checked() -> None:
    topology = upgraded("full")
    phases = by_phase(plan(topology))
    groups = [step.name.partition("@")[0].rpartition(".")[2] for step in phases["cinder"]]
    assert [group for group, _ in groupby(groups)] == ["scheduler", "volume", "backup", "api"]
    assert any("neutron-status upgrade check" in step.env.get("COMMANDS", "") for step in phases["checks"])


def test_a_stack_whose_first_up_created_no_node_takes_any_release(project: Project) -> None:
    project.up("release: 2026.2").checkpoint.unlink()
    assert project.edit("release: 2026.1").topology.stack.history == (shipped("2026.1"),)


def test_a_service_that_is_added_after_an_upgrade_does_not_begin_it_again(project: Project) -> None:
    project.up("")
    project.up("release: 2026.1")
    project.file.write_text(project.file.read_text().replace("placement]", "placement, neutron, ovn]"))
    wanted = project.load()
    admission.require(wanted)
    assert not upgrades.can_be_dropped(wanted.topology, wanted.resources())


def test_an_upgraded_stack_that_is_taken_down_meanwhile_begins_with_its_release(project: Project) -> None:
    project.up("")
    loaded = project.up("release: 2026.1")
    for file in (loaded.checkpoint, loaded.record_file, loaded.description):
        file.unlink()
    admission.require(loaded)
    assert loaded.timed().topology.stack.history == (shipped("2026.1"),)


@pytest.mark.parametrize("release", list(RELEASES))
def test_a_cloud_that_is_built_anew_for_a_fault_may_have_any_release(project: Project, release: str) -> None:
    project.up("")
    project.up("release: 2026.1")
    anew = replace(project.edit(f"release: {release}"), starts_anew=True).timed()
    admission.require(anew)
    assert anew.topology.stack.history == (shipped(release),)


def test_nodes_cannot_change_in_the_up_that_begins_an_upgrade(project: Project) -> None:
    project.up("")
    project.edit("release: 2026.1")
    project.file.write_text(project.file.read_text().replace("count: 3", "count: 5"))
    with pytest.raises(RefusedError, match="change the nodes in an up of their own"):
        admission.require(project.load())


def test_a_lock_as_windows_saves_it_is_the_same_build(project: Project) -> None:
    text = RELEASES["2026.1"].lock.read_text()
    (project.folder / "my.lock").write_bytes(b"\xef\xbb\xbf# mine\r\n" + text.replace("\n", "\r\n").encode())
    workspace = project.edit("release: 2026.1\nrelease_lock: my.lock").with_contents()
    assert workspace.topology.stack.history == (shipped("2026.1"),)


def test_a_changed_lock_is_rolled_out_like_an_upgrade_and_outlives_its_file(project: Project) -> None:
    project.up("release: 2026.1")
    text = RELEASES["2026.1"].lock.read_text() + f"mine==1.0 --hash=sha256:{'0' * 64}\n"
    (project.folder / "my.lock").write_text(text)
    workspace = project.up("release: 2026.1\nrelease_lock: my.lock")
    own = Build("2026.1", releases.lock_digest(text))
    assert workspace.topology.stack.history == (shipped("2026.1"), own)
    (project.folder / "my.lock").unlink()
    assert project.load().topology.stack.build == own
    assert "mine==1.0" in locks.path(own).read_text()


@pytest.mark.parametrize(
    ("content", "rule"),
    [
        (None, "No such file"),
        (b"", "it lacks keystone, glance"),
        (b"keystone==29.0.0\n", "'keystone==29.0.0': NAME==VERSION with --hash"),
        (b"--index-url http://127.0.0.1:1/\n", "NAME==VERSION with --hash"),
        (b"\xff\xfe", "a text in UTF-8"),
    ],
)
def test_a_bad_lock_is_refused_in_one_line(project: Project, content: bytes | None, rule: str) -> None:
    if content is not None:
        (project.folder / "my.lock").write_bytes(content)
    with pytest.raises(RefusedError, match=rf"^release_lock: 'my.lock': .*{rule}.*$"):
        project.edit("release: 2026.1\nrelease_lock: my.lock").with_contents()


def test_a_lock_for_debians_release_is_refused() -> None:
    with pytest.raises(StackError, match=r"release_lock: 'my.lock': 2025.1 comes from Debian's packages"):
        stack_with("release_lock: my.lock")


@pytest.mark.parametrize(
    ("release", "pins", "rule"),
    [
        ("2025.1", (), "one of 2026.1, 2026.2 is needed"),
        ("2026.1", ("--index-url=x",), "a requirement such as"),
        ("2026.1", ("nova==33.0.0",), "add --output FILE"),
    ],
)
def test_a_renewal_refuses_bad_arguments(release: str, pins: tuple[str, ...], rule: str) -> None:
    with pytest.raises(RefusedError, match=rule):
        renewal.renew(release, None, pins)


def test_an_rpc_call_is_expected_to_be_quick_only_once_no_node_polls_for_replies(project: Project) -> None:
    def usual_after(keys: str, **options: str) -> float:
        cloud = project.up(keys, **options)
        return usual_seconds(cloud.topology, cloud.resources())

    assert usual_after("release: 2026.1") == 0.5
    assert usual_after("release: 2026.2", stopping_at="keystone") == 0.5
    assert usual_after("release: 2026.2") == 0


def test_own_changes_are_prepared_after_the_new_build_has_arrived_and_before_it_is_installed() -> None:
    steps = plan(upgraded("collapsed", "settings: {keystone: {DEFAULT: {debug: true}}}")).by_name
    for node in ("controller-1", "controller-2", "controller-3"):
        assert f"release.upload@{node}" in steps[f"own.prepare@{node}"].after
        assert f"own.prepare@{node}" in steps[f"release.install@{node}"].after


def test_image_build_includes_the_release_that_an_upgrade_copies_to_the_nodes(
    project: Project, monkeypatch: pytest.MonkeyPatch
) -> None:
    built: list[spec.Layer] = []

    def build(layers: list[spec.Layer], *_: object, **__: object) -> list[Path]:
        built.extend(layers)
        return [project.folder] * len(layers)

    monkeypatch.setattr(image, "_build", build)
    monkeypatch.setattr(hypervisors, "has_system_libvirtd", lambda: True)
    project.up("")
    wanted = project.edit("release: 2026.1")
    release = spec.release(shipped("2026.1"))
    image.build(wanted, ("controller",), rebuild=False)
    assert release not in built
    image.build(wanted, (), rebuild=False)
    assert release in built


def test_a_busy_cloud_is_upgraded_but_not_one_that_has_also_lost_a_node(
    project: Project, monkeypatch: pytest.MonkeyPatch
) -> None:
    deployed = project.up("")
    wanted = project.edit("release: 2026.1")
    answers = healthy(deployed.topology)
    edit(answers, "haproxy", "keystone,BACKEND,0", "keystone,BACKEND,4", "controller-2")
    monkeypatch.setattr(waiting, "health", lambda *_, **__: status.report(deployed.topology, answers, {}))
    assert waiting.health().troubles == ("keystone: 4 requests wait in HAProxy's queue",)
    upgrading.require_healthy(wanted, deployed, deployed.resources())
    answers["compute-1"] = OFF
    with pytest.raises(RefusedError, match="only a healthy cloud is upgraded, but compute-1"):
        upgrading.require_healthy(wanted, deployed, deployed.resources())
