"""What the program takes from the host when ./halab did not choose: without touching it in a preview."""

from __future__ import annotations

import os
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from halab import engines, image, program
from halab.backend import libvirt, selection
from halab.backend.deployed import Deployed
from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.components.runtime import invocation, plugins
from halab.components.variant import Hypervisor, StackError
from halab.errors import RefusedError
from halab.image import spec
from halab.image.cache import FILES
from halab.program import placement, plain
from halab.stack import hypervisors
from halab.stack.workspace import Workspace
from tests.backends import backend_of
from tests.pure.support.stacks import PROJECT


@pytest.fixture(autouse=True)
def host(state: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A host without state and images, on which nothing is chosen yet."""
    monkeypatch.setenv("HALAB_STATE", str(state / "state"))
    monkeypatch.setenv("HALAB_CACHE", str(state / "cache"))
    monkeypatch.delenv(engines.URI_VARIABLE, raising=False)
    monkeypatch.delenv(engines.DOMAIN_TYPE_VARIABLE, raising=False)
    monkeypatch.setattr("pulumi.get_stack", lambda: "collapsed")
    return state


def on(topology: Topology, uri: str, domain_type: str) -> Topology:
    return replace(topology, stack=replace(topology.stack, hypervisor=Hypervisor(uri, domain_type)))


def test_what_halab_chose_is_taken(collapsed: Topology, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(engines.URI_VARIABLE, "qemu+unix:///system?socket=/x")
    monkeypatch.setenv(engines.DOMAIN_TYPE_VARIABLE, "qemu")
    asked = on(collapsed, "qemu+ssh://root@far/system", "kvm")
    assert program.hypervisor(asked, preview=False) == ("qemu+unix:///system?socket=/x", "qemu")


def test_without_halab_the_stack_files_word_is_taken(collapsed: Topology) -> None:
    asked = on(collapsed, "qemu+ssh://root@far/system", "kvm")
    assert program.hypervisor(asked, preview=False) == ("qemu+ssh://root@far/system", "kvm")


@pytest.mark.parametrize("preview", [True, False])
@pytest.mark.parametrize(
    ("uri", "said"),
    [
        ("auto", "collapsed: this copy of __main__.py needs a system libvirtd; run ./halab up --stack collapsed"),
        ("embedded", "collapsed: this copy of __main__.py needs a system libvirtd; run ./halab up --stack collapsed"),
        ("system", "collapsed: no libvirtd answers on qemu:///system: virsh -c qemu:///system version says why"),
    ],
)
def test_where_only_halab_could_bring_it_up_the_program_says_so_and_touches_nothing(
    collapsed: Topology, host: Path, monkeypatch: pytest.MonkeyPatch, uri: str, said: str, preview: bool
) -> None:
    monkeypatch.setattr(hypervisors, "SOCKETS", ())
    monkeypatch.setattr(libvirt, "answers", lambda uri: False)
    monkeypatch.setattr("shutil.which", lambda name, path=None: f"/usr/bin/{name}")
    with pytest.raises(RefusedError, match=f"^{said}$"):
        program.hypervisor(on(collapsed, uri, "auto"), preview)
    assert list(host.iterdir()) == []


def test_a_preview_may_look_at_a_cloud_on_the_embedded_hypervisor(
    collapsed: Topology, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(libvirt, "answers", lambda uri: True)
    uri, _ = program.hypervisor(on(collapsed, "embedded", "qemu"), preview=True)
    assert uri.startswith("qemu+unix:///system?socket=")
    with pytest.raises(RefusedError, match="needs a system libvirtd"):
        program.hypervisor(on(collapsed, "embedded", "qemu"), preview=False)


def test_a_preview_needs_no_images_and_an_up_says_how_to_get_them(collapsed: Topology) -> None:
    images = program.images(collapsed, preview=True)
    assert images.keys() == {node.image for node in collapsed.nodes}
    disks = [image.disk.digest for image in images.values()]
    assert len(set(disks)) == len(disks)
    with pytest.raises(RefusedError, match=r"not built .*\./halab image build"):
        program.images(collapsed, preview=False)


def test_built_images_are_known_by_their_content(
    collapsed: Topology, host: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    from halab.image import cache

    for name in {node.image for node in collapsed.nodes}:
        folder = cache.image_directory(name)
        folder.mkdir(parents=True)
        for file in FILES:
            (folder / file).write_text("kernel of all" if file == "vmlinux" else f"{name} {file}")
        cache.write_manifest(folder, name, "key", {})
    images = program.images(collapsed, preview=False)
    assert len({image.kernel.digest for image in images.values()}) == 1
    assert len({image.disk.digest for image in images.values()}) == len(images)
    assert all(image.disk.path.read_text().endswith("root.qcow2") for image in images.values())


def test_keys_are_made_by_an_up_and_only_read_by_a_preview(collapsed: Topology, host: Path) -> None:
    assert program.keys(collapsed, preview=True).secrets != program.keys(collapsed, preview=True).secrets
    assert list(host.iterdir()) == []
    made = program.keys(collapsed, preview=False)
    assert made.client.exists()
    assert program.keys(collapsed, preview=True) == program.keys(collapsed, preview=False) == made


def test_what_pulumi_does_not_hand_over_of_a_stack_file_is_looked_at_too(
    collapsed: Topology, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """`pulumi up` by hand: a section beside the stack's description would be ignored."""
    (tmp_path / "stacks").mkdir()
    written = (PROJECT / "stacks" / "Pulumi.collapsed.yaml").read_text()
    (tmp_path / "stacks" / "Pulumi.collapsed.yaml").write_text(f"{written}timers: {{token: 5000}}\n")
    monkeypatch.setattr(program, "ROOT", tmp_path)
    with pytest.raises(StackError, match=r"stacks/Pulumi.collapsed.yaml:\d+: timers: unknown key; it belongs below"):
        program.take(collapsed, {}, preview=True)


@pytest.fixture
def nested(monkeypatch: pytest.MonkeyPatch) -> Workspace:
    """A cloud of VMs in the stack `dev`, which has no resources yet."""
    monkeypatch.setattr("pulumi.get_stack", lambda: "dev")
    workspace = Workspace.load(PROJECT, "collapsed")
    chosen = selection.Choice(backend_of(workspace, "qemu:///system", NodeKind.KVM), "", "")
    monkeypatch.setattr(placement, "choose", lambda *_, **__: chosen)
    monkeypatch.setattr(Deployed, "exported", lambda *_: Deployed())
    return workspace


def test_an_up_builds_the_missing_images_of_a_nested_cloud_and_a_preview_does_not(
    nested: Workspace, monkeypatch: pytest.MonkeyPatch
) -> None:
    def build(layers: list[spec.Layer], on_progress: object) -> None:
        raise image.ImageBuildError(f"image {layers[0].name}: the disk is full")

    monkeypatch.setattr(image, "build", build)
    monkeypatch.setattr(plain.Update, "check", lambda update: None)
    assert plain.Update.plan(nested, True, add_plugins=True).images
    with pytest.raises(RefusedError, match=r"^collapsed: image compute: the disk is full$"):
        plain.Update.plan(nested, False, add_plugins=True).with_images()


def test_the_suggested_consent_accepts_one_change_and_keeps_that_of_another_nested_cloud(
    nested: Workspace, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pulumi.get_project", lambda: "mine")
    monkeypatch.setattr(invocation, "setting", lambda key: "loss-other")
    *start, value, _, stack = invocation.consent_command(nested.topology, {"controller-1": "a"}).split()
    assert (start, value.split(",")[0], stack) == (["pulumi", "config", "set", "halab:at-once"], "loss-other", "dev")
    monkeypatch.setattr(invocation, "setting", lambda key: value)
    assert invocation.consent_command(nested.topology, {"controller-1": "a"}) == ""
    assert invocation.consent_command(nested.topology, {"controller-1": "b"}) != ""


def test_the_cached_plugin_runs_the_halab_of_the_project_that_starts_it(tmp_path: Path) -> None:
    for name in ("first", "second", "moved"):
        (tmp_path / name).mkdir()
    for name in ("first", "second"):
        plugins.install(tmp_path, tmp_path / name, f"echo {name}")
    plugin = tmp_path / "plugins/resource-libvirt-v0.5.4-halab/pulumi-resource-libvirt"
    for folder, halab in (("first", "first"), ("second", "second"), ("moved", "second")):
        output = subprocess.check_output([plugin, "address"], cwd=tmp_path / folder, text=True)
        assert output == f"{halab} plugin libvirt -- address\n"
