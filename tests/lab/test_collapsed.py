"""The life of the default stack in containers: one cloud, and each test leaves it healthy for the next.

The operators' incidents (tests/lab/incidents/) come first, and the upgrade of keystone comes last.
"""

from __future__ import annotations

import json
import os
import signal
import sys
import tarfile
from pathlib import Path

import pytest

from halab import Cloud
from halab.components.model.secrets import NAMED
from halab.components.variant import Service
from halab.stack.keys import Keys
from halab.upgrade import rehearse
from tests.lab.cli import LIMIT, Cli, cli
from tests.lab.cloud import attach, down, own_cloud, sh, survives_the_vip_owner_s_loss
from tests.lab.incidents.api import TestApi
from tests.lab.incidents.data import TestNoFalseSuccessAndNoLoss
from tests.lab.incidents.drift import TestDrift
from tests.lab.incidents.health import TestHealth
from tests.lab.incidents.keystone import TestKeystone, assert_keys, rotate_keys
from tests.lab.incidents.proxy import TestProxy, holder
from tests.lab.incidents.scenarios import TestScenarios
from tests.lab.incidents.stock import TestStock, logs_have_the_previous_boot
from tests.lab.incidents.verify import TestVerify
from tests.lab.tenants_data import observe

__all__ = [
    "TestApi",
    "TestDrift",
    "TestHealth",
    "TestKeystone",
    "TestNoFalseSuccessAndNoLoss",
    "TestProxy",
    "TestScenarios",
    "TestStock",
    "TestVerify",
]
pytestmark = [pytest.mark.early(4), pytest.mark.timeout(LIMIT), own_cloud("collapsed")]
UP = ("up", "--overcommit")


def test_status_tells_the_kind_of_nodes_their_limits_and_that_each_was_fenced_once(cloud: Cloud) -> None:
    assert cli(cloud).run("status").startswith("nodes: containers (the stack file says so)")
    report = cli(cloud).json("status")
    assert {limit["name"] for limit in report["limits"]} == {"one kernel", "no NFS"}
    assert {line["target"] for line in report["fencing"] if line["proof"]} == cli(cloud).containers().keys()


def test_it_survives_the_readme_s_fault_and_is_verified_afterwards(cloud: Cloud, tmp_path: Path) -> None:
    owner = holder(cloud, Service.GALERA)
    fenced = survives_the_vip_owner_s_loss(cli(cloud), "node-lost", "--node", owner, "--no-restore")
    logs_have_the_previous_boot(cloud, fenced, tmp_path)


def test_root_in_a_node_is_not_root_on_the_host_and_has_no_disk_of_it(cloud: Cloud) -> None:
    assert all(Path(f"/proc/{pid}").stat().st_uid > 65535 for pid in cli(cloud).containers().values())
    assert sh(cloud, "controller-1", "id -u; find /dev -type b -o -name kvm -o -name mem -o -name tun") == "0"
    assert sh(cloud, "controller-1", "test -w /proc/sys/kernel/core_pattern || echo no") == "no"
    assert sh(cloud, "gateway-1", "ls /srv") == ""


@pytest.mark.thorough
def test_neither_the_incidents_nor_the_fault_have_left_drift(cloud: Cloud) -> None:
    cli(cloud).run("status", "--drift")


@pytest.mark.thorough
def test_units_take_none_of_the_kernel_s_keys_which_all_containers_share(cloud: Cloud) -> None:
    shown = sh(cloud, "controller-1", "systemctl show --value -p KeyringMode keystone var-lib-glance-images.mount")
    assert shown.split() == ["inherit", "inherit"]


@pytest.mark.thorough
def test_corosync_goes_before_all_other_services_of_its_node(cloud: Cloud) -> None:
    listing = sh(cloud, "controller-1", "ps --no-headers -o comm,nice -C corosync,pacemakerd,haproxy,sshd")
    niceness = dict(line.split() for line in listing.splitlines())
    assert niceness == {"corosync": "-20", "pacemakerd": "0", "haproxy": "0", "sshd": "0"}


@pytest.mark.thorough
def test_systemd_goes_on_when_nobody_reads_the_console_also_after_a_reload(cloud: Cloud) -> None:
    assert sh(cloud, "gateway-1", "systemctl daemon-reload; systemctl show --value -p ShowStatus") == "no"


@pytest.mark.thorough
def test_openstack_s_own_client_talks_to_the_cloud_from_this_host(cloud: Cloud) -> None:
    assert "glance" in cli(cloud).run("env", "--", "openstack", "catalog", "list")
    cli(cloud).run("env", "--", "openstack", "image", "list")


