"""Stacks in containers under the official Pulumi CLI, typing only `pulumi`. Each class has one cloud, in order.

No command may lose its data: a database on the controllers, and a file on the storage node.
"""

from __future__ import annotations

import os
import re
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from halab.host.probe import virt_type
from halab.image import build as build_images
from halab.image import cache_root, spec
from tests.engine.cli import build, home
from tests.engine.example_project import changes
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped, survives_the_vip_owner_s_loss
from tests.lab.support.plain_pulumi import UP, pulumi
from tests.learned import lend_tools

pytestmark = [
    *build.needed(),
    pytest.mark.early(6),
    pytest.mark.timeout(LIMIT),
]
DATA = "mysql -N -e 'SHOW DATABASES LIKE \"kept\"'; cat /var/lib/glance/images/kept"


def own_cache(folder: Path) -> None:
    """A cache whose layers can be rebuilt and expired: each is a folder with a link to the real cache's tree."""
    layers = [*map(spec.root, ("controller", "compute", "storage", "gateway"))]
    for built in build_images(layers):
        (folder / "layers" / built.name).mkdir(parents=True)
        (folder / "layers" / built.name / "root").symlink_to(built / "root")
    (folder / "layers/unused").mkdir()
    for shared in ("venv", "debs"):
        (folder / shared).symlink_to(cache_root() / shared)


@contextmanager
def initialized(stack: str, **settings: str) -> Iterator[Cli]:
    with described(stack, shipped(stack), None) as made:
        made = replace(made, settings=home.settings(made.folder) | settings)
        pulumi(made, f"stack init {stack}")
        pulumi(made, "config set overcommit true")  # another test's cloud runs beside it
        if virt_type(made.folder / "s").kvm:
            pulumi(made, "config set --path stack.hypervisor.domain_type lxc")
        yield made


def has_its_data(cloud: Cli) -> bool:
    return cloud.ssh("controller-1", DATA).split() == ["kept", "kept"]


def is_destroyed_whole(cloud: Cli) -> None:
    pulumi(cloud, "destroy --yes --parallel 64")
    assert cloud.hypervisor.processes() == []
    assert list(cloud.hypervisor.paths.pool.iterdir()) == []
    cloud.down()


class FirstUpdates:
    def test_up_makes_containers_that_pass_verify_and_a_second_up_would_change_nothing(self, cloud: Cli) -> None:
        output = pulumi(cloud, UP)
        assert changes(output) == {"created"}
        assert f"{cloud.stack} is verified" in output
        assert len(cloud.containers()) == 6
        cloud.ssh("controller-1", "mysql -e 'CREATE DATABASE kept'; echo kept >/srv/halab-shared/glance/kept")
        assert changes(pulumi(cloud, "preview")) == set()

    def test_a_compute_is_added_beside_the_other_nodes_and_a_refresh_finds_no_drift(self, cloud: Cli) -> None:
        before = cloud.containers()
        pulumi(cloud, "config set --path stack.roles.compute.count 2")
        pulumi(cloud, UP)
        assert cloud.containers().items() - before.items() == {("compute-2", cloud.containers()["compute-2"])}
        pulumi(cloud, "refresh --yes --skip-preview --expect-no-changes")

    def test_other_memory_for_the_controllers_is_refused_and_nothing_is_lost(self, cloud: Cli) -> None:
        before, file = cloud.containers(), cloud.workspace.file
        text = file.read_text()
        pulumi(cloud, "config set --path stack.roles.controller.memory 2560")
        for command in (UP, f"{UP} --skip-preview"):
            said = pulumi(cloud, command, 1)
            assert "galera: controller-1, controller-2 and controller-3 leave at once" in said
            assert "./halab replace controller-1 controller-2 controller-3" in said
        (consent,) = set(re.findall(r"pulumi (config set at-once \S+)", said))
        pulumi(cloud, consent)
        assert "replace" in changes(pulumi(cloud, "preview"))
        pulumi(cloud, "config set --path stack.roles.controller.memory 2304")
        assert "up: nothing was changed" in pulumi(cloud, "preview", 1), "the consent was for another change"
        file.write_text(text)
        assert cloud.containers() == before
        assert has_its_data(cloud)

    def test_a_state_is_refused_with_another_state_folder_than_its_cloud_has(self, cloud: Cli) -> None:
        elsewhere = cloud.folder / "e"
        assert "with the HALAB_STATE, of the first up" in pulumi(cloud, UP, 1, HALAB_STATE=str(elsewhere))
        assert not (elsewhere / "stacks").exists()


