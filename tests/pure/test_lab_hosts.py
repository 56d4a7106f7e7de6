"""A stack on several lab hosts: its file, its placement, its fencing, and what is said of a silent host."""

from __future__ import annotations

import random
import re
import time
from collections import Counter, defaultdict
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml
from lxml import etree

from halab.admission import hosts as doctor
from halab.admission import moves, sharing
from halab.backend import power
from halab.backend.hosts import link
from halab.components.cluster import cib, fencing
from halab.components.documents import dot, hosts
from halab.components.model import bmc
from halab.components.model.topology import Topology
from halab.components.plan import managed, plan
from halab.components.variant import CONFIG_KEY, Bmc, StackError, parse
from halab.components.variant.placement import overfull, place, shared_quorums
from halab.embedded.providers.libvirt.ssh import login
from halab.errors import RefusedError
from halab.provider import ProviderError
from halab.recover import host as confirmation
from halab.stack.workspace import Workspace
from halab.status import Health, Reason, assess
from halab.status.advice import next_command
from halab.status.answers import NodeAnswer
from policy.rules import RULES, as_planned
from tests.pure.status_answers import healthy
from tests.pure.support.lab_hosts import BMC, described, example, host
from tests.pure.support.stacks import PROJECT

EXAMPLE = yaml.safe_load((PROJECT / "stacks/examples/Pulumi.three-hosts.yaml").read_text())["config"][CONFIG_KEY]


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"hypervisor.hosts": ["lab-1"]}, "a mapping of names to hosts is needed"),
        ({"hypervisor.hosts": {"lab-1": host(1)}}, "2 to 15 hosts are needed"),
        ({"hypervisor.hosts": {f"h{n}": host(n) for n in range(1, 17)}}, "hypervisor.hosts: 16: 2 to 15"),
        ({"hypervisor.hosts.Lab 4": host(4)}, "a name of a-z"),
        ({"hypervisor.hosts.lab-2.address": "lab-2"}, "hypervisor.hosts.lab-2.address: 'lab-2': an IPv4 address"),
        ({"hypervisor.hosts.lab-2.address": "127.0.0.1"}, "an IPv4 address"),
        ({"hypervisor.hosts.lab-2.address": "192.0.2.11"}, "host lab-1 has it too"),
        ({"hypervisor.hosts.lab-2.memory": None}, "hypervisor.hosts.lab-2.memory: nothing: a whole number"),
        ({"hypervisor.hosts.lab-2.memory": "16G"}, "write only the number: 16384"),
        ({"hypervisor.hosts.lab-2.uri": None}, "only this machine has none, and that is lab-1"),
        ({"hypervisor.hosts.lab-2.uri": "qemu+ssh://-oProxyCommand=x/system"}, "a URI like"),
        ({"hypervisor.hosts.lab-2.uri": "qemu+ssh://lab-2/system?no_verify=1"}, "a URI like"),
        ({"hypervisor.hosts.lab-2.uri": "qemu+ssh://localhost/system"}, "a URI like"),
        ({"hypervisor.hosts.lab-1.uri": "qemu+ssh://lab-1/system"}, "halab runs on one of them"),
        ({"hypervisor.hosts.lab-2.adress": "x"}, "did you mean address?"),
        ({"hypervisor.hosts.lab-2.bmc": BMC | {"password": "hunter2"}}, "bmc.password: '***': unknown key"),
        ({"hypervisor.hosts.lab-2.bmc": BMC | {"password_file": "bmc"}}, "a path that begins with / or ~/"),
        ({"hypervisor.hosts.lab-2.bmc": BMC, "hypervisor.hosts.lab-3.bmc": BMC}, "host lab-2 has it too"),
        ({"hypervisor.uri": "system"}, "each of hypervisor.hosts has its own"),
        ({"hypervisor.domain_type": "lxc"}, "containers run only on this machine"),
        ({"hypervisor.hosts.lab-2.address": "10.20.0.5", "networks.cloud": "10.20.0.0/22"}, "address of host lab-2"),
        ({"hypervisor.hosts.lab-1.memory": 1024}, "hypervisor.hosts.lab-1.memory: 1024: its nodes need 1152 MiB"),
        ({"hypervisor.hosts.lab-3": None}, "would hold half or more of the votes of cluster core, galera, rabbitmq"),
        ({"hypervisor.hosts.lab-3.memory": 2048}, "use three hosts with enough memory"),
    ],
)
def test_a_mistake_in_the_hosts_is_refused_in_one_line(changes: dict[str, Any], said: str) -> None:
    with pytest.raises(StackError) as refusal:
        example(**changes)
    (line,) = refusal.value.problems
    assert said in line
    assert "hunter2" not in line


