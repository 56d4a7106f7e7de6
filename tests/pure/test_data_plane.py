"""The probe between instances, the faults of routers and migrations, and the phases of an instance's outage."""

from __future__ import annotations

import json
import random
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from halab.components.model.topology import derive
from halab.components.variant import load
from halab.errors import HalabError, RefusedError
from halab.fault import Event, History, Track, faults, workloads
from halab.fault.catalog import find
from halab.fault.explain import reading
from halab.fault.explain.patterns import recognise, tenants
from halab.fault.explain.phases import UNEXPLAINED, phases, totals
from halab.fault.explain.timers import in_force
from halab.fault.history import Kind, Logs, NodeEvent
from halab.fault.injection import Injection
from halab.fault.runner import Pace, Relayed
from halab.fault.targets import Targets
from halab.fault.workloads.peer import PingLog
from halab.host.waiting import wait_for
from halab.project import ROOT
from tests.pure.support.fault_harm import requests
from tests.pure.support.fault_runner import running
from tests.pure.support.faults import stand_in

SERVER, PORT, MAC = "0b7e6c1a-52f4-4c0e-9d55-7a1f3e9b2c48", "a1d013c3-ab50-4d28-bde1-ec274b174e9c", "fa:16:3e:00:00:01"
CANARY = workloads.Canary(SERVER, "192.0.2.9", mac=MAC, gateway_port=PORT)
NEEDS = workloads.CanaryRequests(CANARY).needs


def test_a_ping_that_is_answered_late_is_slow_and_one_that_is_never_answered_is_lost() -> None:
    log = PingLog()
    first = log.read(
        "PING 10.0.0.5 (10.0.0.5) 56(84) bytes of data.\n"
        "[100.001] 64 bytes from 10.0.0.5: icmp_seq=1 ttl=64 time=1.00 ms\n"
        "[100.200] no answer yet for icmp_seq=2\n"
        "[100.300] no answer yet for icmp_seq=3\n"
        "[100.900] 64 bytes from 10.0.0.5: icmp_seq=3 ttl=64 time=700 ms\n"
    )
    later = log.read(
        "[102.500] 64 bytes from 10.0.0.5: icmp_seq=26 ttl=64 time=1.00 ms\n"
        "[103.100] From 10.0.0.6 icmp_seq=1 Destination Host Unreachable\n"
    )
    assert [(round(sent, 1), seconds) for sent, seconds in first] == [(100.0, 0.001)]
    assert [(round(sent, 1), seconds) for sent, seconds in later] == [(100.1, None), (100.2, 0.7), (102.5, 0.001)]


def test_a_relay_records_what_it_has_fetched_and_nothing_of_a_fetch_that_fails() -> None:
    def fetch(n: int) -> list[Relayed]:
        if n == 1:
            raise TimeoutError
        return [Relayed(0.0, 0.01), Relayed(0.0, 2.0, "no answer")] if n == 2 else []

    with running(fetch, Pace(0.01, 0.01, 600), concurrency=1, relays=True) as (_, recorded):
        assert wait_for(lambda: len(recorded) == 2, 60)
    assert [(operation.n, operation.ok, operation.error) for operation in recorded] == [
        (1, True, ""),
        (2, False, "no answer"),
    ]


def test_the_probe_between_instances_needs_a_peer() -> None:
    with pytest.raises(RefusedError, match="the canary has no peer"):
        workloads.PeerPings(CANARY)


