"""A cloud of emulated VMs with a controller on each of three lab hosts. lab-3 has a BMC. One story, in order."""

from __future__ import annotations

import json
import os
import re
import tarfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from time import monotonic, sleep
from typing import Any

import pytest

from halab import children
from halab.components.variant import Service
from halab.fault.hosts import NO_FALSE_FENCING
from halab.host.waiting import wait_for
from halab.image import build as build_images
from halab.image import spec
from halab.project import ROOT
from halab.status.assessment import crm
from tests.engine.cli import build, home
from tests.engine.example_project import changes
from tests.engine.private_libvirt import needs_libvirt
from tests.lab.catalog import ON_HOSTS, outages
from tests.lab.cli import LIMIT
from tests.lab.hosts.rack import Host, Rack, rack
from tests.lab.isolated import Isolated
from tests.lab.trial import program_text

pytestmark = [pytest.mark.long("hosts"), pytest.mark.timeout(2 * LIMIT), needs_libvirt, *build.needed()]
STACK = """
config:
  halab:stack:
    variant: collapsed
    roles:
      controller:
        count: 3
        memory: 1536
        cluster: core
        membership: full
        services: [galera, rabbitmq, memcached, haproxy, keystone]
    cluster:
      manages: [galera, rabbitmq, memcached, haproxy]
"""
#: Seconds that outlast the detection of a lost node and a request to its host's fence daemon.
UNATTENDED = 90
RESTART = "up --overcommit --no-verify"


@pytest.fixture(scope="module")
def lab() -> Iterator[Rack]:
    build_images([spec.disk("controller")])  # no mirror can be reached from the rack
    with rack() as made:
        yield made


def with_pulumi_stack(project: Isolated) -> Isolated:
    project = replace(project, settings=home.settings(project.folder))
    project.pulumi(f"stack init {project.stack}")
    project.pulumi("config set overcommit true")
    return project


@pytest.fixture(scope="module")
def cloud(lab: Rack) -> Isolated:
    return with_pulumi_stack(lab.project("spread", STACK, hosts=lab.described(2048, with_bmc=["lab-3"])))


def status(cloud: Isolated) -> Any:
    return json.loads(children.ask([*cloud.host, ROOT / "halab", "status", "--json"], env=cloud.environment).stdout)


def cluster(cloud: Isolated) -> crm.ClusterState:
    return crm.parse(cloud.ssh("controller-1", crm.COMMAND))


def health(cloud: Isolated, node: str) -> str:
    return next(one.health for one in cluster(cloud).nodes if one.name == node)


def move_vip(cloud: Isolated, node: str) -> str:
    """Returns the address of the database's VIP, which that node then holds."""
    if node not in cluster(cloud).where("vip-galera"):
        cloud.ssh("controller-1", f"crm_resource --resource vip-galera --move --node {node}")
        assert wait_for(lambda: node in cluster(cloud).where("vip-galera"), 300, interval=2)
        cloud.ssh("controller-1", "crm_resource --resource vip-galera --clear")
    assert list(cluster(cloud).where("vip-galera")) == [node]
    return str(cloud.workspace.topology.vip(Service.GALERA).ip)


def reaches(host: Host, address: str) -> bool:
    return children.ask([*host.inside, "ping", "-c1", "-w3", address]).returncode == 0


@contextmanager
def watched(cloud: Isolated, victim: str) -> Iterator[Callable[[str], str]]:
    """The block runs under `fault watch`, which must pass. Only the function that it gets may change the stack."""
    requests, replies = cloud.folder / "requests", cloud.folder / "replies"
    for pipe in (requests, replies):
        pipe.unlink(missing_ok=True)
        os.mkfifo(pipe)
    # No probe runs on a node that the command names.
    serve = f"while read -r line <{requests}; do ({ROOT}/halab $line; echo exit $?) >{replies} 2>&1; done; : {victim}"

    def halab(line: str) -> str:
        requests.write_text(f"{line}\n")
        return replies.read_text()

    with ThreadPoolExecutor(1) as pool:
        watch = pool.submit(cloud.run, "fault", "watch", "--json", "--limit", "1400", "--", "sh", "-c", serve)
        assert "halab" in halab("--version")
        try:
            yield halab
        finally:
            requests.write_text("")
    result = json.loads(watch.result())
    print(f"[lab] {result['acknowledged']} writes; outages: {outages(result)}")
    assert (result["verdict"], result["lost"]) == ("pass", 0)
    assert {check["check"]: check["ok"] for check in result["checks"]}["no VIP has two owners"]