@pytest.mark.thorough
def test_a_client_that_pauses_gets_its_whole_image_and_could_tell_a_cut(cloud: Cloud) -> None:
    said = cli(cloud).run("env", "--", sys.executable, "-I", str(Path(__file__).with_name("slow_client.py")))
    assert json.loads(said) == {"upload": 204, "whole": True, "length announced": True}


@pytest.mark.thorough
def test_a_transaction_changes_a_row_that_another_has_changed_since_it_began(cloud: Cloud) -> None:
    add = "UPDATE twice.t SET n = n + 1"
    made = "CREATE DATABASE twice; CREATE TABLE twice.t (id INT PRIMARY KEY, n INT); INSERT INTO twice.t VALUES (1, 0);"
    both = f'BEGIN; SELECT n FROM twice.t;\nsystem mysql -e "{add}"\n{add}; COMMIT; SELECT n FROM twice.t;'
    assert sh(cloud, "controller-1", f"mysql -N <<<'{made}{both}'").split() == ["0", "2"]


@pytest.mark.thorough
def test_a_second_up_changes_nothing_also_after_a_refresh(cloud: Cloud) -> None:
    assert cli(cloud).json(*UP)["changed"] is False
    assert cli(cloud).json(*UP, "--refresh")["changed"] is False
    assert cli(cloud).json("preview")["changes"].keys() <= {"same"}


@pytest.mark.thorough
def test_list_counts_the_containers_and_their_memory(cloud: Cloud) -> None:
    (row,) = (row for row in cli(cloud).json("list")["stacks"] if row["state"] == str(cli(cloud).workspace.state))
    assert (row["running"], row["defined"]) == (6, 6)
    assert 2**30 < row["memory"] < row["promised"] * 2**20


@pytest.mark.thorough
def test_the_console_s_log_has_the_boot(cloud: Cloud) -> None:
    assert "Started ssh.service" in cli(cloud).run("console", "gateway-1", "--log")


@pytest.mark.thorough
def test_a_bundle_of_logs_holds_no_secret(cloud: Cloud, tmp_path: Path) -> None:
    cli(cloud).run("logs", "--bundle", str(tmp_path / "b.tgz"))
    workspace = cli(cloud).workspace
    keys = Keys.load(cloud.name, workspace.state)
    assert keys is not None
    names = set().union(*(step.secrets for step in workspace.plan.steps)) - NAMED
    sought = {name: keys.secrets.value(name)[:40].encode() for name in names}
    with tarfile.open(tmp_path / "b.tgz") as bundle:
        members = [member for member in bundle.getmembers() if member.isfile()]
        assert {f"nodes/{node.name}.log" for node in workspace.topology.nodes} <= {
            member.name.partition("/")[2] for member in members
        }
        for member in members:
            content = bundle.extractfile(member)
            assert content is not None
            text = content.read()
            assert [name for name, value in sought.items() if value in text] == [], member.name


@pytest.mark.long("incidents", alone=True)
def test_a_fork_has_what_was_saved_and_what_happens_to_it_stays_there(cloud: Cloud) -> None:
    row = "mysql -N -e 'SELECT n FROM kept.t'; cat /srv/halab-shared/glance/kept; test ! -e /etc/issue"
    sh(cloud, "controller-1", "mysql -e 'CREATE DATABASE kept; CREATE TABLE kept.t (n INT PRIMARY KEY) SELECT 7 AS n'")
    sh(cloud, "controller-1", "echo saved >/srv/halab-shared/glance/kept; rm /etc/issue")
    cli(cloud).json("snapshot", "save", "lab")
    assert "all files ok" in cli(cloud).run("snapshot", "show", "lab")
    sh(cloud, "controller-1", "mysql -e 'UPDATE kept.t SET n = 8'; echo later >/srv/halab-shared/glance/kept")
    original, fork = cli(cloud).containers(), Cli("mine", cli(cloud).folder)
    cli(cloud).json("fork", cloud.name, fork.stack, "--snapshot", "lab", "--overcommit")
    with attach(fork) as attached:
        attached.wait_healthy(120)
        assert attached.openstack().authorize()
    assert fork.ssh("controller-1", row).split() == ["7", "saved"]
    assert fork.json("preview")["changes"].keys() <= {"same"}
    forked_compute = fork.containers()["compute-1"]
    fork.ssh("controller-1", "stonith_admin --fence compute-1")
    assert forked_compute not in fork.containers().values()
    fork.down()
    assert cli(cloud).containers() == original
    assert sh(cloud, "controller-1", row).split() == ["8", "later"]
    cli(cloud).run("status")


