"""What shows that a layer of a live cloud has taken a node for lost."""

from __future__ import annotations

from halab import Cloud
from halab.fault import Scenario, checkers, faults, workloads
from halab.fault.catalog import core
from halab.fault.injection import Together
from tests.lab.cloud import sh

#: A new ring, a new view of Galera, a VIP's move, an election, a lost broker, an excluded backend, a mute node.
ALARMS = """grep -hs 'A new membership' /var/log/corosync/corosync.log
{ cat /var/log/mysql/error.log; journalctl -o cat; } 2>/dev/null |
    grep -E -e 'view[(]view_id|has moved to|candidate -> leader|rabbit@.* down' \\
        -e 'is DOWN|is fenced|goes mute|was killed'; :"""


def alarms(cloud: Cloud) -> dict[str, list[str]]:
    return {node: sh(cloud, node, ALARMS).splitlines() for node in core(cloud.topology)}


def lossy_network(cloud: Cloud) -> Together:
    return Together(faults.Netem(cloud.node(node), loss=0.05, delay=0.02) for node in core(cloud.topology))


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