@pytest.mark.parametrize(
    ("name", "victim"),
    [("gateway-off", "controller-3"), ("migration-source-off", "compute-2"), ("migration-target-off", "compute-1")],
)
def test_a_fault_of_the_canary_finds_its_victim_and_is_only_described_without_one(
    state: Path, monkeypatch: pytest.MonkeyPatch, name: str, victim: str
) -> None:
    cloud = stand_in("instances", state)
    cloud.hypervisor.answer = lambda node, script: "controller-3\n" if f"cr-lrp-{PORT}" in script else None
    nova = Mock(**{"get_server.return_value.compute_host": "compute-2"})
    monkeypatch.setattr(cloud, "openstack", lambda: SimpleNamespace(compute=nova), raising=False)
    fault = find(name).plan(Targets(cloud, canary=CANARY), random.Random())
    assert [node.name for node in fault.nodes] == [victim]
    injection = Injection(cloud, random.Random(), Mock())
    fault.inject(injection)
    assert cloud.hypervisor.done[-1] == f"off {victim}"
    assert nova.live_migrate_server.called is name.startswith("migration")
    with pytest.raises(RefusedError, match="needs a canary"):
        find(name).plan(Targets(cloud), random.Random()).inject(injection)


def test_a_router_without_a_chassis_is_an_error(state: Path) -> None:
    with pytest.raises(HalabError, match="no single gateway chassis"):
        find("gateway-off").plan(Targets(stand_in("instances", state), canary=CANARY), random.Random())


def test_the_new_kinds_of_harm_refuse_values_that_make_no_sense(state: Path) -> None:
    node = stand_in("collapsed", state).nodes[0]
    with pytest.raises(RefusedError, match="stopped: 1: a fraction"):
        faults.Slow(node, "haproxy", stopped=1)
    with pytest.raises(RefusedError, match="exactly one of them"):
        faults.Slow(node)
    with pytest.raises(RefusedError, match="size: 9000"):
        faults.DropLargeFrames(node, 9000)


@pytest.mark.parametrize(
    ("program", "line", "kind", "subject"),
    [
        ("python3", f"compute-1: instance {SERVER} leaves", "instance-leaving", SERVER),
        (
            "nova-compute",
            f"INFO nova.compute.manager [-] [instance: {SERVER}] Evacuating instance",
            "instance-scheduled",
            SERVER,
        ),
        (
            "nova-compute",
            f"Successfully plugged vif VIFOpenVSwitch(active=False,address={MAC},id=1)",
            "port-plugged",
            MAC,
        ),
        ("nova-compute", f"[instance: {SERVER}] Instance spawned successfully.", "instance-spawned", SERVER),
        ("ovn-controller", f"|00021|pinctrl(ovn_pinctrl0)|INFO|DHCPACK {MAC} 10.0.0.5", "guest-leased", MAC),
        ("ovn-controller", f"|binding|INFO|Claiming lport cr-lrp-{PORT} for this chassis.", "router-moved", PORT),
        (
            "halab-events",
            '|bfd(monitor5)|INFO|ovn-contro-0: BFD state change: (bfd.SessionState: up, bfd.LocalDiag: "No Diagnostic")'
            ' -> (bfd.SessionState: down, bfd.LocalDiag: "Control Detection Time Expired")',
            "gateway-silent",
            "",
        ),
        (
            "pacemakerd",
            "crit: Subdaemon pacemaker-controld[834] is unresponsive to IPC after 5 attempts and will now be killed",
            "daemon-unresponsive",
            "pacemaker-controld",
        ),
    ],
)
def test_the_lines_of_nova_ovn_and_pacemakerd_are_recognised(program: str, line: str, kind: str, subject: str) -> None:
    pattern, found = recognise(program, line)
    assert (pattern.kind, found) == (kind, subject)


def of(subject: str, at: float, kind: str, node: str = "compute-2") -> NodeEvent:
    return NodeEvent(at, node, kind, "", subject, (tenants(subject),))


def seconds(until: float, events: Iterable[NodeEvent], *own: Event, needs: tuple[str, ...] = NEEDS) -> dict[str, float]:
    """A probe, by default the canary's, fails from the fault at 5 s on."""
    operations = requests(0.1, until + 5, lambda _, start: None if 5 <= round(start, 1) < until else start)
    track = Track("instance", tuple(operations), needs=needs)
    logs = Logs(tuple(events), timers=in_force(derive(load(ROOT, "collapsed"))))
    history = History({"instance": track}, (Event(5, Kind.INJECT, ""), *own), logs)
    return {phase.name: round(phase.seconds, 1) for phase in totals(phases(history, "instance"))}


