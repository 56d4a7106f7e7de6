"""Phases cover what events account for and no more, and every node's events land on the scenario's clock."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from halab.components.model.topology import Topology, derive
from halab.components.variant import load
from halab.components.variant.own import Settings
from halab.fault import Event, History, Track, store
from halab.fault.explain import patterns, reading
from halab.fault.explain.phases import UNEXPLAINED, phases, totals
from halab.fault.explain.reading import Answer
from halab.fault.explain.rules import RULES, UNDONE
from halab.fault.explain.timers import in_force
from halab.fault.history import Kind, Logs, NodeEvent
from halab.fault.measure.harm import harm_of
from halab.fault.workloads.rpc import config
from halab.project import ROOT
from tests.pure.support.fault_harm import requests

COLLAPSED = derive(load(ROOT, "collapsed"))
ORIGIN = datetime(2030, 12, 31, 23, 59, 50, tzinfo=UTC).timestamp()
GALERA = ("galera",)
FAILOVER = (
    NodeEvent(5.8, "b", "token-lost", ""),
    NodeEvent(6.8, "b", "ring-formed", ""),
    NodeEvent(7.3, "c", "fencing-requested", ""),
    NodeEvent(7.4, "c", "fenced", ""),
    NodeEvent(7.9, "b", "vip-started", "", services=GALERA),
)


def with_settings(settings: object) -> Topology:
    return replace(COLLAPSED, stack=replace(COLLAPSED.stack, settings=Settings().read(settings)))


def outage(until: float, events: Iterable[NodeEvent], topology: Topology = COLLAPSED) -> History:
    """The database fails from the fault at 5 s on."""
    operations = requests(0.1, until + 5, lambda _, start: None if 5 <= round(start, 1) < until else start)
    track = Track("database", tuple(operations), needs=GALERA)
    return History({"database": track}, (Event(5, Kind.INJECT, ""),), Logs(tuple(events), timers=in_force(topology)))


def seconds(history: History) -> dict[str, float]:
    return {phase.name: round(phase.seconds, 1) for phase in totals(phases(history, "database"))}


def test_a_failover_is_divided_at_its_events_and_the_rest_is_unexplained() -> None:
    assert seconds(outage(9, FAILOVER)) == {
        "corosync waits for the token": 0.8,
        "corosync agrees on the members": 1.0,
        "Pacemaker decides": 0.5,
        "fencing": 0.1,
        "the VIP starts elsewhere": 0.5,
        UNEXPLAINED: 1.1,
    }


def test_the_dependency_that_recovered_last_gets_the_seconds() -> None:
    slow_galera = (
        NodeEvent(7.0, "b", "galera-suspected", "", services=GALERA),
        NodeEvent(12.0, "b", "galera-primary", "", services=GALERA),
    )
    assert seconds(outage(12, (*FAILOVER, *slow_galera))) == {
        "Galera waits for the silent member": 2.0,
        "Galera agrees on the members": 5.0,
    }


@pytest.mark.parametrize(("excluded", "phase"), [(20, "HAProxy's checks fail"), (45, UNEXPLAINED)])
def test_a_single_failure_long_before_a_hung_backend_is_excluded_is_put_on_the_checks(
    excluded: float, phase: str
) -> None:
    assert seconds(outage(6, [NodeEvent(excluded, "b", "backend-down", "", services=GALERA)])) == {phase: 1.0}


def test_events_of_other_services_and_a_timer_that_is_far_too_short_explain_nothing() -> None:
    other = NodeEvent(8.9, "b", "backend-down", "", services=("glance",))
    assert seconds(outage(9, [other])) == {UNEXPLAINED: 4.0}
    late = NodeEvent(35, "b", "vrrp-master", "", services=GALERA)
    assert seconds(outage(35, [late]))[UNEXPLAINED] > 25


@pytest.mark.parametrize(
    ("delay", "phase"), [(4, "oslo.messaging reconnects"), (0.1, "oslo.messaging dials a broker that does not answer")]
)
def test_a_setting_gets_no_wait_that_is_much_longer_than_its_value(delay: float, phase: str) -> None:
    topology = with_settings({"openstack": {"oslo_messaging_rabbit": {"kombu_reconnect_delay": delay}}})
    events = (NodeEvent(6, "b", "broker-unreachable", ""), NodeEvent(10, "b", "broker-reconnected", ""))
    assert seconds(outage(10, events, topology))[phase] == 4


@pytest.mark.parametrize(
    ("settings", "key"),
    [({}, "timers.token"), ({"corosync": {"totem": {"token": 3000}}}, "settings.corosync.totem.token")],
)
def test_a_phase_names_the_key_that_is_in_force(settings: object, key: str) -> None:
    first, second, *_ = phases(outage(9, FAILOVER, with_settings(settings)), "database")
    assert (first.setting, second.setting) == (key, key)


def test_every_rule_speaks_of_known_events_and_timers() -> None:
    kinds, timers = {*patterns.TOPICS, UNDONE}, {"", *in_force(COLLAPSED)}
    for kind, rules in RULES.items():
        for rule in rules:
            assert {kind, *rule.after} <= kinds
            assert rule.timer in timers


@pytest.mark.parametrize(("name", "setting"), [("collapsed", "timers.token"), ("keepalived", "timers.haproxy_check")])
def test_phases_cover_four_fifths_of_the_database_s_outage_in_a_recorded_run(name: str, setting: str) -> None:
    history = store.load(ROOT / f"tests/pure/fixtures/node-lost-{name}.history.jsonl")
    for probe in (track.name for track in history.tracks.values() if track.probe):
        assert sum(phase.seconds for phase in phases(history, probe)) == pytest.approx(
            harm_of(history, probe).lost, abs=0.02
        )
    named = [phase for phase in phases(history, "database") if phase.explained]
    assert sum(phase.seconds for phase in named) >= 0.8 * harm_of(history, "database").lost > 1
    assert setting in {phase.setting for phase in named}


def journal(boot: str, realtime: float, monotonic: float, message: object, program: str = "halab-events") -> str:
    fields = {"_BOOT_ID": boot, "SYSLOG_IDENTIFIER": program, "MESSAGE": message}
    stamps = {"__REALTIME_TIMESTAMP": str(int(realtime * 1e6)), "__MONOTONIC_TIMESTAMP": str(int(monotonic * 1e6))}
    return f"journal {json.dumps(fields | stamps)}"


def read(*lines: str, ahead: float = 0.0, later_ahead: float = 0.0) -> list[NodeEvent]:
    before = Answer("boot first\nrunning keystone\n", ORIGIN + ahead)
    after = Answer("\n".join(lines), ORIGIN + later_ahead)
    return list(reading.events(COLLAPSED, "a", before, after, lambda text: text.replace("hunter2", "[secret]")))


def test_events_are_on_the_scenario_s_clock_despite_an_offset_a_jump_and_a_restart() -> None:
    lost = "[TOTEM ] A processor failed"
    events = read(
        journal("first", ORIGIN + 30 + 1, 101, lost),
        journal("first", ORIGIN + 30 + 2 + 7200, 102, lost),
        journal("second", ORIGIN - 4 + 3, 1, lost),
        ahead=30,
        later_ahead=-4,
    )
    assert [event.at for event in events] == [1, 2, 3]


@pytest.mark.parametrize(("node_time", "offset"), [(100.5, 0), (131, 30), (70, -30)])
def test_a_clock_that_may_agree_with_the_host_s_is_taken_to_agree(node_time: float, offset: float) -> None:
    assert reading.offset(node_time, asked=100, answered=101) == offset


def test_a_file_s_line_counts_once_and_keeps_its_own_stamp_only_where_the_journal_lacks_it() -> None:
    forwarded = "2030-12-31 23:59:52 0 [Note] WSREP: New COMPONENT: primary = yes"
    events = read(
        journal("first", ORIGIN + 2.25, 5, forwarded),
        f"file {forwarded}",
        "file 2031-01-01  0:00:05 0 [Note] WSREP: Shifting JOINED -> SYNCED (TO: 410)",
        "file Jan 01 00:00:06 [106] a corosync notice  [TOTEM ] A new membership (3e9.1e) was formed.",
        'journal {"MESSAGE": "torn',
    )
    assert [(event.at, event.kind) for event in events] == [
        (2.25, "galera-primary"),
        (15.5, "galera-synced"),
        (16.5, "ring-formed"),
    ]


def test_a_line_is_masked_and_loses_its_control_characters() -> None:
    message = list(b"\x1b[31m[error] login with hunter2\x07 failed\x1b[0m")
    (event,) = read(journal("first", ORIGIN, 1, message, "rabbitmq"))
    assert (event.kind, event.text) == ("error", "[error] login with [secret] failed")


@pytest.mark.parametrize(("unit", "kind"), [("keystone", "unit-failed"), ("keystone-trust-flush", "error")])
def test_only_a_unit_that_was_running_can_fail_as_a_daemon(unit: str, kind: str) -> None:
    message = f"{unit}.service: Main process exited, code=exited, status=1/FAILURE"
    assert [event.kind for event in read(journal("first", ORIGIN, 1, message, "systemd"))] == [kind]


@pytest.mark.parametrize(("pid", "expected"), [(7, {"keystone": 3}), (8, {"keystone": 5, "glance": 1})])
def test_haproxy_s_retries_count_from_the_start_of_the_scenario_or_of_its_process(pid: int, expected: object) -> None:
    def answer(pid: int, keystone: int) -> Answer:
        lines = (
            f"Pid: {pid}",
            "",
            "# pxname,svname,wretr,wredis",
            f"keystone,BACKEND,0,{keystone}",
            "glance,BACKEND,1,1",
        )
        return Answer("".join(f"haproxy {line}\n" for line in lines), 0)

    assert reading.retries(answer(7, 2), answer(pid, 5)) == expected


def test_the_rpc_probe_takes_nova_s_settings_for_messaging_but_keeps_its_own_queues() -> None:
    settings = {
        "openstack": {"oslo_messaging_rabbit": {"kombu_reconnect_delay": 4, "heartbeat_rate": 2, "hostname": "x"}},
        "nova": {"oslo_messaging_rabbit": {"heartbeat_rate": 5}, "DEFAULT": {"rpc_conn_pool_size": 9, "debug": True}},
        "keystone": {"oslo_messaging_rabbit": {"heartbeat_rate": 7}},
    }
    lines = config(with_settings(settings), "rabbit://probe").splitlines()
    assert {"kombu_reconnect_delay = 4", "heartbeat_rate = 5", "rpc_conn_pool_size = 9", "hostname = halab"} <= {*lines}
    assert not [line for line in lines if line.startswith(("debug", "kombu_reconnect_delay = 0"))]
    timer = in_force(with_settings(settings))["reconnect"]
    assert (timer.key, timer.value) == ("settings.openstack.oslo_messaging_rabbit.kombu_reconnect_delay", "4")


@pytest.mark.parametrize(
    ("line", "errors", "is_sent"),
    [
        ("2030-01-01 00:00:00.1 9 ERROR oslo.messaging [-] AMQP server on a:5671 is unreachable", False, True),
        (
            "2030-01-01 00:00:00.1 9 ERROR oslo.messaging     log('AMQP server on %s is unreachable')",
            False,
            False,
        ),
        ("2030-01-01 00:00:00 0 [Note] WSREP: Shifting PRIMARY -> JOINER", False, True),
        ("first line\nServer startup complete", False, True),
        ("Started ssh.service - OpenBSD Secure Shell server.", False, True),
        ("Not Started ssh.service", False, False),
        ("2030-01-01 00:00:00.1 9 CRITICAL keystone [None req-1] Unhandled error", True, True),
        ("2030-01-01 00:00:00.1 9 ERROR keystone   File '[error]', line 1", True, False),
    ],
)
def test_a_node_sends_the_known_lines_but_searches_no_traceback(line: str, errors: bool, is_sent: bool) -> None:
    assert bool(re.search(patterns.any_of(errors=errors), line)) == is_sent
