"""Upgrades of the default cloud. Each test begins with the cloud of 2025.1, from a snapshot."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
from collections.abc import Iterator

import pytest

from halab import Cloud, children
from halab.components.upgrade.steps import by_phase
from halab.host.waiting import wait_for
from halab.project import ROOT
from halab.stack.workspace import Workspace
from halab.upgrade.checks import OlderToken
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped
from tests.lab.support.own_changes import UP, change
from tests.lab.support.plain_pulumi import pulumi, with_pulumi
from tests.lab.support.releases import add_migration, assert_only, keystone_source, rehearsal

pytestmark = [pytest.mark.long("upgrades"), pytest.mark.timeout(2 * LIMIT)]


@pytest.fixture(scope="module")
def built() -> Iterator[Cli]:
    with described("collapsed", shipped("collapsed")) as made:
        made.run(*UP)
        made.run("snapshot", "save", "start")
        yield made


@pytest.fixture
def lab(built: Cli) -> Cli:
    change(built, "{release: null, code: null}")
    if len(built.workspace.topology.stack.history) > 1:
        built.run("snapshot", "restore", "start", "--overcommit")
    return built


def with_migration(lab: Cli, statement: str) -> None:
    """The stack gets the source of keystone 29 with one more expansion."""
    add_migration(keystone_source(lab.folder / "p", "2026.1"), statement)
    change(lab, "code: [keystone]")


def test_a_jump_is_refused_and_so_is_an_unhealthy_cloud(lab: Cli) -> None:
    change(lab, "release: 2026.2")
    assert "the path is 2025.1 → 2026.1 → 2026.2" in lab.run(*UP, code=2)
    change(lab, "release: 2026.1")
    assert re.search(r"checks .*\n  expand .*\n  keystone .*drain", lab.run("preview"))
    lab.ssh("controller-2", "systemctl stop glance-api")
    try:
        assert "only a healthy cloud is upgraded, but glance on controller-2" in lab.run(*UP, code=2)
    finally:
        lab.ssh("controller-2", "systemctl start glance-api")
    assert lab.workspace.topology.stack.release == "2025.1"
    assert wait_for(lambda: "is healthy" in children.ask([ROOT / "halab", "status"], env=lab.environment).stdout, 60)


def test_it_goes_through_both_releases_under_probes_and_back_by_one(lab: Cli) -> None:
    nodes = lab.containers()
    for release in ("2026.1", "2026.2"):
        result = rehearsal(lab, release)
        assert (result["verdict"], result["fenced"], lab.containers()) == ("pass", [], nodes)
        assert_only(lab, release)
    assert lab.json(*UP)["changed"] is False
    lab.run("replace", "controller-1", "--yes")
    assert_only(lab, "2026.2")
    lab.run("status", "--drift")
    lab.run("upgrade", "--back")
    assert_only(lab, "2026.1")
    assert lab.json(*UP)["changed"] is False


def test_it_ends_unattended_when_the_vips_owner_dies_while_keystones_are_mixed(lab: Cli) -> None:
    result = rehearsal(lab, "2026.1", "--fault", "vip-owner-off", "--at", "keystone.mixed", "--no-snapshot")
    assert (result["verdict"], len(result["fenced"])) == ("pass", 1)
    assert next(phase["name"] for phase in result["phases"] if phase["under_fault"]) == "keystone"
    assert_only(lab, "2026.1")


def test_an_up_that_is_killed_at_each_boundary_of_phases_continues(lab: Cli) -> None:
    change(lab, "release: 2026.1")
    phases = by_phase(Workspace.load(lab.folder / "p", lab.stack, lab.folder / "s").plan)
    for boundary in ["release.install@controller-3", *(steps[-1].name for steps in phases.values())]:
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "start_new_session": True, "text": True}
        with children.start([ROOT / "halab", *UP], env=lab.environment, **options) as up:
            lines = []
            while (line := up.stdout.readline()) and f"] {boundary} " not in line:
                lines.append(line)
            assert line, "".join(lines)
            os.killpg(up.pid, signal.SIGKILL)
        print(f"[lab] killed after {boundary}")
    lab.run(*UP)
    assert_only(lab, "2026.1")


def test_a_migration_that_fails_is_named_while_the_old_code_serves_and_the_upgrade_can_be_dropped(lab: Cli) -> None:
    with_migration(lab, "ALTER TABLE no_such_table ADD mine INT")
    change(lab, "release: 2026.1")
    assert "in the migration a1b2c3d4e5f6_mine.py: " in lab.run(*UP, code=1)
    status = lab.json("status")
    assert [list(line["releases"]) for line in status["services"] if line["service"] == "keystone"] == [["2025.1"]]
    change(lab, "{release: null, code: null}")
    lab.run(*UP)
    assert len(lab.workspace.topology.stack.history) == 1


def test_a_migration_that_drops_a_column_in_use_fails_the_phase_expand(lab: Cli) -> None:
    with_migration(lab, "ALTER TABLE project DROP COLUMN description")
    result = rehearsal(lab, "2026.1", "--no-snapshot", "--until", "expand", "--limit", "60", code=1)
    assert (result["verdict"], result["failed_phase"]) == ("fail", "expand")
    assert re.search(r"in the phase expand: token failed for [0-9.]+ s \(status 50[02]\)", result["problem"])


def test_plain_pulumi_goes_through_both_releases_under_probes(built: Cli, monkeypatch: pytest.MonkeyPatch) -> None:
    built.down()
    with described("collapsed", shipped("collapsed")) as made:
        lab = with_pulumi(made)
        for name, value in lab.settings.items():
            monkeypatch.setenv(name, value)
        pulumi(lab, "stack init collapsed")
        pulumi(lab, "up --yes --skip-preview --parallel 64")
        nodes = lab.containers()
        for release in ("2026.1", "2026.2"):
            change(lab, f"release: {release}")
            command = f"cd {made.folder}/p && env -u PYTHONPATH $PULUMI_HOME/bin/pulumi up --yes --non-interactive"
            with Cloud(lab.workspace) as cloud:
                older_token = OlderToken.take(cloud)
            result = json.loads(lab.run("fault", "watch", "--json", "--", "sh", "-c", command))
            for name, probe in result["probes"].items():
                print(f"[lab] {release}: {name} lost {probe['lost']} s; {probe['failures']} requests failed")
            with Cloud(lab.workspace) as cloud:
                assert [verdict.ok for verdict in older_token.verdicts(cloud)] == [True]
            assert (result["ok"], result["lost"], result["fenced"], lab.containers()) == (True, 0, {}, nodes)
            assert_only(lab, release)
        change(lab, "release: 2026.1")
        assert "OpenStack has no downgrade" in pulumi(lab, "preview", code=1)
        lab.down()
