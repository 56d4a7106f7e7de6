"""The walk-through of docs/guides/own-change.md on one cloud, in order; then other architectures and plain Pulumi."""

from __future__ import annotations

import json
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab import children
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped
from tests.lab.support.own_changes import UP, change
from tests.lab.support.plain_pulumi import pulumi, with_pulumi
from tests.pure.support.own_files import put
from tests.recipe.support.own_node import deb

pytestmark = [pytest.mark.long("changes"), pytest.mark.timeout(2 * LIMIT)]
SETTINGS = "settings: {galera: {mariadbd: {max_connections: 777}}, keystone: {DEFAULT: {debug: true}}}"
IN_FORCE = "mysql -NBe 'SELECT @@max_connections'; journalctl -I -u keystone | grep -m1 -ow DEBUG"
FILES = "{code: [keystone], roles: {controller: {packages: [strace, tool-1.deb], files: tree, script: setup.sh}}}"
INSTALLED = "ls /usr/bin/strace /opt/tool /opt/file /opt/script 2>/dev/null | wc -l"
TABLE = "mysql -NBe 'SELECT COUNT(*) FROM keystone.mine'"
MIGRATION = """from alembic import op
revision, down_revision = 'a1b2c3d4e5f6', '47147121'
def upgrade():
    op.execute('CREATE TABLE mine (id INT PRIMARY KEY)')
"""


def everywhere(cloud: Cli, command: str) -> set[str]:
    return {cloud.ssh(node.name, command) for node in cloud.workspace.topology.nodes if node.role == "controller"}


def answers(cloud: Cli) -> set[str]:
    texts = everywhere(cloud, "curl -s $(hostname -i):5000/v3")
    return {json.loads(text)["version"].get("mine", "Debian's") for text in texts}


def edit(project: Path, old: str, new: str) -> None:
    file = project / "keystone/keystone/api/discovery.py"
    file.write_text(file.read_text().replace(old, new))


def write_files(project: Path) -> None:
    download = ("download", "--no-deps", "--use-pep517", "--no-binary", "keystone", "keystone==27.0.0")
    done = children.ask([sys.executable, "-m", "pip", *download, "-d", project])
    assert done.returncode == 0, done.stderr
    shutil.unpack_archive(project / "keystone-27.0.0.tar.gz", project)
    (project / "keystone-27.0.0").rename(project / "keystone")
    edit(project, "'status': 'stable'", "'status': 'stable', 'mine': 'first'")
    migration = "keystone/keystone/common/sql/migrations/versions/2024.01/expand/a1b2c3d4e5f6_mine.py"
    put(project, {migration: MIGRATION, "tree/opt/file": "", "setup.sh": "cp /opt/file /opt/script\r\n"})
    deb(project, "tool", "1", {"opt/tool": ""})


