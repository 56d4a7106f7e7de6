"""A stack on three lab hosts, without VMs: its fence daemons act on libvirt's test driver. One story, in order.

`--long` adds two VMs, and repeats it with the stock host as lab-2.
"""

from __future__ import annotations

import base64
import json
import re
import shlex
import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from halab import children
from halab.backend.hosts import probe
from halab.components.cluster import fencing
from halab.components.documents import hosts
from halab.project import ROOT
from halab.stack.keys import Keys
from tests.engine.private_libvirt import needs_libvirt
from tests.lab.hosts.rack import Host, Rack, network_namespace, network_of, rack, sh
from tests.lab.hosts.stock import Stock
from tests.lab.isolated import Isolated
from tests.lab.trial import STACK, UP

pytestmark = [pytest.mark.thorough, pytest.mark.early(3), pytest.mark.timeout(900), needs_libvirt]
TEST_DRIVER = "virsh -q -c test+unix:///default"
DOMAIN = "<domain type='test'><name>{}</name><memory>1024</memory><os><type>hvm</type></os></domain>"


@pytest.fixture(
    scope="module",
    params=[Host, pytest.param(Stock, marks=pytest.mark.long("stock-host"))],
    ids=["namespaces", "stock"],
)
def lab(request: pytest.FixtureRequest) -> Iterator[Rack]:
    with rack(request.param) as made:
        yield made


def project(lab: Rack, name: str, **hypervisor: object) -> Isolated:
    made = lab.project(name, STACK, **hypervisor)
    (program := made.folder / "p/__main__.py").unlink()
    program.symlink_to(Path(__file__).with_name("hosts") / "without_vms.py")
    return made


@pytest.fixture(scope="module")
def stack(lab: Rack) -> Isolated:
    return project(lab, "spread", hosts=lab.described(4096, with_bmc=["lab-3"]))


def rows_by_verdict(stack: Isolated) -> dict[str, dict[str, str]]:
    done = children.ask([*stack.host, stack.folder / "p/halab", "doctor", "--json"], env=stack.environment)
    rows: dict[str, dict[str, str]] = defaultdict(dict)
    for row in json.loads(done.stdout)["checks"]:
        if row["about"] == "stack":
            rows[row["verdict"]][row["name"]] = f"{row['seen']}; {row['mend']}"
    return rows


def failures(stack: Isolated) -> dict[str, str]:
    return rows_by_verdict(stack)["fail"]


@contextmanager
def member(lab: Rack, stack: Isolated) -> Iterator[tuple[str, ...]]:
    """A stand-in for controller-1 on the first host's bridge."""
    topology = stack.workspace.topology
    with network_namespace() as pid:
        port = f"member{pid}"
        link = f"ip link add {port} type veth peer name eth0 netns {pid}"
        sh(network_of(lab.hosts[0].pid), f"{link}; ip link set {port} master {topology.cloud.bridge} up")
        address = topology.node("controller-1").nics[0].address
        sh(network_of(pid), f"ip address add {address} dev eth0; ip link set eth0 mtu {topology.mtu} up")
        yield network_of(pid)


def fence(inside: tuple[str, ...], stack: Isolated, node: str, action: str, key_of: str = "") -> bool:
    """Whether the daemon of the node's host confirms it. `key_of`: another node, whose host's key is used."""
    topology, file = stack.workspace.topology, stack.folder / "key"
    key = Keys.of(stack.workspace).secrets.value(fencing.key(topology.host_of(key_of or node)))
    file.write_bytes(base64.b64decode(key))
    options = f"-t 3 -k {file} -p {fencing.port(topology, topology.host_of(node))} -n {topology.node(node).domain}"
    return children.ask([*inside, "fence_xvm", "-o", action, *options.split()]).returncode == 0


def state(host: Host, number: int) -> str:
    return host.sh(f"{TEST_DRIVER} domstate halab-spread-controller-{number}")


def test_a_path_with_a_small_mtu_is_named_before_anything_is_created(lab: Rack, stack: Isolated) -> None:
    sh(lab.switch, f"ip link set {lab.hosts[2].port} mtu 1400")
    try:
        found, refusal = failures(stack), stack.run(*UP, code=2)
    finally:
        sh(lab.switch, f"ip link set {lab.hosts[2].port} mtu 1500")
    seen = "its MTU is 1400 bytes, and the tunnels need 1500; raise its MTU, or set hypervisor.mtu: 1400"
    assert found == {"path lab-1 to lab-3": seen, "path lab-2 to lab-3": seen}
    assert "path lab-2 to lab-3: its MTU is 1400 bytes" in refusal
    assert (lab.remnants(), stack.workspace.record()) == ({}, None)


def test_an_unknown_host_key_and_a_wrong_password_are_refused(lab: Rack, stack: Isolated) -> None:
    known, password = lab.hosts[0].folder / "etc/ssh/known", lab.password_file.read_bytes()
    keys = known.read_text()
    known.write_text(keys.replace(lab.hosts[1].address, "other"))
    lab.password_file.write_text("wrong")
    try:
        found = failures(stack)
    finally:
        known.write_text(keys)
        lab.password_file.write_bytes(password)
    assert found.keys() == {"host lab-2", "BMC of lab-3"}
    assert "Host key verification failed" in found["host lab-2"]