FENCING = (
    NodeEvent(9, "controller-1", "monitor-failed", "", services=("compute-1",)),
    NodeEvent(12, "controller-1", "remote-silent", ""),
    NodeEvent(12.5, "controller-1", "fenced", ""),
)


def evacuation(server: str, mac: str) -> list[NodeEvent]:
    return [
        of(server, 14, "instance-leaving", "controller-2"),
        of(server, 18, "instance-scheduled"),
        of(mac, 25, "port-plugged"),
        of(server, 28, "instance-spawned"),
        of(mac, 36, "guest-leased"),
    ]


def test_an_evacuation_is_divided_at_the_canary_s_own_events() -> None:
    others = [replace(event, at=event.at + 0.7) for event in evacuation("other", "other")]
    assert seconds(37, (*FENCING, *evacuation(SERVER, MAC), *others), Event(36.8, Kind.UNDO, "")) == {
        "Pacemaker's monitor notices": 4,
        "the cluster tries the silent node again": 3,
        "fencing": 0.5,
        "the evacuator turns to nova": 1.5,
        "nova chooses a compute": 4,
        "the port moves there": 7,
        "nova spawns the instance": 3,
        "the guest boots": 8,
        UNEXPLAINED: 1,
    }


def test_a_router_s_failover_is_put_on_bfd_and_ovn() -> None:
    events = (NodeEvent(6, "controller-2", "gateway-silent", ""), of(PORT, 6.4, "router-moved", "controller-2"))
    assert seconds(6.4, events) == {"BFD waits for the silent chassis": 1.0, "OVN moves the router": 0.4}


def test_no_cause_is_stated_that_no_event_supports() -> None:
    undone = Event(37, Kind.UNDO, "")
    assert seconds(37, FENCING, undone) == {UNEXPLAINED: 32}
    assert seconds(37, (*FENCING, *evacuation("other", "other"))) == {UNEXPLAINED: 32}
    assert seconds(7, [NodeEvent(7, "controller-2", "backend-down", "", services=("neutron",))]) == {UNEXPLAINED: 2}
    assert seconds(37, (), undone) == {"nothing takes over until the fault ends": 32}


def test_the_wait_for_a_hung_coordinator_is_put_neither_on_galera_nor_on_the_election() -> None:
    moments = (
        (7, "ring-formed"),
        (7.5, "galera-suspected"),
        (7.7, "galera-primary"),
        (39, "daemon-unresponsive"),
        (39.5, "controller-elected"),
        (39.7, "fencing-requested"),
        (40, "fenced"),
        (41, "vip-started"),
        (41.1, "galera-primary"),
    )
    events = [NodeEvent(at, "controller-1", kind, "") for at, kind in moments]
    assert seconds(41.1, events, needs=()) == {
        "pacemakerd waits for its hung daemon": 34,
        "Pacemaker elects a controller": 0.5,
        "Pacemaker decides": 0.2,
        "fencing": 0.3,
        "the VIP starts elsewhere": 1,
        UNEXPLAINED: 0.1,
    }


def test_a_line_of_open_vswitch_counts_from_its_own_stamp_and_not_from_the_journal_s() -> None:
    line = (
        '1970-01-01T00:00:06.250Z|1|bfd|INFO|a: BFD state change: (a: up, b) -> (c: "Control Detection Time Expired")'
    )
    times = {"__REALTIME_TIMESTAMP": 6_400_000, "__MONOTONIC_TIMESTAMP": 400_000}
    after = reading.Answer(f"journal {json.dumps({'_BOOT_ID': 'a', 'MESSAGE': line, **times})}", 0.0)
    (event,) = reading.events(derive(load(ROOT, "instances")), "compute-1", reading.Answer("", 0.0), after, str)
    assert (event.kind, event.at) == ("gateway-silent", 6.25)