def test_plain_pulumi_builds_it_and_a_second_up_changes_nothing(cloud: Isolated) -> None:
    assert changes(cloud.pulumi("up --yes --parallel 64")) == {"created"}
    assert changes(cloud.pulumi("up --yes")) == set()


def test_halab_s_up_changes_nothing_either_and_makes_the_fence_proof_across_hosts(cloud: Isolated) -> None:
    assert json.loads(cloud.run("up", "--overcommit", "--json"))["times"] is None
    record, report = cloud.workspace.record(), status(cloud)
    assert record.verified
    assert sorted(record.fenced) == ["controller-1", "controller-2", "controller-3"]
    assert [(node["host"], node["health"]) for node in report["nodes"]] == [(f"lab-{n}", "healthy") for n in (1, 2, 3)]
    assert "mtu 1450" in cloud.ssh("controller-2", "ip link show eth0")
    # After such a timeout, only another member's attempt would have kept lab-3's BMC from powering a healthy host off.
    for member in record.fenced:
        fencer_log = cloud.ssh(member, "journalctl --identifier pacemaker-fenced --output cat")
        assert re.findall("Peer's .* targeting controller-3 .* timed out", fencer_log) == []


def test_logs_and_consoles_come_from_the_other_hosts_without_a_bmc_s_password(lab: Rack, cloud: Isolated) -> None:
    assert "boot stage final" in cloud.run("console", "controller-2", "--log")
    assert "corosync" in cloud.run("logs", "controller-3")
    password = lab.password_file.read_text().split()[-1]
    assert password not in cloud.ssh("controller-1", "cibadmin --query") + cloud.workspace.checkpoint.read_text()
    cloud.run("logs", "--bundle", str(cloud.folder / "logs.tar.gz"))
    with tarfile.open(cloud.folder / "logs.tar.gz") as bundle:
        files = {Path(item.name).name: bundle.extractfile(item).read().decode(errors="replace") for item in bundle}
    assert all("boot stage final" in files[f"controller-{number}.console.log"] for number in (1, 2, 3))
    assert [name for name, text in files.items() if password in text] == []


def test_the_live_console_of_a_node_on_another_host_has_a_shell(cloud: Isolated) -> None:
    log = cloud.folder / "typescript"
    ask = f"for _ in $(seq 40); do echo 'echo on-$(hostname)'; sleep 3; ! grep -q on-controller {log} || break; done"
    cloud.program("sh", "-c", f"({ask}; printf '\\035') | script -qfec '{ROOT}/halab console controller-3' {log}")
    assert "on-controller-3" in log.read_text(errors="replace")


def test_a_lost_host_counts_as_off_only_after_a_person_has_confirmed_it(lab: Rack, cloud: Isolated) -> None:
    vip, host = move_vip(cloud, "controller-2"), lab.hosts[1]
    with watched(cloud, "controller-2") as halab:
        assert "it still runs controller-2" in halab("recover --confirm-off lab-2")
        for event in (host.cut, host.kill):
            event()
            sleep(UNATTENDED)
            assert health(cloud, "controller-2") == "UNCLEAN"
            assert not [one.name for one in lab.hosts if one.on and reaches(one, vip)]
        report = status(cloud)
        assert (report["reason"], report["nodes"][1]["vm"]) == ("host_unreachable", "unknown")
        assert re.search("confirmed as off.*controller-2\n.* but serves", halab("recover --confirm-off lab-2"))
        assert reaches(lab.hosts[0], vip)
        host.boot()
        assert (said := halab(RESTART)).endswith("exit 0\n"), said