def test_another_host_s_firewall_is_named_for_the_tunnels_and_with_a_rule_for_fencing(
    lab: Rack, stack: Isolated
) -> None:
    chain = "chain input { type filter hook input priority 0; meta l4proto udp drop; }"
    lab.hosts[1].sh(f"nft 'table inet site {{ {chain}; }}'")
    try:
        rows = failures(stack)
        assert rows.keys() == {"firewall of lab-2", "tunnel lab-1 to lab-2", "tunnel lab-3 to lab-2"}
        said = rows["firewall of lab-2"]
        assert "drops fence requests" in said
        port = hosts.tunnel_port(stack.workspace.topology)
        lab.hosts[1].sh(f"nft insert rule inet site input udp dport {port} accept")
        lab.hosts[1].sh(said.partition("run there: ")[2])
        assert failures(stack) == {}
    finally:
        lab.hosts[1].sh("nft delete table inet site")


def test_libvirt_on_another_host_is_opened_without_running_grpc_s_fork_handlers(lab: Rack) -> None:
    settings = children.environment(**children.modules(), GRPC_ENABLE_FORK_SUPPORT="1", no_grpc_proxy="127.0.0.1")
    command = [*lab.hosts[0].inside, sys.executable, "-m", "tests.lab.hosts.beside_grpc", lab.hosts[2].uri]
    done = children.ask(command, env=settings, timeout=300)
    assert (done.returncode, "fork" in done.stderr) == (0, False), done.stderr


def test_up_attaches_every_host_and_a_second_up_changes_nothing(lab: Rack, stack: Isolated) -> None:
    stack.run(*UP)
    daemons = [host.sh("cat /run/halab/spread/*.pid") for host in lab.hosts]
    assert json.loads(stack.run(*UP, "--json"))["times"] is None
    assert [host.sh("cat /run/halab/spread/*.pid") for host in lab.hosts] == daemons
    for host in lab.hosts:
        assert host.sh("cksum </var/lib/libvirt/images/halab-spread/halab-spread-small.raw") == sh((), "cksum </bin/sh")
    for refused in ("snapshot save one", "snapshot restore one", "fork spread other"):
        assert stack.run(*refused.split(), code=2).endswith("snapshots and forks need all on this machine\n")


def test_a_dropped_port_and_a_wrong_clock_are_named_while_the_tunnels_exist(lab: Rack, stack: Isolated) -> None:
    first, _, third = lab.hosts
    port = hosts.tunnel_port(stack.workspace.topology)
    chain = f"chain output {{ type filter hook output priority 0; ip daddr {first.address} udp dport {port} drop; }}"
    clock_ahead = (ROOT / "tests/lab/hosts/clock_ahead.py").read_text()
    customization = third.sh(f"{probe.PYTHON} -Ic 'import sitecustomize; print(sitecustomize.__file__)'")
    third.sh(f"echo {shlex.quote(clock_ahead)} >/run/ahead.py; mount --bind /run/ahead.py {customization}")
    third.sh(f"nft 'table ip site {{ {chain}; }}'")
    try:
        rows = rows_by_verdict(stack)
    finally:
        third.sh(f"nft delete table ip site; umount {customization}")
    assert "paths" not in rows["ok"]
    assert list(rows["fail"]) == ["tunnel lab-3 to lab-1"]
    assert rows["fail"]["tunnel lab-3 to lab-1"].startswith(f"no datagram reached UDP {port}")
    assert re.match(r"lab-3 is [23]\.\d+ s ahead", rows["warn"]["clocks of lab-1 and lab-3"])


def test_each_host_fences_its_own_node_and_a_host_that_is_cut_off_confirms_nothing(lab: Rack, stack: Isolated) -> None:
    for number, host in enumerate(lab.hosts, 1):
        name = f"halab-spread-controller-{number}"
        host.sh(f'echo "{DOMAIN.format(name)}" | {TEST_DRIVER} define /dev/stdin; {TEST_DRIVER} start {name}')
    with member(lab, stack) as inside:
        assert fence(inside, stack, "controller-2", "off")
        assert [state(host, number) for number, host in enumerate(lab.hosts, 1)] == ["running", "shut off", "running"]
        assert not fence(inside, stack, "controller-3", "off", key_of="controller-2")
        lab.hosts[2].cut()
        try:
            assert not fence(inside, stack, "controller-3", "off")
        finally:
            lab.hosts[2].connect()
        assert state(lab.hosts[2], 3) == "running"


def test_a_member_reaches_a_bmc_through_a_host_s_relay(lab: Rack, stack: Isolated) -> None:
    topology = stack.workspace.topology
    relay = f"-H {hosts.address(topology, 'lab-2').ip} -p {fencing.relay_port(topology, topology.stack.hosts[2])}"
    with member(lab, stack) as inside:
        status = sh(inside, f"ipmitool -I lanplus {relay} -U admin -f {lab.password_file} chassis power status")
    assert status == "Chassis Power is on"