def test_the_example_has_a_controller_and_a_compute_on_each_host_and_its_graph_says_so() -> None:
    topology = example()
    expected = {f"{role}-{n}": f"lab-{n}" for role in ("controller", "compute") for n in (1, 2, 3)}
    assert topology.placement == expected | {"storage-1": "lab-1", "gateway-1": "lab-1"}
    assert "compute-2 on lab-2" in dot.topology(topology)


def test_a_larger_host_takes_more_computes() -> None:
    topology = example(**{"roles.compute.count": 12, "hypervisor.hosts.lab-3.memory": 32768})
    computes = Counter(host for node, host in topology.placement.items() if node.startswith("compute"))
    assert computes == {"lab-1": 3, "lab-2": 3, "lab-3": 6}


@pytest.mark.parametrize("name", ["Pulumi.segregated", "examples/Pulumi.per-service", "examples/Pulumi.ceph"])
def test_roomy_hosts_keep_every_quorum_apart_and_more_hosts_move_no_node(name: str) -> None:
    tree = yaml.safe_load((PROJECT / f"stacks/{name}.yaml").read_text())["config"][CONFIG_KEY]
    chance = random.Random(35)
    for count in range(3, 8):
        every = {f"lab-{n}": host(n, chance.randint(64, 512) * 1024) for n in range(1, count + 4)}
        stack = parse("any", tree | {"hypervisor": {"hosts": dict(list(every.items())[:count])}})
        placed = place(stack)
        assert (shared_quorums(stack, placed), list(overfull(stack, placed))) == ({}, [])
        grown = parse("any", tree | {"hypervisor": {"hosts": every}})
        assert place(replace(grown, placed=tuple(placed.items()))) == placed


def deployed(folder: Path, **changes: Any) -> Workspace:
    """The example is up, and its file has these changes."""
    (file := folder / "stacks/Pulumi.any.yaml").parent.mkdir()
    file.write_text(yaml.safe_dump({"config": {CONFIG_KEY: EXAMPLE}}))
    before = Workspace.load(folder, "any", folder / "state")
    before.note(hypervisor="qemu:///system")
    before.describe()
    file.write_text(yaml.safe_dump({"config": {CONFIG_KEY: described(**changes)}}))
    return Workspace.load(folder, "any", folder / "state")


def test_the_placement_is_recorded_so_that_a_new_host_gets_only_new_nodes(tmp_path: Path) -> None:
    grown = deployed(tmp_path, **{"hypervisor.hosts.lab-0": host(4), "roles.compute.count": 4})
    moves.require(grown)
    assert grown.topology.placement == example().placement | {"compute-4": "lab-0"}


@pytest.mark.parametrize(
    ("noted", "expected"),
    [("", [0, 3, 1, 2]), ("""# The hosts' slots, format 1: {"lab-1": 0, "lab-2": 4, "lab-3": 2}\n""", [0, 1, 4, 2])],
    ids=["a description without slots", "format 1"],
)
def test_a_new_host_changes_no_other_host_s_address_or_ports(tmp_path: Path, noted: str, expected: list[int]) -> None:
    description = deployed(tmp_path, **{"hypervisor.hosts.lab-10": host(4)}).description
    description.write_text(re.sub("# The hosts' slots.*\n", noted, description.read_text()))
    grown = Workspace.load(tmp_path, "any", tmp_path / "state")
    grown.describe()
    for topology in (grown.topology, grown.as_deployed().topology):
        for number in (fencing.port, fencing.relay_port, lambda of, one: int(hosts.address(of, one.name).ip)):
            numbers = [number(topology, one) for one in topology.stack.hosts]
            assert [value - numbers[0] for value in numbers] == expected


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"hypervisor.hosts": None}, "the cloud runs on lab hosts"),
        ({"hypervisor.hosts.lab-3": None, "hypervisor.hosts.lab-4": host(4)}, "runs controller-3, compute-3"),
        ({"hypervisor.hosts.lab-3.uri": host(4)["uri"]}, "runs controller-3, compute-3"),
        ({"hypervisor.hosts.lab-3.memory": 3072}, "hypervisor.hosts.lab-3.memory: 3072: its nodes need 3840 MiB"),
    ],
)
def test_a_change_that_would_move_a_node_is_refused(tmp_path: Path, changes: dict[str, Any], said: str) -> None:
    with pytest.raises(RefusedError, match=said):
        moves.require(deployed(tmp_path, **changes))


