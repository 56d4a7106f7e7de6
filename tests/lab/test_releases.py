"""New clouds of each release from wheels."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

from tests.lab import tempest
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped
from tests.lab.support.own_changes import UP, change
from tests.lab.support.releases import assert_only, keystone_source

pytestmark = [pytest.mark.long, pytest.mark.timeout(3 * LIMIT)]
NEWER = ["2026.1", "2026.2"]
CONTROLLERS = ["controller-1", "controller-2", "controller-3"]


class TestCollapsed:
    @pytest.fixture(scope="class", params=NEWER)
    @staticmethod
    def lab(request: pytest.FixtureRequest) -> Iterator[Cli]:
        with described("collapsed", f"{shipped('collapsed')}    release: {request.param}\n") as made:
            made.run(*UP)
            yield made

    def test_status_names_the_release_that_runs_and_nothing_has_drifted(self, lab: Cli) -> None:
        release = lab.workspace.topology.stack.release
        running = {line["service"]: line["releases"] for line in lab.json("status")["services"] if line["releases"]}
        assert running == {service: {release: CONTROLLERS} for service in ("keystone", "glance", "placement")}
        assert_only(lab, release)
        lab.run("status", "--drift")

    def test_tempests_smoke_tests_pass(self, lab: Cli) -> None:
        assert "success" in tempest.passes(lab, "smoke").values()

    def test_a_source_tree_with_a_changed_answer_and_a_setting_are_in_force(self, lab: Cli) -> None:
        file = keystone_source(lab.folder / "p", lab.workspace.topology.stack.release) / "keystone/api/discovery.py"
        file.write_text(file.read_text().replace("'status': 'stable'", "'status': 'stable', 'mine': 'changed'"))
        change(lab, "{code: [keystone], settings: {keystone: {DEFAULT: {debug: true, debgu: true}}}}")
        assert "keystone does not know this option; did you mean DEFAULT.debug?" in lab.run(*UP)
        for node in CONTROLLERS:
            assert json.loads(lab.ssh(node, "curl -s $(hostname -i):5000/v3"))["version"]["mine"] == "changed"
            assert lab.ssh(node, "journalctl -I -u keystone | grep -m1 -ow DEBUG") == "DEBUG"

    def test_a_fault_and_a_snapshot_name_the_release(self, lab: Cli) -> None:
        build = lab.workspace.topology.stack.build.name
        assert lab.json("fault", "run", "api-kill", "--no-restore")["versions"]["release"] == build
        lab.run("snapshot", "save", "mine")
        assert [row["release"] for row in lab.json("snapshot", "list")] == [build]


@pytest.mark.parametrize("release", NEWER)
def test_a_cloud_with_instances_is_verified_and_passes_tempests_smoke_tests(release: str) -> None:
    with described("instances", f"{shipped('instances')}    release: {release}\n") as lab:
        lab.run(*UP)
        assert_only(lab, release)
        tempest.smoke_passes_with_logins(lab)
