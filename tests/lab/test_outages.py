"""Outages and hand edits that need a cloud of their own: `keepalived`, where no cluster manager restarts anything."""

from __future__ import annotations

import json

import pytest
import yaml

from halab import Cloud
from tests.lab.catalog import survives
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import down, own_cloud, sh
from tests.lab.incidents.data import follow

pytestmark = [pytest.mark.long("incidents"), pytest.mark.timeout(LIMIT), own_cloud("keepalived")]
UP = ("up", "--overcommit")
MEMBERS = ("controller-1", "controller-2", "controller-3")
HISTORY = "mysql -N -e \"SHOW STATUS LIKE 'wsrep_local_state_uuid'\""


@pytest.mark.parametrize("lost", [MEMBERS, MEMBERS[:1]], ids=["all", "one"])
def test_up_fails_without_a_database_and_recover_brings_it_back_without_state_files(
    cloud: Cloud, lost: tuple[str, ...]
) -> None:
    history = sh(cloud, MEMBERS[0], HISTORY)
    for member in MEMBERS[:-1]:
        sh(cloud, member, "systemctl stop mariadb")
    newest = f"newest_{len(lost)}"
    sh(cloud, MEMBERS[-1], f"mysql -e 'CREATE DATABASE {newest}'; systemctl stop mariadb")
    for member in lost:
        sh(cloud, member, "rm /var/lib/mysql/grastate.dat")
    said = cli(cloud).run(*UP, code=1)
    assert "next: ./halab recover" in said
    follow(cloud, said)
    cloud.wait_healthy(300)
    assert sh(cloud, MEMBERS[0], HISTORY) == history
    assert newest in sh(cloud, MEMBERS[0], "mysql -N -e 'SHOW DATABASES'").split()


def test_recover_restarts_a_database_that_runs_outside_its_cluster(cloud: Cloud) -> None:
    sh(cloud, MEMBERS[-1], "mysql -e \"SET GLOBAL wsrep_cluster_address = ''\"")
    assert "outside a primary component" in cli(cloud).run("status", code=1)
    cli(cloud).run("recover")
    cloud.wait_healthy(300)


def test_a_partition_gives_a_vip_two_owners_and_the_verdict_fail(cloud: Cloud) -> None:
    said = cli(cloud).run("fault", "run", "partition", "--no-restore", "--json", "--limit", "400", code=1)
    result, _ = json.JSONDecoder().raw_decode(said)
    print(result["problem"])
    assert (result["verdict"], result["lost"]) == ("fail", 0)
    assert "no VIP has two owners" in [check["check"] for check in result["checks"] if check["verdict"] == "fail"]
    assert result["victims"][0] in result["problem"]
    assert [check["check"] for check in result["checks"] if not check["ok"]] == ["no VIP has two owners"]


@pytest.mark.parametrize("name", ["all-reset", "freeze"])
def test_an_operator_repairs_what_no_cluster_does(cloud: Cloud, name: str) -> None:
    assert survives(cloud, name)["hands"]


def test_a_cloud_that_was_worked_on_does_not_become_a_golden_one(cloud: Cloud) -> None:
    (golden,) = cli(cloud).json("snapshot", "list")
    sh(cloud, "controller-1", "touch /root/edited")
    assert cli(cloud).json(*UP, "--fresh")["golden"]["kept"] is None
    file = cli(cloud).workspace.file
    original, tree = file.read_text(), yaml.safe_load(file.read_text())
    tree["config"]["halab:stack"].setdefault("timers", {})["haproxy_check"] = 4
    file.write_text(yaml.safe_dump(tree, sort_keys=False))
    changed = cli(cloud).json(*UP)
    assert (changed["changed"], changed["golden"]["kept"]) == (True, None)
    assert "./halab snapshot save NAME" in cli(cloud).run("fork", cloud.name, "mine", code=2)
    down(cloud)
    file.write_text(original)
    restored = cli(cloud).json(*UP)
    assert (restored["golden"]["from"], restored["health"]) == (golden["name"], "healthy")
    assert sh(cloud, "controller-1", "ls /root") == ""
