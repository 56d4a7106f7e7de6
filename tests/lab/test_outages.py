"""Outages and hand edits that need a cloud of their own: `keepalived`, where no cluster manager restarts anything."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
import yaml

from tests.lab.cloud import LIMIT, Cloud, described, shipped
from tests.lab.incidents.data import follow

pytestmark = [pytest.mark.long, pytest.mark.timeout(LIMIT)]
UP = ("up", "--overcommit")
MEMBERS = ("controller-1", "controller-2", "controller-3")
HISTORY = "mysql -N -e \"SHOW STATUS LIKE 'wsrep_local_state_uuid'\""


@pytest.fixture(scope="module")
def cloud() -> Iterator[Cloud]:
    with described("keepalived", shipped("keepalived")) as made:
        assert made.json(*UP)["golden"]["kept"]
        yield made
        made.down()


@pytest.mark.parametrize("lost", [MEMBERS, MEMBERS[:1]], ids=["all", "one"])
def test_up_fails_without_a_database_and_recover_brings_it_back_without_state_files(
    cloud: Cloud, lost: tuple[str, ...]
) -> None:
    history = cloud.ssh(MEMBERS[0], HISTORY)
    for member in MEMBERS[:-1]:
        cloud.ssh(member, "systemctl stop mariadb")
    newest = f"newest_{len(lost)}"
    cloud.ssh(MEMBERS[-1], f"mysql -e 'CREATE DATABASE {newest}'; systemctl stop mariadb")
    for member in lost:
        cloud.ssh(member, "rm /var/lib/mysql/grastate.dat")
    said = cloud.run(*UP, code=1)
    assert "next: ./halab recover" in said
    follow(cloud, said)
    cloud.becomes_healthy()
    assert cloud.ssh(MEMBERS[0], HISTORY) == history
    assert newest in cloud.ssh(MEMBERS[0], "mysql -N -e 'SHOW DATABASES'").split()


def test_a_cloud_that_was_worked_on_does_not_become_a_golden_one(cloud: Cloud) -> None:
    (golden,) = cloud.json("snapshot", "list")
    cloud.ssh("controller-1", "touch /root/edited")
    assert cloud.json(*UP, "--fresh")["golden"]["kept"] is None
    file = cloud.workspace.file
    original, tree = file.read_text(), yaml.safe_load(file.read_text())
    tree["config"]["halab:stack"].setdefault("timers", {})["haproxy_check"] = 4
    file.write_text(yaml.safe_dump(tree, sort_keys=False))
    changed = cloud.json(*UP)
    assert (changed["changed"], changed["golden"]["kept"]) == (True, None)
    assert "./halab snapshot save NAME" in cloud.run("fault", "run", "vip-owner-off", code=2)
    assert "./halab snapshot save NAME" in cloud.run("fork", cloud.stack, "mine", code=2)
    cloud.down()
    file.write_text(original)
    restored = cloud.json(*UP)
    assert (restored["golden"]["from"], restored["health"]) == (golden["name"], "healthy")
    assert cloud.ssh("controller-1", "ls /root") == ""
