"""Under the profile `fast`, no layer takes a healthy node for lost."""

from __future__ import annotations

import os
import shlex
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from halab import Cloud
from halab.fault import Scenario, checkers, faults, workloads
from halab.fault.catalog import core
from halab.fault.injection import Together
from halab.snapshot.storage import folders
from tests.lab.catalog import survives
from tests.lab.cli import cli
from tests.lab.cloud import own_cloud, sh

pytestmark = pytest.mark.timeout(3600)
STACKS = [
    pytest.param(name, marks=[pytest.mark.long(f"alarms-{name}"), own_cloud(name, fence_proof=False, golden=False)])
    for name in ("collapsed", "keepalived")
]
#: A new ring, a new view of Galera, a VIP's move, an election, a lost broker, an excluded backend, a mute node.
ALARMS = """grep -hs 'A new membership' /var/log/corosync/corosync.log
{ cat /var/log/mysql/error.log; journalctl -o cat; } 2>/dev/null |
    grep -E -e 'view[(]view_id|has moved to|candidate -> leader|rabbit@.* down' \\
        -e 'is DOWN|is fenced|goes mute|was killed'; :"""


def alarms(cloud: Cloud) -> dict[str, list[str]]:
    return {node: sh(cloud, node, ALARMS).splitlines() for node in core(cloud.topology)}


def lost_members(cloud: Cloud) -> list[str]:
    """Corosync's lines about the rings that a member has left."""
    every_alarm = (line for lines in alarms(cloud).values() for line in lines)
    return [line for line in every_alarm if "A new membership" in line and "left:" in line]


def boots(cloud: Cloud) -> dict[str, str]:
    return {node.name: node.power_state().id for node in cloud.nodes}


def assert_no_alarm(cloud: Cloud, fault: Together, seconds: float) -> None:
    cloud.wait_healthy(300)
    load = {"sql": workloads.SqlInserts(), "message": workloads.Messages(), "listing": workloads.Listings()}
    with Scenario(cloud, load) as run:
        before, running = alarms(cloud), boots(cloud)
        with run.inject(fault):
            run.sleep(seconds)
        assert boots(cloud) == running
        assert [
            (node, line) for node, lines in alarms(cloud).items() for line in lines if line not in before[node]
        ] == []
    assert run.check(checkers.single_vip_owner, checkers.no_lost_writes("sql"), checkers.delivered_once("message")).ok


@pytest.mark.parametrize("stack", STACKS)
class TestFast:
    def test_a_snapshot_that_takes_45_seconds_fences_nobody(
        self, cloud: Cloud, stack: str, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        pack, running = folders.pack, boots(cloud)

        def slowly(source: Path, target: Path) -> None:
            time.sleep(45)
            pack(source, target)

        monkeypatch.setattr(folders, "pack", slowly)
        cloud.snapshot("slow")
        time.sleep(30)
        cloud.wait_healthy(300)
        assert boots(cloud) == running

    def test_two_losses_in_a_row_and_a_replace_fence_no_healthy_node(self, cloud: Cloud, stack: str) -> None:
        for _ in range(2):
            survives(cloud, "vip-owner-off")
        before = boots(cloud)
        cli(cloud).run("replace", "controller-2", "--yes")
        assert [node for node, boot in boots(cloud).items() if boot != before[node]] == ["controller-2"]

    def test_ten_minutes_of_a_lossy_network_raise_no_alarm(self, cloud: Cloud, stack: str) -> None:
        lossy = (faults.Netem(cloud.node(node), loss=0.05, delay=0.02) for node in core(cloud.topology))
        assert_no_alarm(cloud, Together(lossy), 600)

    def test_half_an_hour_of_busy_cores_raises_no_alarm(self, cloud: Cloud, stack: str) -> None:
        with ExitStack() as busy:
            for _ in os.sched_getaffinity(0):
                loop = busy.enter_context(subprocess.Popen(["sh", "-c", "while :; do :; done"]))
                busy.callback(loop.kill)
            assert_no_alarm(cloud, Together([], "all cores are busy"), 1800)


@pytest.mark.parametrize("stack", STACKS[:1])
def test_corosync_loses_no_member_while_the_nodes_and_their_host_are_overloaded(cloud: Cloud, stack: str) -> None:
    """On two cores it loses some within the minute unless it has priority. The other services may fail their checks."""
    cloud.wait_healthy(300)
    before, running = lost_members(cloud), boots(cloud)
    loop = ["timeout", "60", "sh", "-c", "while :; do :; done"]
    for node in cloud.nodes:
        node.run(f"for _ in $(seq 10); do systemd-run --quiet --collect {shlex.join(loop)}; done")
    # With autogroups, the scheduler gives each session as much time as all containers together.
    on_host = [subprocess.Popen(loop, start_new_session=True) for _ in range(2 * len(os.sched_getaffinity(0)))]
    for process in on_host:
        process.wait()
    cloud.wait_healthy(300)
    assert (lost_members(cloud), boots(cloud)) == (before, running)
