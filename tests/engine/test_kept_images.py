"""A stack keeps its images, and a released halab's cloud is adopted: the real program, with note-taking providers."""

from __future__ import annotations

import os
import re
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.admission import impact
from halab.backend.kinds import NodeKind
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.embedded.engine.engine import Engine
from halab.embedded.engine.events import Summary
from halab.errors import RefusedError
from halab.image import cache
from halab.stack import image, pinned
from halab.stack.workspace import Workspace
from halab.up.replace import scope
from tests.engine.noted_stack import ROOT, Stack
from tests.engine.notes import Notes
from tests.released import ORIGIN, PASSPHRASE, RELEASES, STACK, unpack

pytestmark = pytest.mark.thorough


def engine(workspace: Workspace, uri: str, domain_type: str) -> Engine:
    factories = {name: (lambda name=name: Notes(name, [])) for name in ("libvirt", "command")}
    told = {"HALAB_LIBVIRT_URI": uri, "HALAB_DOMAIN_TYPE": domain_type, "HALAB_STATE": str(workspace.state)}
    return Engine(workspace.project, workspace.stack, workspace.checkpoint.parents[1], PASSPHRASE, factories, env=told)


def emptied(summary: Summary) -> tuple[str, ...]:
    assert summary.ok, summary.failures
    change = impact.change(summary.steps)
    assert set(change.rebuilt) == set(change.emptied)
    return change.emptied


def rebuild(name: str) -> None:
    """As `image build --rebuild` does: other content in the same folder."""
    folder = cache.image_directory(name)
    (folder / "root.qcow2").write_text("today's packages")
    cache.write_manifest(folder, name, "key", {})


@pytest.fixture
def vms(state: Path, quick_keys: None, monkeypatch: pytest.MonkeyPatch) -> tuple[Workspace, Engine]:
    """The default stack, up, with VMs on an embedded hypervisor."""
    workspace = Stack(state.parent, STACK).workspace
    monkeypatch.setenv("HALAB_CACHE", str(state.parent / "cache"))
    made = engine(workspace, workspace.paths.uri, "qemu")
    assert made.up().ok
    return workspace, made


def test_vms_outlive_a_rebuilt_an_expired_and_a_deleted_cache_until_their_user_asks(
    vms: tuple[Workspace, Engine],
) -> None:
    workspace, made = vms
    for folder in cache.cache_root().glob("images/*"):
        os.utime(folder, (time.time() - 15 * 86400,) * 2)
    assert cache.unused(cache.cache_root()) == []
    rebuild("storage")
    assert not made.preview().changed
    image.update(workspace, ("storage",), undo=False)
    planned = made.preview()
    assert emptied(planned) == ("storage-1",)
    assert "storage-1 alone holds" in impact.refusal(*[workspace.topology] * 2, impact.change(planned.steps), "")
    # Only the state and the pool's copy know the earlier image now.
    (volume,) = (
        name
        for name in workspace.resources().volumes
        if name.startswith("halab-collapsed-storage-") and "-1." not in name
    )
    (workspace.paths.pool / "halab-collapsed").mkdir(parents=True)
    (workspace.paths.pool / "halab-collapsed" / volume).write_text("storage root.qcow2")
    image.update(workspace, (), undo=True)
    assert not made.up().changed
    shutil.rmtree(cache.cache_root())
    assert not made.up().changed


def test_after_an_update_replace_moves_one_vm_after_the_other_to_the_new_image(vms: tuple[Workspace, Engine]) -> None:
    workspace, made = vms
    rebuild("controller")
    image.update(workspace, (), undo=False)
    assert sorted(emptied(made.preview())) == ["controller-1", "controller-2", "controller-3"]
    for node in workspace.topology.nodes[:3]:
        assert emptied(made.up(target=scope(workspace, node), replace=(f"{node.name}-root",))) == (node.name,)
    assert emptied(made.up()) == ()
    assert len([name for name in workspace.resources().volumes if re.search("controller-[0-9a-f]{12}", name)]) == 1


def test_an_update_names_only_images_of_a_stack_that_is_up(state: Path) -> None:
    workspace = Workspace(ROOT, derive(load(ROOT, STACK)), state)
    with pytest.raises(
        RefusedError, match="NAME: 'tempest': stack collapsed uses compute, controller, gateway, storage"
    ):
        image.update(workspace, ("tempest",), undo=False)
    with pytest.raises(RefusedError, match="not up; a new cloud gets today's images anyway"):
        image.update(workspace, (), undo=False)
    assert not state.exists()


@pytest.fixture(params=[(commit, kind) for commit, kinds in RELEASES.items() for kind in kinds], ids="-".join)
def released(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[Workspace, str]]:
    """A sample at the place where it was made, which its state names, and its domain type."""
    shutil.rmtree(ORIGIN, ignore_errors=True)
    unpack(*request.param, ORIGIN)
    project = ORIGIN / "project"
    (project / "stacks").mkdir(parents=True)
    for part in ("Pulumi.yaml", "__main__.py"):
        (project / part).symlink_to(ROOT / part)
    shutil.copy(ORIGIN / f"state/stacks/{STACK}/stack.yaml", project / f"stacks/Pulumi.{STACK}.yaml")
    monkeypatch.setenv("HALAB_CACHE", str(ORIGIN / "cache"))
    yield Workspace.deployed(project, STACK, ORIGIN / "state"), request.param[1]
    shutil.rmtree(ORIGIN)


def test_a_released_cloud_keeps_every_node_also_where_the_cache_has_newer_images(
    released: tuple[Workspace, str],
) -> None:
    workspace, domain_type = released
    for layer in list(cache.cache_root().glob("layers/*")):
        (layer.with_name(layer.name.rpartition("-")[0] + "-9999999999") / "root").mkdir(parents=True)
    assert emptied(engine(workspace, workspace.resources().uri, domain_type).preview()) == ()


@pytest.mark.parametrize("released", [("0709f2e", "lxc")], indirect=True, ids="-".join)
def test_containers_whose_image_was_deleted_are_refused_with_the_way_on(released: tuple[Workspace, str]) -> None:
    workspace, _ = released
    shutil.rmtree(next(cache.cache_root().glob("layers/storage-*")))
    with pytest.raises(RefusedError, match=r"its image storage was deleted .* ./halab image update storage"):
        pinned.select(workspace.topology, workspace.paths, workspace.resources(), NodeKind.CONTAINERS.images)
