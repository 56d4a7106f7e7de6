"""Every service on one small cloud, as its users, other projects' clients and a browser get it: in order."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path

import pytest

from halab import children
from halab.components.variant.own import SECTIONED
from halab.host.waiting import wait_for
from halab.project import ROOT
from halab.verify.browser import Browser
from tests.engine.outside import ADDRESS, NAME
from tests.lab import clients
from tests.lab.cli import LIMIT
from tests.lab.cloud import attach, shipped
from tests.lab.isolated import UP, Isolated, isolated
from tests.lab.support.own_changes import change
from tests.lab.support.resets import assert_resets_to_both_baselines

pytestmark = [pytest.mark.long("services"), pytest.mark.timeout(3 * LIMIT)]


@pytest.fixture(scope="module")
def stack() -> Iterator[Isolated]:
    with isolated("clients", shipped("trial-full")) as made:
        made.run(*UP, "--no-verify")
        yield made
        made.down()


@pytest.fixture(scope="module")
def instance(stack: Isolated) -> dict[str, str]:
    """Behind a router, without a floating IP."""
    stack.openstack("network create net")
    stack.openstack("subnet create sub --network net --subnet-range 192.168.50.0/24")
    stack.openstack("router create edge --external-gateway outer")
    stack.openstack("router add subnet edge sub")
    return dict(json.loads(stack.openstack("server create vm --image tiny --flavor tiny --network net --wait -f json")))


@pytest.fixture(scope="module")
def opened(stack: Isolated) -> Iterator[dict[str, str]]:
    """Each service's URL, as `halab open` prints it."""
    with children.start([ROOT / "halab", "open"], env=stack.environment, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        try:
            said = "".join(takewhile(lambda line: not line.startswith("Ctrl-C"), process.stdout))
            print(said)
            yield dict(re.findall(r"^(\S+) +(http://\S+)$", said, re.MULTILINE))
        finally:
            process.terminate()
    assert process.returncode == 0


def demo(stack: Isolated, line: str) -> str:
    return stack.run("env", "--demo", "--", "openstack", *line.split()).strip()


def test_after_tenants_have_used_every_service_a_reset_makes_the_cloud_equal_its_baseline(stack: Isolated) -> None:
    with attach(stack) as cloud:
        assert_resets_to_both_baselines(cloud)


def test_openstack_uses_the_public_endpoints(stack: Isolated) -> None:
    assert "tiny" in stack.openstack("--os-interface public image list -f value -c Name").split()
    assert "admin" in stack.openstack("--os-interface public user list -f value -c Name").split()
    assert "tiny" in stack.run("env", "--", "env", "-u", "OS_CLOUD", "openstack", "flavor", "list")
    assert "clients.halab" not in stack.program("cat", "/etc/hosts")


@pytest.mark.parametrize("arguments", ["", "cloud=clients"])
def test_ansible_lists_the_networks(stack: Isolated, arguments: str) -> None:
    ansible = str(clients.programs() / "ansible")
    said = stack.run("env", "--", ansible, "localhost", "-m", "openstack.cloud.networks_info", "-a", arguments)
    assert '"name": "outer"' in said


def test_gophercloud_lists_the_images(stack: Isolated) -> None:
    endpoint, *images = stack.run("env", "--", str(clients.programs() / "images")).split()
    assert endpoint.startswith("https://glance.clients.halab:")
    assert "tiny" in images


def test_ssh_scp_rsync_and_ansible_reach_the_nodes_from_an_ordinary_shell(stack: Isolated, tmp_path: Path) -> None:
    config, sent, back = tmp_path / "ssh.conf", tmp_path / "sent", tmp_path / "back"
    config.write_text(stack.run("env", "--format", "ssh-config"))
    sent.write_bytes(os.urandom(20 << 20))
    plain = ("env", "-i", "PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8")
    assert stack.program(*plain, "ssh", "-F", config, "compute-2.clients", "hostname") == "compute-2\n"
    stack.program(*plain, "scp", "-F", config, sent, "gateway-1:/root/sent")
    stack.program(*plain, "rsync", "-e", f"ssh -F {config}", "gateway-1:/root/sent", back)
    assert back.read_bytes() == sent.read_bytes()
    ping = ("all", "-i", "controller-1,storage-1", "-m", "ping")
    said = stack.program(*plain, f"ANSIBLE_SSH_ARGS=-F {config}", clients.programs() / "ansible", *ping)
    assert said.count('"ping": "pong"') == 2


def test_a_browser_logs_in_to_horizon_and_sees_a_console(
    stack: Isolated, opened: dict[str, str], instance: dict[str, str], tmp_path: Path
) -> None:
    password = stack.run("env", "--", "printenv", "OS_PASSWORD").strip()
    with Browser(tmp_path, "--disable-background-networking") as browser:
        browser.call("Page.navigate", url=opened["horizon"])
        browser.until("document.querySelector('input[name=password]') !== null", 60)
        for field, value in {"username": "admin", "password": password}.items():
            browser.run(f"document.querySelector('input[name={field}]').value = {json.dumps(value)}")
        browser.run("document.querySelector('input[name=password]').form.requestSubmit()")
        browser.until("location.pathname === '/project/' && document.title.includes('Overview')", 60)
        browser.call("Page.navigate", url=f"{opened['horizon']}project/instances/{instance['id']}/vnc")
        browser.until("document.querySelector('#status').textContent.startsWith('Connected')", 60)
        assert browser.run("location.href").startswith(opened["nova-novncproxy"])


def test_every_opened_api_answers_and_links_to_itself(opened: dict[str, str]) -> None:
    def get(url: str) -> str:
        return children.ask(["curl", "-s", "--noproxy", "*", "-w", "%{http_code}", url]).stdout

    pages = {name: get(url) for name, url in opened.items()}
    assert [name for name, page in pages.items() if not 200 <= int(page[-3:]) < 500] == []
    for name in ("keystone", "glance", "nova", "neutron"):
        assert opened[name] in pages[name]


def test_egress_is_switched_on_for_running_nodes_and_instances(stack: Isolated, instance: dict[str, str]) -> None:
    def typed(line: str) -> str:
        """What the shell on the instance's serial console prints."""
        console = f"exec 3<>$(virsh ttyconsole {instance['OS-EXT-SRV-ATTR:instance_name']}); stty raw -echo <&3"
        script = f"{console}; sleep 2; echo {shlex.quote(line)} >&3; timeout --foreground 5 cat <&3 || :"
        print(said := stack.ssh(instance["OS-EXT-SRV-ATTR:host"], script))
        return said

    assert wait_for(lambda: "nameserver 10." in typed("cat /etc/resolv.conf"), 60)
    assert "outside" not in typed(f"timeout 3 wget -qO- http://{ADDRESS}/").split()
    assert not stack.reaches("controller-1", ADDRESS)
    before = stack.containers()
    stack.set_egress(True)
    print(stack.run(*UP, "--no-verify"))
    assert stack.containers() == before
    assert stack.reaches("controller-1")
    assert wait_for(lambda: "outside" in typed(f"timeout 4 wget -qO- http://{NAME}/").split(), 30)
    assert "SSH-2" not in typed(f"timeout 3 nc {stack.workspace.topology.node('controller-1').ip} 22")


def test_every_openstack_service_restarts_with_a_setting(stack: Isolated) -> None:
    swift = "{DEFAULT: {client_timeout: 61}}"
    others = f"horizon: {{SESSION_TIMEOUT: 1800}}, swift-proxy: {swift}, swift-storage: {swift}"
    change(stack, f"settings: {{openstack: {{DEFAULT: {{log_date_format: '%H:%M:%S'}}}}, {others}}}")
    print(said := stack.run(*UP, "--no-verify"))
    assert "does not know" not in said
    for node in stack.workspace.topology.nodes:
        if expected := {*node.services} & {*SECTIONED, "horizon"} - {"galera", "haproxy"}:
            assert expected <= set(stack.ssh(node.name, "cut -d '|' -f 1 /var/lib/halab/own-1/restarted").split())


def test_the_checks_use_horizon_telemetry_octavia_and_trove(stack: Isolated) -> None:
    passed = {check["check"] for check in stack.json("verify")["checks"] if check["ok"]}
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
    stack: Isolated, tmp_path: Path
) -> None:
    key, data = tmp_path / "key", tmp_path / "data"
    children.ask(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key])
    data.write_text("#!/bin/sh\necho ran >>/tmp/marks\n")
    demo(stack, f"keypair create --public-key {key}.pub mine")
    demo(stack, "security group rule create default --protocol tcp --dst-port 22")
    demo(stack, "network create inner")
    port = json.loads(demo(stack, "port create --network private parent -f json"))
    demo(stack, "port create --network inner child")
    demo(
        stack,
        "network trunk create trunk --parent-port parent --subport port=child,segmentation-type=vlan,segmentation-id=7",
    )
    demo(stack, f"server create vm --image tiny --flavor small --port parent --key-name mine --user-data {data} --wait")
    address = demo(stack, "floating ip create outer -f value -c floating_ip_address")
    inside = f"--port parent --internal-ip-address {port['fixed_ips'][0]['ip_address']} --internal-protocol-port 22"
    demo(stack, f"floating ip port forwarding create {address} {inside} --external-protocol-port 2222 --protocol tcp")
    options = "-oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -oConnectionAttempts=60 -oConnectTimeout=5"
    login = ("env", "--", "ssh", *options.split(), "-p", "2222", "-i", str(key), f"tiny@{address}")
    assert stack.run(*login, "hostname; sudo id -u; sleep 1; cat /tmp/marks").split() == ["vm", "0", "ran"]
    assert demo(stack, "network trunk show trunk -f value -c status") == "ACTIVE"

    def seconds() -> float:
        said = stack.run(
            "env",
            "--",
            "bash",
            "-c",
            f"TIMEFORMAT=%R; {{ time ssh {' '.join(login[3:])} head -c 1000000 /dev/zero | wc -c; }} 2>&1",
        )
        assert "1000000" in said
        return float(re.findall(r"^\d+\.\d+$", said, re.M)[-1])

    stack.openstack("network qos policy create slow --share")
    stack.openstack("network qos rule create slow --type bandwidth-limit --max-kbps 800 --max-burst-kbits 800 --egress")
    demo(stack, "port set parent --qos-policy slow")
    # 8,000 kbit at 800 kbit/s, less the burst.
    assert wait_for(lambda: seconds() > 8, 60)


def test_a_new_project_gets_its_first_network_from_nova(stack: Isolated) -> None:
    stack.openstack("project create new")
    stack.openstack("role add member --user demo --project new")
    demo(stack, "--os-project-name new server create auto --image tiny --flavor tiny --auto-network --wait")
    assert "auto_allocated_network" in demo(stack, "--os-project-name new server show auto -f value -c addresses")