def test_a_host_that_is_cut_off_is_powered_off_by_its_bmc_before_its_vip_moves(lab: Rack, cloud: Isolated) -> None:
    vip, host = move_vip(cloud, "controller-3"), lab.hosts[2]
    with watched(cloud, "controller-3") as halab:
        began = monotonic()
        host.cut()
        assert wait_for(lambda: health(cloud, "controller-3") == "OFFLINE", 600, interval=5)
        assert not host.on
        assert wait_for(lambda: reaches(lab.hosts[0], vip), 600)
        print(f"[lab] {vip} answers at most {monotonic() - began:.0f} s after the cut")
        assert wait_for(lambda: reaches(lab.hosts[0], vip) and status(cloud)["health"] == "degraded", 600, interval=5)
        host.boot()
        assert (said := halab(RESTART)).endswith("exit 0\n"), said


@pytest.mark.parametrize(
    ("name", "node"), [*((name, "controller-2") for name in ON_HOSTS), ("host-cut", "controller-3")]
)
def test_the_catalog_s_fault_is_survived(cloud: Isolated, name: str, node: str) -> None:
    move_vip(cloud, node)
    result = cloud.json("fault", "run", name, "--node", node, "--no-restore", "--limit", "1200")
    print(f"[lab] {result['acknowledged']} writes; outages: {outages(result)}; {result['events']}")
    assert (result["verdict"], result["lost"], list(result["fenced"])) == ("pass", 0, [node])
    assert NO_FALSE_FENCING in {check["check"] for check in result["checks"]}
    assert bool(result["hands"]) == (name == "host-off")


def test_a_partition_is_made_on_every_host_and_undone(lab: Rack, cloud: Isolated) -> None:
    def filtering() -> list[str]:
        return [host.name for host in lab.hosts if "halab" in host.sh("ebtables-nft -L")]

    cloud.ssh("controller-2", "touch /root/old; sync")
    cloud.run("node", "cut", "controller-2", "--from", "controller-1", "--from", "controller-3")
    assert filtering() == ["lab-1", "lab-2", "lab-3"]
    assert wait_for(lambda: health(cloud, "controller-2") == "OFFLINE", 600, interval=5)
    cloud.run("node", "join", "controller-2")
    assert filtering() == []


def test_a_node_on_another_host_is_replaced(cloud: Isolated) -> None:
    assert wait_for(lambda: status(cloud)["health"] in ("healthy", "degraded"), 600, interval=5)
    cloud.run("replace", "controller-2", "--yes")
    assert cloud.ssh("controller-2", "ls /root") == ""


def test_stop_has_no_host_powered_off_and_up_continues_with_the_data(lab: Rack, cloud: Isolated) -> None:
    cloud.ssh("controller-3", "mysql -e 'CREATE DATABASE kept'")
    cloud.run("stop")
    assert [host.on and host.sh("virsh -q -c qemu:///system list") for host in lab.hosts] == [""] * 3
    lab.hosts[2].kill()
    lab.hosts[2].boot()
    cloud.run("up", "--overcommit")
    assert "kept" in cloud.ssh("controller-2", "mysql -e 'SHOW DATABASES'")


def test_down_with_a_host_absent_and_again_after_its_return_leaves_nothing(lab: Rack, cloud: Isolated) -> None:
    lab.hosts[1].kill()
    assert "when lab-2 can be reached" in cloud.run("down", code=1)
    lab.hosts[1].boot()
    assert list(lab.remnants()) == ["lab-2"]
    cloud.down()
    assert lab.remnants() == {}


def test_plain_pulumi_destroys_the_vms_on_every_host(lab: Rack) -> None:
    """These VMs have no services."""
    cloud = with_pulumi_stack(lab.project("plain", STACK, hosts=lab.described(2048)))
    (program := cloud.folder / "p/__main__.py").unlink()
    program.write_text(program_text(ROOT, steps=()))
    cloud.pulumi("up --yes --skip-preview --parallel 64 --config verify=false")
    assert [len(host.sh("virsh -q -c qemu:///system list --name").split()) for host in lab.hosts] == [1, 1, 1]
    cloud.pulumi("destroy --yes")
    assert [line for lines in lab.remnants().values() for line in lines if not line.startswith("/var/log/")] == []
    cloud.down()
    assert lab.remnants() == {}
