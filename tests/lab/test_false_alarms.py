"""Under the profile `fast`, no layer takes a healthy node for lost. The benchmarks `alarms-*` wait longer."""

from __future__ import annotations

import os
import shlex
import subprocess
import time
from pathlib import Path

import pytest

from halab import Cloud
from halab.snapshot.storage import folders
from tests.lab.catalog import survives
from tests.lab.cli import LIMIT, cli
from tests.lab.cloud import own_cloud
from tests.lab.support.alarms import alarms, assert_no_alarm, boots, lossy_network

pytestmark = [pytest.mark.long("half-dead"), pytest.mark.timeout(LIMIT)]
STACKS = [
    pytest.param(name, marks=own_cloud(name, fence_proof=False, golden=False)) for name in ("keepalived", "collapsed")
]


def lost_members(cloud: Cloud) -> list[str]:
    """Corosync's lines about the rings that a member has left."""
    every_alarm = (line for lines in alarms(cloud).values() for line in lines)
    return [line for line in every_alarm if "A new membership" in line and "left:" in line]


@pytest.mark.parametrize("stack", STACKS, scope="class")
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

    def test_a_minute_of_a_lossy_network_raises_no_alarm(self, cloud: Cloud, stack: str) -> None:
        assert_no_alarm(cloud, lossy_network(cloud), 60)


@pytest.mark.parametrize("stack", STACKS[-1:])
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