class TestKeepalived(FirstUpdates):
    @pytest.fixture(scope="class")
    @staticmethod
    def cloud() -> Iterator[Cli]:
        with initialized("keepalived") as made:
            yield made

    def test_restored_from_a_snapshot_it_survives_the_loss_of_its_vip_s_owner_without_drift(self, cloud: Cli) -> None:
        assert "SCHED_BATCH" not in cloud.ssh("controller-1", "chrt --pid 1")
        cloud.run("snapshot", "save", "built")
        survives_the_vip_owner_s_loss(cloud, "vip-owner-off", "--from", "built")
        assert has_its_data(cloud)
        cloud.run("status", "--drift")

    def test_destroy_leaves_no_process_and_down_removes_the_keys(self, cloud: Cli) -> None:
        is_destroyed_whole(cloud)


@pytest.mark.long("pulumi", alone=True)
class TestCollapsed(FirstUpdates):
    @pytest.fixture(scope="class")
    @staticmethod
    def cloud() -> Iterator[Cli]:
        with tempfile.TemporaryDirectory(prefix="hl", dir=cache_root()) as cache:
            own_cache(Path(cache))
            lend_tools(Path(cache))
            with initialized("collapsed", HALAB_CACHE=cache) as made:
                yield made

    def test_neither_fifteen_days_nor_a_rebuilt_image_cost_a_node_and_taking_it_is_refused(self, cloud: Cli) -> None:
        before, layers = cloud.containers(), Path(cloud.settings["HALAB_CACHE"], "layers")
        for layer in layers.iterdir():
            os.utime(layer, (time.time() - 15 * 86400,) * 2)
        cloud.run("image", "build", "storage", "--rebuild")
        assert not (layers / "unused").exists(), "the cache was cleaned"
        assert len(list(layers.glob("storage-root-*"))) == 2
        up = ("up", "--overcommit", "--no-fence-proof", "--no-golden")
        assert changes(pulumi(cloud, UP)) == set()
        assert "keeps its images storage" in cloud.run(*up)
        cloud.run("image", "update", "storage")
        for said in (pulumi(cloud, UP, 1), cloud.run(*up, code=2)):
            assert "storage-1 alone holds the images of glance (nfs), which would be deleted" in said
        cloud.run("image", "update", "--undo")
        assert cloud.json(*up)["changed"] is False
        assert cloud.containers() == before
        assert has_its_data(cloud)

    def test_an_update_that_removes_a_node_says_that_it_has_verified_nothing(self, cloud: Cli) -> None:
        pulumi(cloud, "config set --path stack.roles.compute.count 1")
        assert "collapsed is not verified" in pulumi(cloud, UP)
        assert "compute-2" not in cloud.containers()
        cloud.run("verify")

    def test_after_a_reboot_of_the_host_up_brings_back_the_nodes_and_fencing(self, cloud: Cli) -> None:
        assert cloud.hypervisor.stop() == []
        said = pulumi(cloud, UP)
        assert "the update starts it, the nodes and fencing" in said
        assert cloud.hypervisor.fence.listening()
        cloud.run("status")
        assert has_its_data(cloud)

    def test_destroy_leaves_no_process_and_down_removes_the_keys(self, cloud: Cli) -> None:
        is_destroyed_whole(cloud)
