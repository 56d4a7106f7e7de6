"""`compare` tells a worse cloud from an equal one, and a run puts its seconds on the right setting."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from halab.fault import result
from tests.lab.cli import Cli
from tests.lab.cloud import described, shipped

pytestmark = [pytest.mark.long("measurement"), pytest.mark.timeout(3600)]

UNCHECKED = "settings.haproxy.listen keystone"
STACKS = {
    "twin": (),
    "unchecked": (f"{UNCHECKED}.option httpchk=false", f"{UNCHECKED}.http-check=false"),
    "reconnect": ("settings.openstack.oslo_messaging_rabbit.kombu_reconnect_delay=4.0",),
    "token": ("timers.token=3000",),
}


@pytest.fixture(scope="module")
def halab() -> Iterator[Cli]:
    """The runs of `collapsed` serve every comparison: the same seed resumes, and finds them done."""
    with described("collapsed", shipped("collapsed")) as project:
        for name, settings in STACKS.items():
            project.run("new", name, *(f"--set={setting}" for setting in settings))
        yield Cli(project.stack, project.folder, timeout=3000)


def compared(halab: Cli, stack: str, fault: str, runs: int = 5) -> tuple[Any, dict[str, str]]:
    campaign = ("--run", "--fault", fault, "--runs", str(runs), "--seed", "1", "--json")
    document = json.loads(halab.run("compare", "collapsed", stack, *campaign))
    print(halab.run("compare", "collapsed", stack, "--fault", fault))
    assert Path(document["report"]).is_file()
    (outages,) = document["outages"]
    return outages, {row["measure"]: row["verdict"] for row in outages["measures"]}


def assert_database_is_explained(run: result.Result) -> None:
    named = sum(phase["seconds"] for phase in run.phases["database"] if not phase["name"].startswith("unexplained"))
    print(f"[explained] {run.stack}, {run.victims[0]}: {named:.1f} of {run.measured('database'):.1f} s")
    assert named >= 0.8 * run.measured("database") > 0


def test_a_cloud_without_keystone_s_health_check_is_worse(halab: Cli) -> None:
    outages, _ = compared(halab, "unchecked", "api-deaf")
    changes = {row["measure"]: row["change"] for row in outages["measures"]}
    assert outages["overall"] == "worse"
    assert min(changes["api"], changes["token"], changes["login"], changes["project"]) > 0


def test_two_identical_stacks_show_no_difference(halab: Cli) -> None:
    outages, _ = compared(halab, "twin", "api-deaf")
    assert outages["overall"] == "no_clear_difference"


def test_a_longer_reconnect_delay_is_worse_for_rpc(halab: Cli) -> None:
    outages, verdicts = compared(halab, "reconnect", "node-lost")
    assert verdicts["rpc"] == "longer"
    largest = max((cause for cause in outages["causes"] if cause["probe"] == "rpc"), key=lambda cause: cause["change"])
    assert largest["governed_by"].endswith("kombu_reconnect_delay")


def test_the_seconds_that_a_longer_token_adds_are_put_on_its_key(halab: Cli) -> None:
    for stack in ("collapsed", "token"):
        project = Cli(stack, halab.folder)
        project.run("up", "--overcommit", "--no-fence-proof")
        owner = next(vip["owner"] for vip in project.json("status")["vips"] if vip["name"] == "galera")
        project.run("fault", "run", "node-lost", "--no-restore", "--node", owner)
        project.down()
    runs = [result.read_all(halab.folder / "s", [stack])[-1] for stack in ("collapsed", "token")]
    for run in runs:
        assert_database_is_explained(run)
    plain, longer = (
        sum(phase["seconds"] for phase in run.phases["database"] if phase["setting"] == "timers.token") for run in runs
    )
    added = runs[1].measured("database") - runs[0].measured("database")
    print(f"[explained] timers.token: {plain:.1f} s, then {longer:.1f} s; the database lost {added:.1f} s more")
    assert longer - plain >= 0.8 * added > 2


def test_phases_cover_most_of_the_database_s_outage_without_pacemaker() -> None:
    with described("keepalived", shipped("keepalived")) as project:
        project.run("up", "--overcommit")
        project.run("fault", "run", "node-lost", "--no-restore")
        assert_database_is_explained(*result.read_all(project.folder / "s", ["keepalived"]))
