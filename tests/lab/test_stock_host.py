"""Single nodes on a stock Debian 13 host with KVM, systemd, cgroup2 and AppArmor: one boot, in order."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from halab.backend.hypervisor.paths import Paths
from tests import snippets
from tests.engine import egress_router
from tests.stock.host import PYTHON, StockHost
from tests.stock.suspended import resumed
from tests.stock.user import User

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.early(1),  # It takes the processor time that the other files leave, so it needs them beside it.
    pytest.mark.timeout(4800),  # For that reason one test may last as long as the whole tier.
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]
ENFORCED = re.compile(r"libvirt-[0-9a-f-]{36} \(enforce\)")
#: The same in the policy namespace of a stack.
ENFORCED_APART = re.compile(rf":halab-\w+:(//)?{ENFORCED.pattern}")
Seen = dict[str, Any]


@pytest.fixture(scope="module")
def host() -> Iterator[StockHost]:
    with resumed() as made:
        yield made


def observe(host: StockHost, *scenarios: str) -> dict[str, Seen]:
    return dict(json.loads(host.run(f"{PYTHON} -m tests.stock.scenarios {' '.join(scenarios)}")))


@pytest.fixture(scope="module")
def embedded(host: StockHost) -> dict[str, Seen]:
    """Before the host has a system libvirtd."""
    return observe(host, "container")


def test_the_hypervisor_starts_before_the_kernel_has_loaded_its_bridge_module(embedded: dict[str, Seen]) -> None:
    assert embedded["container"]["bridge module loaded before"] is False


def test_a_container_stands_still_while_a_fault_or_a_snapshot_freezes_it(embedded: dict[str, Seen]) -> None:
    seen = embedded["container"]
    assert seen["frozen by a fault"] == seen["frozen by a snapshot"] == ["paused", False]
    assert seen["thawed"] == ["running", True]


def test_a_container_is_fenced_by_the_first_call_and_says_no_goodbye(embedded: dict[str, Seen]) -> None:
    assert embedded["container"]["fenced"] == ["", "shut off"]
    assert embedded["container"]["goodbye"] is False


def test_no_profile_of_the_host_attaches_to_a_program_in_a_container(embedded: dict[str, Seen]) -> None:
    assert re.match(r":halab-\w+:(//)?unconfined", embedded["container"]["label"])


def test_a_container_s_share_of_the_host_is_lowered_once_and_restored(embedded: dict[str, Seen]) -> None:
    assert embedded["container"]["weights"] == ["25", "25", "100", "100"]


def test_a_container_starts_with_the_priority_that_its_corosync_needs(embedded: dict[str, Seen]) -> None:
    assert embedded["container"]["priority"] == -20


def test_a_container_gets_no_swap(embedded: dict[str, Seen]) -> None:
    assert embedded["container"]["swap"] == "0"


def test_down_leaves_no_profile_log_or_control_group_of_a_container(embedded: dict[str, Seen]) -> None:
    assert embedded["container"]["left"] == []


@pytest.mark.long("stock-host")
def test_switching_a_fork_off_leaves_the_original_confined_and_down_leaves_nothing(host: StockHost) -> None:
    seen = observe(host, "embedded_vm")["embedded_vm"]
    assert seen["speaks"]
    assert ENFORCED_APART.fullmatch(seen["label"])
    assert seen["user"] == 1_900_000_000
    assert seen["fork"] == "running"
    assert ENFORCED_APART.fullmatch(seen["label of the fork"])
    assert seen["label after the fork is off"] == seen["label"]
    assert seen["left"] == seen["left of the fork"] == []


def test_the_manual_s_pulumi_commands_run_a_node_on_kvm_save_it_and_leave_nothing(host: StockHost) -> None:
    """The short form of test_stock_pulumi.py."""
    root = User(host)
    root.install_pulumi()
    root.leave_services_out()
    *preparation, up = snippets.commands("README.md", "pulumi up")
    root.run("; ".join(preparation))
    assert "nodes: VMs on KVM" in root.run(f"{up} --skip-preview")
    # Its boot would take half of the host's only processor.
    uri = Paths.of("collapsed", Path("/var/lib/halab")).uri
    host.run(f"/var/cache/halab/tools/debian-*/bin/virsh -c {uri} suspend halab-collapsed-controller-1")
    qemu = host.run("pgrep qemu").strip()
    assert ENFORCED_APART.fullmatch(host.run(f"cat /proc/{qemu}/attr/current").strip())
    assert "SCHED_OTHER" in host.run(f"chrt --pid {qemu}")
    save, destroy = snippets.commands("docs/guides/pulumi.md", "pulumi destroy")
    root.run(f"{save} --as-it-is")
    assert host.leftovers() != []
    root.run(f"{destroy} --skip-preview")
    assert host.leftovers() == []


def test_doctor_has_installed_no_package(host: StockHost) -> None:
    assert host.run("command -v gcc libvirtd virsh qemu-img fence_virtd mmdebstrap", 1) == ""


@pytest.mark.long("stock-host")
def test_a_vm_starts_on_a_newly_installed_system_libvirtd_and_down_leaves_nothing(host: StockHost) -> None:
    host.install_libvirtd()
    seen = observe(host, "system_vm", "running_container")["system_vm"]
    assert seen["folder for MACs before"] is False
    assert seen["speaks"]
    assert ENFORCED.fullmatch(seen["label"])
    assert seen["left"] == []


@pytest.mark.long("stock-host")
def test_the_egress_router_leads_out_and_leaves_nothing(host: StockHost) -> None:
    host.run("touch /run/stub-resolv.conf; ln -s /run/stub-resolv.conf /etc/resolv.conf")  # as with systemd-resolved
    assert observe(host, "egress")["egress"] == egress_router.EXPECTED


@pytest.mark.long("stock-host")
@pytest.mark.parametrize("user", ["root", "nobody"])
def test_the_names_of_env_resolve_for_its_command_alone(host: StockHost, user: str) -> None:
    use = 'add("192.0.2.9 a.halab" + os.linesep, Path("/srv")); os.system("getent hosts a.halab")'
    said = host.run(f"{{ cat src/halab/host/names.py; echo '{use}'; }} | runuser -u {user} -- python3.15 -I -")
    assert said.split() == ["192.0.2.9", "a.halab"]
    assert "a.halab" not in host.run("cat /etc/hosts")


def test_apparmor_has_denied_nothing_and_a_denial_would_be_noticed(host: StockHost) -> None:
    assert host.denials() == []
    host.run("echo 'profile nothing {}' | apparmor_parser -a; aa-exec -p nothing -- true", 1, 126, 127, 139)
    assert any('profile="nothing"' in line for line in host.denials())


@pytest.mark.long("stock-host")
def test_the_host_shuts_down_without_waiting_for_a_running_container(host: StockHost) -> None:
    assert host.run("pgrep -c libvirt_lxc").strip() == "1"
    said = host.shut_down()
    assert "reboot: Power down" in said
    assert "Waiting for process" not in said
