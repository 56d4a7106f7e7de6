"""Scenarios on a live cloud: a verdict that must be "fail", and faults that must be undone after a kill."""

from __future__ import annotations

import os
import signal
import subprocess
import sys

import pytest

from halab import Cloud, children
from halab.fault import Scenario, checkers, faults, targets, workloads
from halab.host.waiting import wait_for
from halab.stack.connection import undo
from tests.lab.cli import cli
from tests.lab.cloud import sh

KILLED = """
import os, sys
from halab import Cloud
from halab.fault import Scenario, faults

cloud = Cloud.attach(sys.argv[1])
gateway = cloud.node("gateway-1")
fault = faults.Script(gateway, "touch /run/injected", undo="rm -f /run/injected")
with Scenario(cloud) as run, run.inject(fault + faults.Partition(gateway) + faults.Pause(cloud.node("storage-1"))):
    print(run._journal._guard.pid, flush=True)
    sys.stdin.read()
"""


def reaches(cloud: Cloud, source: str, target: str) -> bool:
    connect = f"timeout 3 bash -c '</dev/tcp/{cloud.node(target).address}/22'"
    return cloud.node(source).run(connect, check=False).status == 0


@pytest.mark.thorough
class TestScenarios:
    def test_rows_that_one_member_lacks_fail_the_verdict_while_all_else_passes(self, cloud: Cloud) -> None:
        member, counter = targets.bystander(cloud, "galera"), workloads.SqlCounter()
        remove = "mysql -e 'SET wsrep_on=0; DELETE FROM halab_inserts.probe ORDER BY n LIMIT 20'"
        load = {"sql": workloads.SqlInserts(), "counter": counter, "reads": workloads.SqlReads(counter)}
        with Scenario(cloud, load) as run, run.inject(faults.Script(member, remove)):
            pass
        others = (checkers.no_lost_updates("counter"), checkers.no_stale_reads("reads", "counter"))
        report = run.check(checkers.no_lost_writes("sql"), *others, checkers.single_vip_owner)
        print(report)
        assert [verdict.state for verdict in report.verdicts] == ["fail", "pass", "pass", "pass"]
        assert str(report.verdicts[0].evidence).startswith(f"{member} lacks 20 of")
        cloud.wait_healthy(300)

    @pytest.mark.parametrize("helper", ["guard", pytest.param("up", marks=pytest.mark.long("incidents", alone=True))])
    def test_the_faults_of_a_killed_scenario_are_undone(self, cloud: Cloud, helper: str) -> None:
        command, environment = [sys.executable, "-c", KILLED, cloud.name], cli(cloud).environment | children.modules()
        with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as scenario:
            guard = int(scenario.stdout.readline())
            assert cloud.node("storage-1").power_state().state == "paused"
            assert not reaches(cloud, "gateway-1", "controller-1")
            assert sh(cloud, "gateway-1", "ls /run/injected"), "clients still reach a partitioned node"
            if helper == "up":
                os.kill(guard, signal.SIGKILL)
            scenario.kill()
        if helper == "up":
            assert "undid an interrupted fault: storage-1 resumed" in cli(cloud).run("up", "--overcommit")
        assert wait_for(lambda: not undo.pending(cloud.workspace.paths), 120)
        assert reaches(cloud, "gateway-1", "controller-1")
        assert cloud.node("gateway-1").run("test -e /run/injected", check=False).status == 1
        cloud.wait_healthy(300)

    @pytest.mark.long("incidents", alone=True)
    def test_a_one_way_partition_drops_one_direction(self, cloud: Cloud) -> None:
        """Not on the gateway, whose firewall drops the datagram before it is counted."""
        compute, storage = cloud.node("compute-1"), cloud.node("storage-1")

        def arrives(source: str, target: str) -> bool:
            unheard = "nstat -az UdpNoPorts | awk '/Udp/ {print $2}'"
            before = sh(cloud, target, unheard)
            sh(cloud, source, f"echo >/dev/udp/{cloud.node(target).address}/9; sleep 1")
            return sh(cloud, target, unheard) != before

        with Scenario(cloud) as run, run.inject(faults.Partition(compute, storage, one_way=True)):
            assert (arrives(compute.name, storage.name), arrives(storage.name, compute.name)) == (False, True)
        assert arrives(compute.name, storage.name)
