"""Computes of `instances` are removed and rebuilt while they have servers. One cloud, in this order."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import replace

import pytest

from halab import Cloud
from halab.fault import workloads
from halab.project import ROOT
from tests.engine.cli import build
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import attach, described, sh, shipped
from tests.lab.day_two import fencings, hosts, servers_on, services_that_list, undisturbed
from tests.lab.support.own_changes import UP, change
from tests.lab.support.plain_pulumi import UP as PULUMI_UP
from tests.lab.support.plain_pulumi import pulumi, with_pulumi

pytestmark = [*build.needed(), pytest.mark.long("day-two"), pytest.mark.timeout(2 * LIMIT)]
Servers = list[workloads.Canary]


@pytest.fixture(scope="module")
def lab() -> Iterator[Cli]:
    with described("instances", shipped("instances")) as made:
        made = replace(with_pulumi(made), timeout=2 * LIMIT)
        change(made, "roles: {compute: {count: 3}}")
        made.run(*UP)
        yield made


@pytest.fixture(scope="module")
def attached(lab: Cli) -> Iterator[Cloud]:
    with attach(lab) as cloud:
        yield cloud


@pytest.fixture(scope="module")
def servers(attached: Cloud) -> Iterator[Servers]:
    with servers_on(attached, ["compute-1", "compute-2", "compute-3"]) as booted:
        yield booted


def test_three_computes_become_two_and_both_are_replaced(lab: Cli, attached: Cloud, servers: Servers) -> None:
    change(lab, "roles: {compute: {count: 2}}")
    assert f"on-compute-3 ({servers[2].server}) moves live from compute-3 to compute-" in lab.run("preview")
    commands = f"{ROOT}/halab {' '.join(UP)} --no-verify && {ROOT}/halab replace compute-1 compute-2 --yes --no-verify"
    with undisturbed(attached, servers):
        result = json.loads(lab.run("fault", "watch", "--json", "--limit", "1500", "--", "sh", "-c", commands))
    print(f"[lab] lost: { {name: probe['lost'] for name, probe in result['probes'].items()} }; {result['stuck']}")
    print(f"[lab] starved: {result['starved'] or 'no'}; the canary: {result['probes']['instance']}")
    assert (result["verdict"], result["stuck"]) == ("pass", [])
    assert result["starved"] or result["probes"]["instance"]["lost"] <= 3
    assert services_that_list(attached, "compute-3") == set()
    assert hosts(attached, servers) == 3 * ["compute-1"]
    assert fencings(attached) == []


def test_with_nowhere_to_go_a_refusal_changes_nothing(lab: Cli, attached: Cloud, servers: Servers) -> None:
    def observed() -> object:
        return lab.containers(), lab.workspace.text, lab.workspace.checkpoint.read_bytes(), hosts(attached, servers)

    lab.openstack("compute service set --disable compute-2 nova-compute")
    before = observed()
    obstacle = f"on-compute-1 ({servers[0].server}) cannot leave compute-1: compute-2 is disabled"
    assert obstacle in lab.run("replace", "compute-1", "--yes", code=2)
    change(lab, "roles: {compute: {memory: 1664}}")
    assert obstacle in lab.run(*UP, code=2)
    assert obstacle in pulumi(lab, f"{PULUMI_UP} --stack {lab.stack}", code=1)
    assert observed() == before
    assert attached.status().troubles[0] == "nova-compute on compute-2: nova-compute is disabled in nova"
    lab.openstack("compute service set --enable compute-2 nova-compute")


def test_more_memory_rebuilds_one_compute_after_the_other(lab: Cli, attached: Cloud, servers: Servers) -> None:
    before = lab.containers()
    with undisturbed(attached, servers):
        output = lab.run(*UP, "--no-verify")
    assert "has moved live from compute-2 to compute-1" in output
    assert {node for node, pid in lab.containers().items() if pid != before[node]} == {"compute-1", "compute-2"}
    attached.wait_healthy()
    assert fencings(attached) == []


def test_a_rebuilt_compute_s_first_server_answers_although_no_status_has_pinged_its_tunnel(
    lab: Cli, attached: Cloud, servers: Servers
) -> None:
    before = sh(attached, "compute-2", "cat /sys/class/net/br-tunnel/address")
    lab.run("replace", "compute-2", "--yes", "--no-verify")
    assert sh(attached, "compute-2", "cat /sys/class/net/br-tunnel/address") == before
    with servers_on(attached, ["compute-2"]) as booted:
        assert hosts(attached, booted) == ["compute-2"]


def test_plain_pulumi_removes_a_compute_and_rebuilds_the_others(lab: Cli, attached: Cloud, servers: Servers) -> None:
    change(lab, "roles: {compute: {count: 3}}")
    lab.run(*UP, "--no-verify")
    lab.openstack(
        f"--os-compute-api-version 2.74 server migrate --live-migration --host compute-3 --wait {servers[2].server}"
    )
    assert hosts(attached, servers)[2] == "compute-3"
    change(lab, "roles: {compute: {count: 2, memory: 1536}}")
    with undisturbed(attached, servers):
        output = pulumi(lab, f"{PULUMI_UP} --stack {lab.stack}")
    assert f"({servers[2].server}) has moved live from compute-3" in output
    assert services_that_list(attached, "compute-3") == set()
    attached.wait_healthy()
    assert fencings(attached) == []