def test_the_tunnels_admit_only_the_stack_s_hosts(lab: Rack, stack: Isolated) -> None:
    topology, target = stack.workspace.topology, lab.hosts[1]
    tunnel = f"type vxlan id 1 remote {target.address} dstport {hosts.tunnel_port(topology)}"
    sh(lab.switch, f"ip link add stranger {tunnel}; ip address add {topology.cloud.cidr[15]}/22 dev stranger")
    ping = [*lab.switch, "ping", "-c1", "-w2", str(hosts.address(topology, target.name).ip)]
    try:
        sh(lab.switch, "ip link set stranger up")
        assert children.ask(ping).returncode == 1
        target.sh("nft flush table ip halab-spread")
        # The first ping's ARP requests may be used up, and the second ping would share their failure.
        sh(lab.switch, "ip neighbour flush dev stranger")
        assert children.ask(ping).returncode == 0
    finally:
        sh(lab.switch, "ip link delete stranger")


@pytest.mark.long("stock-host")
def test_a_fault_s_cut_stops_the_host_s_tunnels_until_the_next_up(lab: Rack, stack: Isolated) -> None:
    port, script = hosts.tunnel_port(stack.workspace.topology), (ROOT / "src/halab/backend/hosts/host.sh").read_text()
    lab.hosts[1].sh(f"CLOUD=spread PORT={port} bash -c {shlex.quote(script + 'cut')}")
    assert f"from lab-1 to lab-2 carries 0 of 1450 bytes: let UDP {port} pass" in stack.run("host", "test", code=1)
    stack.run(*UP)
    stack.run("host", "test")


def test_up_attaches_a_host_again_after_its_reboot(lab: Rack, stack: Isolated) -> None:
    lab.hosts[1].kill()
    lab.hosts[1].boot()
    stack.run(*UP)
    stack.run("host", "test")
    assert "fence_virtd" in " ".join(lab.hosts[1].remnants())


def test_down_with_a_host_absent_removes_the_rest_and_finishes_later(lab: Rack, stack: Isolated) -> None:
    lab.hosts[1].cut()
    assert "when lab-2 can be reached, run ./halab down" in stack.run("down", code=1)
    assert list(lab.remnants()) == ["lab-2"]
    assert "first finish that" in stack.run(*UP, code=2)
    lab.hosts[1].connect()
    lab.hosts[2].cut()
    stack.down()
    lab.hosts[2].connect()
    assert lab.remnants() == {}


def test_a_single_remote_uri_joins_this_machine_to_its_networks(lab: Rack) -> None:
    stack = project(lab, "remote", uri=lab.hosts[1].uri)
    stack.run(*UP)
    assert list(lab.remnants()) == ["lab-1", "lab-2"]
    assert lab.hosts[0].sh("virsh -q -c qemu:///system net-list --all") == ""
    stack.run("host", "test")
    stack.down()
    assert lab.remnants() == {}


@pytest.mark.long("stock-host")
@pytest.mark.timeout(1800)
def test_a_vm_boots_on_a_remote_uri_and_fences_another(lab: Rack) -> None:
    cloud = lab.small_cloud()
    cloud.run("up", "--overcommit", "--until", "hosts.configure@controller-1")
    assert "boot stage" in cloud.run("console", "controller-1", "--log")
    topology = cloud.workspace.topology
    host, victim = topology.host_of("compute-1"), topology.node("compute-1").domain
    cloud.ssh("controller-1", f"fence_xvm -o off -k {fencing.key_file(host)} -p {fencing.port(topology)} -n {victim}")
    assert lab.hosts[1].sh(f"virsh -q -c qemu:///system domstate {victim}") == "shut off"
    cloud.down()
    assert lab.remnants() == {}


@pytest.mark.long("stock-host")
def test_a_new_host_joins_without_a_node_and_can_be_removed_or_forgotten(lab: Rack) -> None:
    three = lab.described(4096)
    two = {name: three[name] for name in ("lab-1", "lab-2")}
    stack = project(lab, "growing", hosts=two, quorums_apart=False)
    stack.run(*UP)
    placed, tree = stack.workspace.topology.placement, yaml.safe_load(stack.workspace.file.read_text())
    for wanted in (three, two, three):
        tree["config"]["halab:stack"]["hypervisor"]["hosts"] = wanted
        stack.workspace.file.write_text(yaml.safe_dump(tree))
        stack.run(*UP)
        assert (stack.workspace.topology.placement, list(lab.remnants())) == (placed, list(wanted))
    lab.hosts[2].cut()
    assert "not a host of growing" in stack.run("down", "--forget", "lab-9", code=2)
    assert "growing is down" in stack.run("down", "--forget", "lab-3")
    assert (list(lab.remnants()), stack.workspace.record()) == (["lab-3"], None)