def test_each_host_has_its_own_port_and_key_and_its_bmc_is_a_second_level() -> None:
    topology = example(**{"hypervisor.hosts.lab-3.bmc": BMC})
    tree = etree.fromstring(cib.document(topology, topology.clusters[0], managed(topology)))
    for name in ("ipport", "key_file"):
        assert len(set(tree.xpath(f"//primitive[@type='fence_xvm']//nvpair[@name='{name}']/@value"))) == 3
    levels = fencing.levels(topology, topology.clusters[0])
    assert [list(levels[f"compute-{n}"]) for n in (1, 2, 3)] == [[1], [1], [1, 2]]
    assert tree.xpath("//fencing-level[@index='2']/@target") == ["controller-3", "compute-3"]
    (_, _, domains), *others = list(hosts.attachments(topology))[1].groups
    assert (domains, others) == (("halab-any-controller-2", "halab-any-compute-2"), [])
    assert {step.node for step in plan(topology).steps if "BMC_LAB_3" in step.secrets} == {
        f"controller-{n}" for n in (1, 2, 3)
    }


def fence_timeouts(device: str, changes: dict[str, Any]) -> dict[str, int]:
    topology = example(**{"hypervisor.hosts.lab-3.bmc": BMC, **changes})
    tree = etree.fromstring(cib.document(topology, topology.clusters[0], managed(topology)))
    pairs = tree.xpath(f"//primitive[@id='{device}']//nvpair[contains(@name, 'timeout')]")
    return {pair.get("name"): int(pair.get("value")) for pair in pairs}


@pytest.mark.parametrize(("profile", "wait"), [("fast", 14), ("upstream", 14), ("patient", 22)])
def test_only_before_a_bmc_a_silent_daemon_is_asked_once_but_long_enough_for_a_hung_qemu(
    profile: str, wait: int
) -> None:
    changes = {"timers": {"profile": profile}}
    assert fence_timeouts("fence-a-lab-2", changes) == {"timeout": 20}
    before_bmc = fence_timeouts("fence-a-lab-3", changes)
    assert before_bmc["timeout"] == wait
    for limit in (before_bmc["pcmk_off_timeout"], before_bmc["pcmk_reboot_timeout"]):
        assert 0.7 * limit < wait < limit


@pytest.mark.parametrize(
    ("changes", "blocked_seconds"),
    [
        ({"timers": {"profile": "patient"}}, 23.43),
        ({"timers": {"profile": "fast", "token": 30000}}, 66),
        ({"settings": {"corosync": {"totem": {"token": 30000}}}}, 66),
        ({"settings": {"corosync": {"totem": {"token": "20000", "token_coefficient": 10000}}}}, 66),
        ({"settings": {"corosync": {"totem": {"consensus": 40000}}}}, 40.8),
    ],
)
def test_a_bmc_is_not_used_while_corosync_holds_back_the_result_of_a_fencing(
    changes: dict[str, Any], blocked_seconds: float
) -> None:
    before_bmc = fence_timeouts("fence-a-lab-3", changes)
    for limit in (before_bmc["pcmk_off_timeout"], before_bmc["pcmk_reboot_timeout"]):
        assert limit > blocked_seconds + 5
        assert 0.7 * limit < before_bmc["timeout"] < limit


@pytest.mark.parametrize(("path", "nodes"), [(1400, 1350), (1500, 1450), (9000, 1500)])
def test_the_nodes_mtu_leaves_room_for_the_tunnel(path: int, nodes: int) -> None:
    topology = example(**{"hypervisor.mtu": path})
    assert (topology.mtu, hosts.path_mtu(topology)) == (nodes, nodes + 50)


@pytest.mark.parametrize("content", [b"it's mine", b"it's mine\r\n", b"\xef\xbb\xbfit's mine\nmore\n"])
def test_a_password_file_is_read_as_editors_save_it(tmp_path: Path, content: bytes) -> None:
    (tmp_path / "file").write_bytes(content)
    assert bmc.password(Bmc("", "", str(tmp_path / "file"))) == "it's mine"


@pytest.mark.parametrize("content", [None, b"", b"\xff\xfe", b"x" * 21])
def test_a_file_without_a_usable_password_is_refused(tmp_path: Path, content: bytes | None) -> None:
    if content is not None:
        (tmp_path / "file").write_bytes(content)
    with pytest.raises(ValueError, match=r"cannot be read|UTF-8|first line"):
        bmc.password(Bmc("", "", str(tmp_path / "file")))