class TestWalkThrough:
    @pytest.fixture(scope="class")
    @staticmethod
    def lab() -> Iterator[Cli]:
        with described("collapsed", shipped("collapsed")) as made:
            made.run(*UP)
            yield made

    def test_settings_come_into_force_on_every_member_while_clients_are_served(self, lab: Cli) -> None:
        change(lab, SETTINGS)
        assert "+max_connections = 777" in lab.run("preview")
        result = lab.watch(*UP)
        print({name: probe["outage"] for name, probe in result["probes"].items()})
        assert (result["ok"], result["lost"], result["fenced"]) == (True, 0, {})
        assert everywhere(lab, IN_FORCE) == {"777\nDEBUG"}

    @pytest.mark.parametrize(
        ("bad", "key"),
        [
            ("keystone: {token: {provider: %s}}", "keystone.token.provider"),
            ("galera: {mariadbd: {wsrep_provider: %s}}", "galera.mariadbd.wsrep_provider"),
            ("rabbitmq: {heartbeat: %s}", "rabbitmq.heartbeat"),
            ("haproxy: {defaults: {balance: %s}}", "haproxy.defaults.balance"),
            ("corosync: {totem: {token: %s}}", "corosync.totem.token"),
        ],
    )
    def test_a_fatal_setting_is_named_and_rolled_back_on_the_first_node(self, lab: Cli, bad: str, key: str) -> None:
        assert_rolled_back(lab, bad, key)

    def test_an_unknown_package_is_refused_and_a_failing_script_stops_the_rollout(self, lab: Cli) -> None:
        change(lab, "roles: {controller: {packages: [no-such-package]}}")
        assert "Unable to locate package no-such-package" in lab.run(*UP, code=2)
        put(lab.folder / "p", {"bad.sh": "exit 7\n"})
        change(lab, "roles: {controller: {packages: null, script: bad.sh}}")
        assert "roles.controller.script: the script ended with exit code 7" in lab.run(*UP, code=1)

    def test_code_runs_with_its_migration_and_so_does_a_further_edit(self, lab: Cli) -> None:
        write_files(lab.folder / "p")
        change(lab, FILES)
        lab.run(*UP)
        assert (answers(lab), everywhere(lab, f"{TABLE}; {INSTALLED}")) == ({"first"}, {"0\n4"})
        edit(lab.folder / "p", "'first'", "'second'")
        print(lab.run(*UP, "--no-verify"))
        assert answers(lab) == {"second"}

    def test_every_change_is_on_a_replaced_node_and_none_counts_as_drift(self, lab: Cli) -> None:
        lab.run("replace", "controller-2", "--yes")
        assert (answers(lab), everywhere(lab, f"{IN_FORCE}; {INSTALLED}")) == ({"second"}, {"777\nDEBUG\n4"})
        lab.run("status", "--drift")

    def test_a_fault_builds_the_golden_cloud_with_the_changes_and_records_them(self, lab: Cli) -> None:
        result = lab.json("fault", "run", "api-kill")
        assert {"code.keystone", "settings.galera", "roles.controller.script"} < result["changes"].keys()
        assert (answers(lab), everywhere(lab, f"{TABLE}; {INSTALLED}")) == ({"second"}, {"0\n4"})

    def test_without_the_keys_debians_code_runs_and_the_migration_stays(self, lab: Cli) -> None:
        change(lab, "{code: null, roles: {controller: {packages: null, files: null, script: null}}}")
        assert "the migration a1b2c3d4e5f6 stays in the database keystone" in lab.run(*UP)
        assert (answers(lab), everywhere(lab, f"{TABLE}; {INSTALLED}")) == ({"Debian's"}, {"0\n1"})
        lab.run("status", "--drift")


def assert_rolled_back(lab: Cli, bad: str, key: str) -> None:
    nodes = lab.containers()
    change(lab, f"settings: {{{bad % 'nonsense'}}}")
    try:
        print(said := lab.run(*UP, code=1))
    finally:
        change(lab, f"settings: {{{bad % 'null'}}}")
    assert f"settings.{key}: " in said
    assert "controller-1 was rolled back" in said
    assert everywhere(lab, "grep -rl nonsense /etc; true") == {""}
    lab.run("status")
    assert lab.containers() == nodes


@pytest.mark.parametrize("stack", ["keepalived", "cloned"])
def test_settings_roll_through_services_of_systemd_and_of_pacemaker(stack: str) -> None:
    with described(stack, shipped(stack)) as lab:
        lab.run(*UP)
        change(lab, SETTINGS)
        change(lab, "settings: {rabbitmq: {heartbeat: 33}, haproxy: {global: {maxconn: 1900}}}")
        lab.run(*UP)
        heartbeat = "rabbitmqctl -q eval 'application:get_env(rabbit, heartbeat).'"
        assert everywhere(lab, f"{IN_FORCE}; {heartbeat}") == {"777\nDEBUG\n{ok,33}"}
        assert_rolled_back(lab, "keystone: {token: {provider: %s}}", "keystone.token.provider")
        assert_rolled_back(lab, "galera: {mariadbd: {wsrep_provider: %s}}", "galera.mariadbd.wsrep_provider")


def test_plain_pulumi_builds_a_cloud_with_every_key_applies_an_edit_and_removes_the_code() -> None:
    with described("collapsed", shipped("collapsed")) as made:
        lab, up = with_pulumi(made), "up --yes --parallel 64"
        write_files(lab.folder / "p")
        change(lab, SETTINGS)
        change(lab, FILES)
        pulumi(lab, "stack init collapsed")
        pulumi(lab, up)
        assert (answers(lab), everywhere(lab, f"{IN_FORCE}; {TABLE}; {INSTALLED}")) == ({"first"}, {"777\nDEBUG\n0\n4"})
        edit(lab.folder / "p", "'first'", "'second'")
        pulumi(lab, up)
        assert answers(lab) == {"second"}
        lab.run("replace", "controller-3", "--yes", "--engine", "cli")
        assert answers(lab) == {"second"}
        change(lab, "code: null")
        assert "the migration a1b2c3d4e5f6 stays" in pulumi(lab, up)
        assert answers(lab) == {"Debian's"}
        pulumi(lab, "destroy --yes")
        lab.down()
