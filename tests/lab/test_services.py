"""Every service on one small cloud, as its users get it."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab import children
from halab.components.variant.own import SECTIONED
from halab.host.waiting import wait_for
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import attach, described, shipped
from tests.lab.support.own_changes import UP, change
from tests.lab.support.resets import assert_resets_to_both_baselines

pytestmark = [pytest.mark.long("services"), pytest.mark.timeout(2 * LIMIT)]


@pytest.fixture(scope="module")
def lab() -> Iterator[Cli]:
    with described("trial-full", shipped("trial-full")) as made:
        made.run(*UP, "--no-verify")
        yield made


def demo(lab: Cli, line: str) -> str:
    return lab.run("env", "--demo", "--", "openstack", *line.split()).strip()


def test_after_tenants_have_used_every_service_a_reset_makes_the_cloud_equal_its_baseline(lab: Cli) -> None:
    with attach(lab) as cloud:
        assert_resets_to_both_baselines(cloud)


def test_every_openstack_service_restarts_with_a_setting(lab: Cli) -> None:
    swift = "{DEFAULT: {client_timeout: 61}}"
    others = f"horizon: {{SESSION_TIMEOUT: 1800}}, swift-proxy: {swift}, swift-storage: {swift}"
    change(lab, f"settings: {{openstack: {{DEFAULT: {{log_date_format: '%H:%M:%S'}}}}, {others}}}")
    print(said := lab.run(*UP, "--no-verify"))
    assert "does not know" not in said
    for node in lab.workspace.topology.nodes:
        if expected := {*node.services} & {*SECTIONED, "horizon"} - {"galera", "haproxy"}:
            assert expected <= set(lab.ssh(node.name, "cut -d '|' -f 1 /var/lib/halab/own-1/restarted").split())


def test_the_checks_use_horizon_telemetry_octavia_and_trove(lab: Cli) -> None:
    passed = {check["check"] for check in lab.json("verify")["checks"] if check["ok"]}
    assert passed >= {
        "horizon: a login through the VIP is valid on every node",
        "horizon: a browser logs in",
        "ceilometer and gnocchi: a new image gets a metric",
        "ceilometer and gnocchi: an instance's traffic is counted",
        "aodh: an alarm on the metric fires",
        "octavia: an instance answers through a load balancer",
        "trove: a datastore is registered, offered, and removed",
    }


def test_the_demo_user_reaches_an_instance_with_a_key_and_user_data_through_a_forwarded_port(
    lab: Cli, tmp_path: Path
) -> None:
    key, data = tmp_path / "key", tmp_path / "data"
    children.ask(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key])
    data.write_text("#!/bin/sh\necho ran >>/tmp/marks\n")
    demo(lab, f"keypair create --public-key {key}.pub mine")
    demo(lab, "security group rule create default --protocol tcp --dst-port 22")
    demo(lab, "network create inner")
    port = json.loads(demo(lab, "port create --network private parent -f json"))
    demo(lab, "port create --network inner child")
    demo(
        lab,
        "network trunk create trunk --parent-port parent --subport port=child,segmentation-type=vlan,segmentation-id=7",
    )
    demo(lab, f"server create vm --image tiny --flavor small --port parent --key-name mine --user-data {data} --wait")
    address = demo(lab, "floating ip create outer -f value -c floating_ip_address")
    inside = f"--port parent --internal-ip-address {port['fixed_ips'][0]['ip_address']} --internal-protocol-port 22"
    demo(lab, f"floating ip port forwarding create {address} {inside} --external-protocol-port 2222 --protocol tcp")
    options = "-oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -oConnectionAttempts=60 -oConnectTimeout=5"
    login = ("env", "--", "ssh", *options.split(), "-p", "2222", "-i", str(key), f"tiny@{address}")
    assert lab.run(*login, "hostname; sudo id -u; sleep 1; cat /tmp/marks").split() == ["vm", "0", "ran"]
    assert demo(lab, "network trunk show trunk -f value -c status") == "ACTIVE"

    def seconds() -> float:
        said = lab.run(
            "env",
            "--",
            "bash",
            "-c",
            f"TIMEFORMAT=%R; {{ time ssh {' '.join(login[3:])} head -c 1000000 /dev/zero | wc -c; }} 2>&1",
        )
        assert "1000000" in said
        return float(re.findall(r"^\d+\.\d+$", said, re.M)[-1])

    lab.openstack("network qos policy create slow --share")
    lab.openstack("network qos rule create slow --type bandwidth-limit --max-kbps 800 --max-burst-kbits 800 --egress")
    demo(lab, "port set parent --qos-policy slow")
    # 8,000 kbit at 800 kbit/s, less the burst.
    assert wait_for(lambda: seconds() > 8, 60)


def test_a_new_project_gets_its_first_network_from_nova(lab: Cli) -> None:
    lab.openstack("project create new")
    lab.openstack("role add member --user demo --project new")
    demo(lab, "--os-project-name new server create auto --image tiny --flavor tiny --auto-network --wait")
    assert "auto_allocated_network" in demo(lab, "--os-project-name new server show auto -f value -c addresses")