def test_the_doctor_names_what_a_host_lacks_or_already_uses() -> None:
    topology = example()
    machine = list(hosts.attachments(topology))[1]
    good = defaultdict(list, address=[machine.address], route=[f"{topology.cloud.cidr} {topology.cloud.bridge}"])
    assert list(doctor.judge(topology, machine, good)) == []
    bad = {"missing": ["nft"], "address": ["10.0.0.1"], "port": [str(machine.port)], "route": ["10.0.0.0/8 wg0"]}
    assert [check.seen for check in doctor.judge(topology, machine, good | bad)] == [
        "it lacks nft",
        "it does not have the address 192.0.2.12, only 10.0.0.1",
        f"UDP {machine.port} is in use",
        f"its route to 10.0.0.0/8 (wg0) overlaps {topology.cloud.cidr}",
    ]


def test_ssh_gets_the_uri_s_user_port_and_key() -> None:
    assert login("qemu+ssh://me@lab:2222/system?keyfile=/k") == ["-i", "/k", "-p", "2222", "me@lab"]
    assert login("qemu+tls://lab:16514/system") == ["lab"]


def test_a_silent_host_is_waited_for_once_and_found_again(monkeypatch: pytest.MonkeyPatch) -> None:
    answers = []

    def connection() -> str:
        if not answers:
            time.sleep(0.2)
            raise ProviderError("no answer")
        return answers[0]

    monkeypatch.setattr(link, "Host", lambda uri: SimpleNamespace(connection=connection))
    silent = link.Link("any")
    assert [silent.read(str) for _ in range(100)] == [None] * 100
    answers.append("back")
    assert any(time.sleep(0.05) or silent.read(str) == "back" for _ in range(100))


def test_the_nodes_of_a_silent_host_are_unknown_and_never_off(monkeypatch: pytest.MonkeyPatch) -> None:
    topology = example()
    monkeypatch.setattr(link, "to", lambda uri: SimpleNamespace(read=lambda request: None))
    vm = power.Power(topology, "").vms()["controller-2"]
    assert (vm.state, vm.known, bool(vm.id)) == ("unknown", False, True)
    report = assess.report(topology, healthy(topology) | {"controller-2": NodeAnswer(vm.state, problem="silent")}, {})
    line = report.nodes[1]
    assert (line.host, line.health, report.reason) == ("lab-2", Health.UNKNOWN, Reason.HOST_UNREACHABLE)
    assert next_command(topology, report).startswith("./halab doctor")


@pytest.mark.parametrize("name", ["lab-1", "lab-9"])
def test_only_another_of_the_stack_s_hosts_can_be_confirmed_as_off(name: str) -> None:
    with pytest.raises(RefusedError, match="one of lab-2, lab-3 is needed"):
        confirmation.find(example(), name)


def test_the_policy_pack_objects_to_a_shared_quorum_and_to_hosts_without_a_bmc() -> None:
    def objected(topology: Topology) -> set[str]:
        return {rule.name for rule in RULES if any(rule.objections(topology))}

    bmcs = {f"hypervisor.hosts.lab-{n}.bmc": BMC | {"port": n} for n in (1, 2, 3)}
    assert objected(example(**bmcs)) == set()
    two = example(**{"hypervisor.hosts.lab-3": None, "hypervisor.quorums_apart": False})
    assert objected(two) == {"quorums-apart", "host-fencing"}


def test_the_policy_pack_judges_the_hosts_that_the_program_gave_the_nodes() -> None:
    stack = example().stack
    planned = as_planned(stack, {f"controller-{n}-domain": host(2)["uri"] for n in (1, 3)} | {"pool": None})
    assert list(shared_quorums(stack, planned.placement)) == ["lab-2"]


@pytest.mark.parametrize("uri", ["qemu+ssh://lab-2/system", "qemu+ssh://root@lab-2:2222/system"])
def test_a_uri_that_pulumi_s_plugin_cannot_use_is_named(uri: str) -> None:
    (check,) = sharing.plugin_logins(example(**{"hypervisor.hosts.lab-2.uri": uri}))
    assert check.seen == f"{uri}: Pulumi's libvirt plugin needs a URI with a user and without a port"


def test_only_a_machine_with_a_fence_daemon_has_to_admit_its_port() -> None:
    for topology in (example(), example(hypervisor={"uri": host(2)["uri"]})):
        ports = [sharing.traffic(topology, machine).port for machine in hosts.machines(topology)]
        assert ports == [machine.fence_port for machine in hosts.attachments(topology)]
