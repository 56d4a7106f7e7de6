"""Whether `status` sees that the next server or volume would not be built, or the next loss not survived."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import amqp
import pytest

from halab import status
from halab.components.model.topology import Topology
from halab.components.services import messaging, ovn
from halab.components.variant import Service
from halab.fleet.model import DRAINED
from halab.status import Health, NodeAnswer, Reason, Report
from halab.status.advice import next_command
from halab.status.answers import CloudAnswer, Deciders, Reply
from halab.status.polling import calls
from tests.pure.status_answers import GALERA, change, crm_mon, edit, healthy, reply, shipped
from tests.pure.support.fleet import Rows
from tests.pure.support.status import render

COMPUTES, CONTROLLERS = ("compute-1", "compute-2"), ("controller-1", "controller-2", "controller-3")
POOLS = {"instances@nfs#nfs": {"volume_backend_name": "nfs", "free_capacity_gb": 70.0}}
NEUTRON = "network\tneutron-n\nfree tunnels\t9\nleaked tunnels\t0\nfree addresses\t9\nend\t0"
QUEUE = "queue 'conductor' in vhost 'nova'"


def switch(topology: Topology, name: str) -> str:
    """What ovs-vsctl prints on a VM."""
    node = topology.node(name)
    settings = [*map(list, ovn.settings(topology, node).items()), ["system-id", name]]
    nothing, up = ["set", []], ["map", [["state", "up"], ["diagnostic", "No Diagnostic"]]]
    peers = [peer for peer in ovn.all_chassis(topology) if peer != node]
    interfaces = [[peer.name, "geneve", ["map", [["remote_ip", str(peer.ip)]]], up, "up", nothing] for peer in peers]
    interfaces.append(["provider", "", ["map", []], ["map", []], "up", nothing])
    tables = [
        {"headings": ["external_ids"], "data": [[["map", settings]]]},
        {"headings": ["target"], "data": [["ptcp:6640:127.0.0.1"]]},
        {"headings": ["name", "type", "options", "bfd_status", "link_state", "error"], "data": interfaces},
    ]
    return "\n".join(map(json.dumps, tables))


@dataclass
class Cloud:
    """The answers of a healthy `instances` with a server on compute-1, for a test to damage."""

    topology: Topology
    rows: Rows = field(default_factory=lambda: Rows.of(*COMPUTES).server("web", "compute-1"))
    deciders: Deciders = field(default_factory=lambda: Deciders(frozenset(), POOLS, {}))
    calls: dict[tuple[str, str], Reply] = field(default_factory=dict)
    undecided: dict[str, Reply] = field(default_factory=dict)
    answers: dict[str, NodeAnswer] = field(init=False)

    def __post_init__(self) -> None:
        topology = self.topology
        self.answers = healthy(topology)
        servers = "".join(f"\n    a (a at ssl:{node.ip}:6644)" for node in topology.running(Service.OVN))
        for name in (*CONTROLLERS, *COMPUTES):
            chassis = "connection connected\ncontroller running\nflows reply: flow_count=99\nprovider br-ex"
            self.say(name, switch=switch(topology, name), chassis=chassis, libvirt="libvirtd total\nmigration ")
        for name in CONTROLLERS:
            northd = "active" if name == "controller-1" else "standby"
            self.say(name, ovn=f"northbound 1\nsouthbound 1\nnorthd Status: {northd}", northbound="neutron-n 4")
            self.say(name, registered=" ".join((*CONTROLLERS, *COMPUTES)), neutron=NEUTRON, replicas=f"other\n{QUEUE}")
            self.say(name, **{"raft OVN_Southbound": f"Status: cluster member\nLeader: self{servers}"})
            self.say(name, **{"fence fence-a": "a domain", "after loss": crm_mon(topology, offline=name)})

    def say(self, node: str, **sections: str) -> None:
        change(self.answers, node, **sections)

    def edit(self, section: str, old: str, new: str, *nodes: str) -> None:
        edit(self.answers, section, old, new, *nodes)

    def has(self, rows: Rows) -> None:
        self.rows = rows

    def decides(self, **answers: object) -> None:
        self.deciders = replace(self.deciders, **answers)

    def report(self) -> Report:
        self.say("controller-1", fleet=self.rows.text)
        shared = CloudAnswer(calls=self.calls, deciders=self.deciders, undecided=self.undecided)
        return status.report(self.topology, self.answers, {}, shared)


@pytest.fixture(scope="module")
def topology(tmp_path_factory: pytest.TempPathFactory) -> Topology:
    return shipped("instances", tmp_path_factory.mktemp("instances"))


@pytest.fixture
def cloud(topology: Topology) -> Cloud:
    return Cloud(topology)


def test_the_undamaged_answers_are_healthy(cloud: Cloud) -> None:
    report = cloud.report()
    assert (report.troubles, report.full) == ((), ())


def second(**options: object) -> Callable[[Cloud], None]:
    return lambda cloud: cloud.has(Rows.of("compute-1").compute("compute-2", **options))


def ban_keystone(cloud: Cloud) -> None:
    bans = "".join(f'<ban id="cli-ban-{node}" resource="vip-keystone" node="{node}"/>' for node in CONTROLLERS[1:])
    cloud.edit("crm", "</pacemaker-result>", f"<bans>{bans}</bans></pacemaker-result>")
    strand_keystone(cloud)


def strand_keystone(cloud: Cloud) -> None:
    cloud.edit("after loss", 'id="vip-keystone"', 'id="gone"', "controller-1")


def read_only_since_the_last_check(cloud: Cloud) -> None:
    cloud.say("controller-2", galera=f"{GALERA}\nread_only\tON")


def read_only(cloud: Cloud) -> None:
    read_only_since_the_last_check(cloud)
    reply(cloud.answers, "controller-2", "galera", Reply("cannot write", Reason.NOT_WRITABLE))


def silence_bfd(cloud: Cloud) -> None:
    cloud.edit("switch", '["state", "up"], ["diagnostic", "No Diagnostic"]', EXPIRED, "controller-2", "controller-3")


EXPIRED = '["state", "down"], ["diagnostic", "Control Detection Time Expired"]'
DEGRADED, FAILED = Health.DEGRADED, Health.FAILED
Damage = Callable[[Cloud], object]
#: The damage, the cloud's health, a part of the first trouble, and a part of the advice.
INCIDENTS: list[tuple[Damage, Health, str, str]] = [
    (second(disabled="new disks"), DEGRADED, "disabled in nova: new disks", "set --enable compute-2 nova-compute"),
    (second(disabled="AUTO: libvirt is lost"), DEGRADED, "disabled in nova: AUTO", "up --repair"),
    (second(disabled=DRAINED), DEGRADED, DRAINED, "up --repair"),
    (second(forced_down=True), DEGRADED, "forced down", "set --up compute-2"),
    (lambda c: c.rows.without("mapped", "compute-2"), DEGRADED, "mapped to no cell", "discover_hosts"),
    (lambda c: c.rows.without("provider", 2), DEGRADED, "no resource provider", "restart nova-compute"),
    (lambda c: c.rows.add("node", "compute-2", "new"), DEGRADED, "another provider under its name", "provider show"),
    (
        lambda c: c.rows.add("traits", 2, "COMPUTE_STATUS_DISABLED"),
        DEGRADED,
        "has it as disabled",
        "restart nova-compute",
    ),
    (lambda c: c.rows.without("inventory", 2), DEGRADED, "has no vCPUs for the smallest", "restart nova-compute"),
    (lambda c: c.rows.claim("ghost", "compute-2", 1024), DEGRADED, "1 allocation of no server", "delete ghost"),
    (lambda c: c.rows.add("cell", "cell-1"), FAILED, "its cell cell-1 is disabled", "update_cell --enable"),
    (lambda c: c.rows.compute("compute-3"), DEGRADED, "compute-3 is no node of the stack", "up --repair"),
    (
        lambda c: c.rows.compute("compute-3", disabled=DRAINED, silence=500).server("left", "compute-3", memory=2048),
        DEGRADED,
        "still known to nova and placement, with 1 server",
        "up --repair",
    ),
    (lambda c: c.edit("registered", "compute-2", "compute-2 controller-4"), DEGRADED, "known to OVN", "up --repair"),
    (
        lambda c: c.say("compute-2", libvirt="libvirtd error: no socket"),
        DEGRADED,
        "libvirt does not answer",
        "up --repair",
    ),
    (lambda c: c.say("compute-2", libvirt="libvirtd timeout"), DEGRADED, "not answer in time", "restart libvirtd"),
    (
        lambda c: c.say("compute-2", libvirt="migration error: refused"),
        DEGRADED,
        "live migrations",
        "libvirtd-tls.socket",
    ),
    (
        lambda c: c.say("controller-1", metadata="nova-metadata error: 500"),
        DEGRADED,
        "nova-metadata does",
        "--unit nova-m",
    ),
    (lambda c: c.say("controller-1", evacuator="sees nothing: 401"), DEGRADED, "sees nothing: 401", "--unit evacuator"),
    (
        lambda c: c.say("controller-1", **{"exports /var/lib/cinder/mnt": "/m"}),
        FAILED,
        "cannot write to /m",
        "ls -ld /m",
    ),
    (
        lambda c: c.rows.add("cinder", 1, "instances@nfs", "cinder-volume", 1, None, 0, 1),
        FAILED,
        "disabled in",
        "--enable",
    ),
    (lambda c: c.decides(pools={}), FAILED, "knows no pool", "pool list"),
    (lambda c: c.decides(default_type="HTTP 404"), FAILED, "no default volume type", "type list"),
    (lambda c: c.decides(default_type={"volume_backend_name": "ssd"}), FAILED, "the backend 'ssd'", "type list"),
    (lambda c: c.undecided.update(placement=Reply("HTTP 500", Reason.REQUEST_FAILED)), FAILED, "HTTP 500", "logs"),
    (
        lambda c: c.calls.update({("nova-scheduler", ""): Reply("gets no calls", Reason.NOT_REPORTING)}),
        FAILED,
        "nova-scheduler gets no calls",
        "restart nova-scheduler",
    ),
    (lambda c: c.edit("raft OVN_Southbound", "self", "unknown"), FAILED, "has no leader", "cluster/status"),
    (lambda c: c.edit("raft OVN_Southbound", "cluster member", "left", "controller-2"), DEGRADED, ": left", "cluster/"),
    (lambda c: c.edit("raft OVN_Southbound", ".66:", ".99:"), DEGRADED, "lacks controller-3", "cluster/status"),
    (
        lambda c: c.edit("ovn", "northbound 1", "northbound error: x", "controller-2"),
        DEGRADED,
        "northbound",
        "restart ovn",
    ),
    (lambda c: c.edit("ovn", "active", "standby"), FAILED, "no ovn-northd is active", "restart ovn-northd"),
    (lambda c: c.edit("ovn", "standby", "paused", "controller-2"), DEGRADED, "ovn-northd is paused", "resume"),
    (lambda c: c.say("compute-2", switch=""), DEGRADED, "Open vSwitch does not answer", "restart openvswitch-switch"),
    (lambda c: c.edit("switch", "outer:br-ex", "other:br-ex"), FAILED, "ovn-bridge-mappings", "=outer:br-ex"),
    (lambda c: c.edit("switch", "ptcp:6640", "ptcp:1", "compute-2"), DEGRADED, "nova cannot reach", "set-manager"),
    (
        lambda c: c.edit("chassis", "running", "paused", "compute-2"),
        DEGRADED,
        "ovn-controller is paused",
        "debug/resume",
    ),
    (lambda c: c.edit("chassis", "connected", "not connected", "compute-2"), DEGRADED, "no connection", "restart ovn-"),
    (lambda c: c.edit("chassis", "=99", "=0", "compute-2"), DEGRADED, "br-int has no flows", "restart ovn-controller"),
    (lambda c: c.edit("chassis", "br-ex", "error: no", "controller-2"), DEGRADED, "br-ex lacks its port", "add-port"),
    (lambda c: c.edit("switch", '[]], "up"', '[]], "down"', "controller-2"), DEGRADED, "is down", "restart provider"),
    (lambda c: c.edit("registered", "compute-2", ""), DEGRADED, "lacks its chassis", "restart ovn-controller"),
    (
        lambda c: c.edit("switch", '"geneve", [', '"", [', "compute-2"),
        DEGRADED,
        "compute-2 and compute-1, c",
        "ssh compute-2",
    ),
    (lambda c: c.say("compute-2", **{"path controller-1": ""}), DEGRADED, "a ping of the full size", "ovs-vsctl show"),
    (silence_bfd, DEGRADED, "controller-2 and controller-3: BFD", "ovs-vsctl show"),
    (lambda c: c.edit("northbound", "neutron-n", "neutron-n neutron-n"), DEGRADED, "two switches", "switch_ids.py"),
    (lambda c: c.edit("northbound", "neutron-n", "x"), DEGRADED, "OVN lacks neutron's network n", "db-sync-util"),
    (lambda c: c.edit("neutron", "9\nleaked tunnels\t0", "0\nleaked tunnels\t5"), DEGRADED, "no network", "geneve"),
    (
        lambda c: c.edit("replicas", QUEUE, "", "controller-3"),
        DEGRADED,
        "it has 2 replicas",
        "grow rabbit@controller-3",
    ),
    (
        ban_keystone,
        DEGRADED,
        "nowhere: it is banned by cli-ban-controller-2 and",
        "constraint delete cli-ban-controller-2",
    ),
    (strand_keystone, DEGRADED, "if controller-1 were lost, vip-keystone would run nowhere", "--constraints"),
    (
        lambda c: c.say("controller-2", **{"fence fence-a": ""}),
        DEGRADED,
        "controller-2 could fence no node",
        "--repair",
    ),
    (read_only, DEGRADED, "read_only is set", "read_only = OFF"),
    (read_only_since_the_last_check, DEGRADED, "rejects writes: read_only", "read_only = OFF"),
]


@pytest.mark.parametrize(("damage", "health", "trouble", "advice"), INCIDENTS, ids=[row[2] for row in INCIDENTS])
def test_a_finding_names_its_cause_and_a_command_for_it(
    cloud: Cloud, damage: Damage, health: Health, trouble: str, advice: str
) -> None:
    damage(cloud)
    report = cloud.report()
    assert trouble in report.troubles[0]
    assert (report.health, advice in next_command(cloud.topology, report)) == (health, True)


def test_a_disabled_compute_leaves_the_servers_of_the_other_without_a_refuge(cloud: Cloud) -> None:
    cloud.has(Rows.of("compute-1").compute("compute-2", disabled="").server("web", "compute-1"))
    assert cloud.report().troubles[1:] == (
        "if compute-1 were lost, 1 server would have nowhere to go: compute-2 is disabled",
    )


def test_a_cloud_that_its_users_have_filled_is_healthy_and_says_that_it_is_full(cloud: Cloud) -> None:
    cloud.rows.server("large", "compute-1", memory=896).server("larger", "compute-2", memory=1024)
    cloud.decides(pools={"pool": {"free_capacity_gb": 0.2}})
    cloud.edit("neutron", "\t9", "\t0")
    report = cloud.report()
    assert report.healthy
    assert [line.partition(" for ")[0] for line in report.full] == [
        "no compute has room",
        "if compute-1 were lost, 2 servers would have nowhere to go: compute-2 has no room",
        "if compute-2 were lost, 1 server would have nowhere to go: compute-1 has no room",
        "no pool of cinder has room",
        "no external network has an address",
        "no tunnel id is left",
    ]
    assert "full: no compute has room for another server" in render(report)


def test_a_container_that_reports_its_host_s_memory_is_no_refuge_for_more_than_it_holds(cloud: Cloud) -> None:
    rows = Rows.of("compute-1", "compute-2").add("inventory", 2, "MEMORY_MB", 24000, 512, 1.0, 24000)
    cloud.has(rows.server("web", "compute-1", memory=512).server("large", "compute-2", memory=1024))
    assert cloud.report().full[0] == (
        "if compute-1 were lost, 1 server would have nowhere to go: compute-2 has no room for its memory"
    )


def test_the_claim_of_a_server_that_is_being_created_is_no_leak(cloud: Cloud) -> None:
    cloud.rows.claim("new", "compute-2", 1024).add("claimant", "new")
    assert cloud.report().healthy


def test_bfd_that_only_one_end_has_enabled_is_no_broken_tunnel(cloud: Cloud) -> None:
    cloud.edit("switch", '["state", "up"], ["diagnostic", "No Diagnostic"]', "", "compute-2")
    cloud.edit("switch", '["state", "up"], ["diagnostic", "No Diagnostic"]', EXPIRED, "controller-1")
    assert cloud.report().healthy


def test_a_gateway_with_a_broken_chassis_keeps_its_vote(cloud: Cloud) -> None:
    cloud.edit("chassis", "running", "paused", "controller-2")
    assert cloud.report().serving("ovn") == set(CONTROLLERS)


def test_a_keepalived_in_its_fault_state_and_an_arbitrator_without_a_vote_are_found(tmp_path: Path) -> None:
    topology = shipped("endpoint", tmp_path)
    answers = healthy(topology)
    change(answers, "endpoint-1", vrrp="".join(f"{vip.name} BACKUP\n" for vip in topology.vips))
    edit(answers, "galera", "Synced", "Synced\nwsrep_incoming_addresses\ta:0,,b:0")
    assert status.report(topology, answers, {}).healthy
    edit(answers, "vrrp", "BACKUP", "FAULT")
    edit(answers, "galera", ",,", ",")
    assert [trouble.partition(": ")[2] for trouble in status.report(topology, answers, {}).troubles] == [
        "it runs, but has no vote: no database member counts it",
        f"it would not take the VIP {topology.vips[0].name}: its VRRP instance is FAULT",
    ]


class Broker:
    """Stands for a client of RabbitMQ, its connection and its channel. By queue, `readers` has what its worker does."""

    timeout, virtual_host = 0.1, "nova"

    def __init__(self, readers: dict[str, str]) -> None:
        self.connection, self.readers = self, readers
        self.events: dict[str, set[Callable[..., None]]] = {"basic_return": set()}
        self.sent: list[tuple[str, Any]] = []

    def channel(self, host: str = "") -> Any:
        return nullcontext(self) if host else self

    def queue_declare(self, queue: str, passive: bool = False, **options: object) -> SimpleNamespace:
        if passive and queue not in self.readers:
            raise amqp.NotFound
        return SimpleNamespace(consumer_count=int(self.readers.get(queue) != "has left"))

    def basic_consume(self, queue: str, no_ack: bool, callback: Callable[[Any], None]) -> None:
        self.deliver = callback

    def basic_publish(self, message: Any, exchange: str, routing_key: str, mandatory: bool) -> None:
        if self.readers[routing_key] != "is deaf":
            self.sent.append((routing_key, message))

    def drain_events(self, timeout: float) -> None:
        if not self.sent:
            raise TimeoutError
        queue, message = self.sent.pop()
        if self.readers[queue] == "answers":
            self.deliver(message)
        else:
            (returned,) = self.events["basic_return"]
            returned(None, self.virtual_host, queue, message)


def test_a_call_tells_a_worker_that_answers_from_one_that_is_deaf_unbound_or_gone(topology: Topology) -> None:
    wanted = list(calls.callees(topology, messaging.NOVA, lambda node, unit: node in ("controller-1", "compute-1")))
    readers = {"conductor": "answers", "conductor.controller-1": "is deaf", "scheduler": "is unbound"}
    replies = calls.call(Broker({**readers, "scheduler.controller-1": "has left"}), "a broker", wanted)
    assert {callee: reply.text for callee, reply in replies.items()} == {
        ("nova-conductor", ""): "answers",
        ("nova-conductor", "controller-1"): "answers no call within 0 s",
        ("nova-scheduler", ""): "gets no calls: its queue scheduler is not bound to nova",
        ("nova-scheduler", "controller-1"): "does not read its queue scheduler.controller-1",
        ("nova-compute", "compute-1"): "does not read its queue compute.compute-1",
    }
