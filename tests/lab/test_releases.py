"""New clouds of each release from wheels."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

from halab.snapshot.passphrase import VARIABLE
from tests.lab import tempest
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import attach, described, shipped
from tests.lab.support.colleague import PASSPHRASE, new_installation
from tests.lab.support.own_changes import UP, change
from tests.lab.support.releases import assert_only, keystone_source
from tests.lab.support.resets import assert_resets_to_both_baselines

pytestmark = [pytest.mark.long("releases"), pytest.mark.timeout(3 * LIMIT)]
NEWER = ["2026.1", "2026.2"]
CONTROLLERS = ["controller-1", "controller-2", "controller-3"]


class TestCollapsed:
    """What halab does in the same way for every release from wheels."""

    @pytest.fixture(scope="class")
    @staticmethod
    def lab() -> Iterator[Cli]:
        with described("collapsed", f"{shipped('collapsed')}    release: {NEWER[-1]}\n") as made:
            made.run(*UP)
            yield made

    def test_status_names_the_release_that_runs_and_nothing_has_drifted(self, lab: Cli) -> None:
        release = lab.workspace.topology.stack.release
        running = {line["service"]: line["releases"] for line in lab.json("status")["services"] if line["releases"]}
        assert running == {service: {release: CONTROLLERS} for service in ("keystone", "glance", "placement")}
        assert_only(lab, release)
        lab.run("status", "--drift")

    def test_a_fault_and_a_snapshot_name_the_release(self, lab: Cli) -> None:
        build = lab.workspace.topology.stack.build.name
        assert lab.json("fault", "run", "api-kill", "--no-restore")["versions"]["release"] == build
        lab.run("snapshot", "save", "mine")
        assert [row["release"] for row in lab.json("snapshot", "list")] == [build]

    def test_a_source_tree_with_a_changed_answer_and_a_setting_are_in_force(self, lab: Cli) -> None:
        file = keystone_source(lab.folder / "p", lab.workspace.topology.stack.release) / "keystone/api/discovery.py"
        file.write_text(file.read_text().replace("'status': 'stable'", "'status': 'stable', 'mine': 'changed'"))
        change(lab, "{code: [keystone], settings: {keystone: {DEFAULT: {debug: true, debgu: true}}}}")
        assert "keystone does not know this option; did you mean DEFAULT.debug?" in lab.run(*UP)
        for node in CONTROLLERS:
            assert json.loads(lab.ssh(node, "curl -s $(hostname -i):5000/v3"))["version"]["mine"] == "changed"
            assert lab.ssh(node, "journalctl -I -u keystone | grep -m1 -ow DEBUG") == "DEBUG"

    def test_a_lock_of_the_users_own_reaches_every_core_process(self, lab: Cli) -> None:
        shipped_build = lab.workspace.topology.stack.build
        lock = lab.folder / "p/my.lock"
        lab.run("release", "lock", shipped_build.release, "--pin", "iso8601==2.0.0", "--output", str(lock))
        change(lab, "release_lock: my.lock")
        lab.run(*UP)
        build = lab.workspace.topology.stack.build
        assert build != shipped_build
        assert_only(lab, build.name)
        version = f"""{build.folder}/bin/python3 -c 'import importlib.metadata as m; print(m.version("iso8601"))'"""
        assert [lab.ssh(node, version) for node in CONTROLLERS] == ["2.0.0"] * 3

    def test_an_export_keeps_its_release_in_a_new_installation(self, lab: Cli, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setenv(VARIABLE, PASSPHRASE)
        release = lab.workspace.topology.stack.release
        with new_installation() as (colleague, folder):
            lab.run("snapshot", "export", "mine", f"{folder}/cloud.halab")
            lab.run("stop")
            colleague("snapshot", "import", folder / "cloud.halab", "--overcommit")
            services = json.loads(colleague("status", "--json"))["services"]
            assert [line["releases"] for line in services if line["service"] == "keystone"] == [{release: CONTROLLERS}]
            assert json.loads(colleague("up", "--no-fence-proof", "--overcommit", "--json"))["changed"] is False
            assert not (folder / "c/layers").exists()


@pytest.mark.parametrize("release", NEWER)
def test_a_cloud_with_instances_is_verified_and_passes_tempests_smoke_tests_and_the_newest_is_reset(
    release: str,
) -> None:
    with described("instances", f"{shipped('instances')}    release: {release}\n") as lab:
        lab.run(*UP)
        assert_only(lab, release)
        tempest.smoke_passes_with_logins(lab)
        lab.run("status", "--drift")
        if release == NEWER[-1]:
            with attach(lab) as cloud:
                assert_resets_to_both_baselines(cloud)