@pytest.mark.long("incidents", alone=True)
def test_a_controller_is_rebuilt_with_its_peers_keys_while_the_other_nodes_run_on(cloud: Cloud) -> None:
    before = cli(cloud).containers()
    sh(cloud, "controller-2", "touch /root/old")
    rotated = rotate_keys(cloud)
    cli(cloud).watch("replace", "controller-2", "--yes")
    assert_keys(cloud, rotated)
    assert {node for node, pid in cli(cloud).containers().items() if before[node] != pid} == {"controller-2"}
    assert sh(cloud, "controller-2", "ls /root") == ""


@pytest.mark.thorough
def test_a_killed_libvirtd_costs_no_node_and_a_container_it_left_behind_does_not_run_twice(cloud: Cloud) -> None:
    before = cli(cloud).containers()
    for role in ("libvirtd", "lxc:halab-collapsed-gateway-1"):
        pid = next(process.pid for process in cli(cloud).hypervisor.processes() if process.role == role)
        os.kill(pid, signal.SIGKILL)
    cli(cloud).run(*UP)
    assert {node for node, pid in cli(cloud).containers().items() if before[node] != pid} == {"gateway-1"}
    cloud.wait_healthy(300)


@pytest.mark.long("incidents", alone=True)
def test_after_a_reboot_of_the_host_up_brings_the_cloud_back_with_its_data(cloud: Cloud) -> None:
    sh(cloud, "controller-3", "mysql -e 'CREATE DATABASE before_reboot'")
    cloud.close()
    assert cli(cloud).hypervisor.stop() == []
    cli(cloud).run(*UP)
    cloud.wait_healthy(300)
    assert "before_reboot" in sh(cloud, "controller-1", "mysql -e 'SHOW DATABASES'")


@pytest.mark.thorough
def test_after_a_down_an_up_restores_the_golden_snapshot(cloud: Cloud) -> None:
    down(cloud)
    document = cli(cloud).json(*UP)
    assert document["golden"]["from"]
    assert document["changed"] is False
    cli(cloud).run("verify")


@pytest.mark.thorough
def test_a_reset_takes_a_restored_cloud_back_to_the_new_one(cloud: Cloud) -> None:
    assert "there is no terminal: use --yes" in cli(cloud).run("reset", code=2)
    cloud.reset()
    expected = observe(cloud)
    cloud.openstack().identity.create_project(name="later")
    cloud.openstack().image.create_image("later", data=b"later", disk_format="raw", container_format="bare")
    assert {"keystone.project", "images on storage-1"} <= set(cli(cloud).reset()["changed"])
    assert observe(cloud) == expected


@pytest.mark.long("incidents", alone=True)
def test_a_controller_that_is_cut_off_is_fenced(cloud: Cloud) -> None:
    result = cli(cloud).json("fault", "run", "network-cut", "--no-restore", "--limit", "400")
    assert list(result["fenced"]) == result["victims"]


@pytest.mark.long("incidents", alone=True)
def test_all_off_runs_in_containers_and_says_what_they_cannot_show(cloud: Cloud) -> None:
    said = cli(cloud).run("fault", "run", "all-off", "--no-restore", "--limit", "400")
    assert "0 lost" in said
    assert "all-off: inconclusive: nothing failed, but containers lose no unsynced write" in said
    assert "survived" not in said


@pytest.mark.thorough
def test_keystone_is_upgraded_under_probes_and_the_other_services_stay(cloud: Cloud) -> None:
    result = rehearse(cloud, "2026.1", until="keystone", snapshot=False)
    print(*result.phases, sep="\n")
    controllers = tuple(node.name for node in cloud.nodes if node.role == "controller")
    old, new = {"2025.1": controllers}, {"2026.1": controllers}
    assert result.releases == {"keystone": new, "glance": old, "placement": old}, result.problem
    assert [phase.name for phase in result.phases] == ["staging", "checks", "expand", "keystone", "afterwards"]
    # The first check is about seconds, which another test's cloud on the same host would decide.
    assert [check for check in result.checks[1:] if not check["ok"]] == []
    assert len(result.checks) > 10


# xdist hands a worker its next file when two tests are left, so these two are short.
@pytest.mark.thorough
def test_the_cloud_of_two_releases_is_verified(cloud: Cloud) -> None:
    cli(cloud).run("verify")


@pytest.mark.thorough
def test_the_upgrade_has_left_no_drift(cloud: Cloud) -> None:
    cli(cloud).run("status", "--drift")
