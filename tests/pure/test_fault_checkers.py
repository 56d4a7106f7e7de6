"""Every checker passes a sound history, fails a planted violation, and does not pass what was not observed."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from halab import Cloud
from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.errors import HalabError, NewerError, RefusedError
from halab.fault import (
    Event,
    History,
    Operation,
    Outcome,
    Report,
    Track,
    Verdict,
    checkers,
    experiment,
    result,
    standard,
    store,
)
from halab.fault.catalog import find
from halab.fault.history import Kind, Logs, NodeEvent, Timer
from halab.fault.verdict import Checker, judge
from halab.fault.watch import watched
from halab.stack.workspace import Workspace
from halab.verify.report import Finding
from tests.pure.support.faults import stand_in

MEMBERS = ("controller-1", "controller-2", "controller-3")
UNKNOWN, FAILED = Outcome.UNKNOWN, Outcome.FAILED
CACHE = {"projects": 2, "cached_for": 3}


def track(*values: Any, final: Any = None, step: float = 1.0, probe: bool = True) -> Track:
    """A request each `step` seconds, which takes half a step. An Outcome stands for a request without an answer."""
    operations = [
        Operation(
            n, n * step, (n + 0.5) * step, *((one, None, "no") if isinstance(one, Outcome) else (Outcome.OK, one))
        )
        for n, one in enumerate(values)
    ]
    return Track("", tuple(operations), probe, final)


def everywhere(value: Any, **others: Any) -> dict[str, Any]:
    return dict.fromkeys(MEMBERS, value) | {name.replace("_", "-"): other for name, other in others.items()}


def vips(*owners: str, step: float = 0.1) -> Track:
    return track(*({"galera": list(nodes), "keystone": ["a"]} for nodes in owners), step=step, probe=False)


def unread(found: Track) -> Track:
    return replace(found, final_error="no answer")


def events(*kinds: Kind | tuple[Kind, str]) -> tuple[Event, ...]:
    pairs = (kind if isinstance(kind, tuple) else (kind, "") for kind in kinds)
    return tuple(Event(1.0 + n, kind, str(kind), node) for n, (kind, node) in enumerate(pairs))


SOUND = {
    "power": track({}, probe=False),
    "vips": vips("a", "a", "", "", "b", "ab", "ab", "b"),
    "database": track(1, 2, UNKNOWN, UNKNOWN, 5, final=everywhere([1, 2, 3, 5])),
    "counter": track(1, 2, UNKNOWN, FAILED, 4, final=everywhere([4]), probe=False),
    "reads": track(["VIP", 0], ["a", 1], ["VIP", 2], ["a", 2], final=["VIP", "a"], probe=False),
    "message": track(0, UNKNOWN, UNKNOWN, 3, final=[0, 1, 3]),
    "port": track("id", final=[]),
    "instance": track("first", UNKNOWN, "first", final="ACTIVE"),
    "disk": track([1, "a"], UNKNOWN, [3, "c"], final={"1": "a", "3": "c"}),
    "hosts": track(["compute-1"], ["compute-1"], probe=False),
    # A copy that is three seconds old, and a change that took effect long after its timeout.
    "project": track([0, 0, 0], [0, 0, 0], UNKNOWN, [0, 1, 3], *[[1, 0, 0]] * 3, [0, 2, 7], final=CACHE, probe=False),
}
RECOVERY = events(Kind.INJECT, Kind.HEALTHY, Kind.RECOVERED)
RESTART = (Kind.RESTART, "compute-1")


def logged(*lines: tuple[str, str, str]) -> Logs:
    """Each line has a node, a kind and a text, and is about keystone's unit."""
    return Logs(tuple(NodeEvent(2.0, node, kind, text, "keystone") for node, kind, text in lines))


KILLED, SEGFAULT = "code=killed, status=9/KILL", "code=dumped, status=11/SEGV"
STOPPED = (("a", "unit-stopping", "Stopping"), ("a", "unit-died", KILLED))
ORDERLY = logged(("b", "unit-died", KILLED), *STOPPED, ("a", "monitor-failed", "for haproxy on a: Not running"))


def history(events: tuple[Event, ...] = RECOVERY, logs: Logs | None = ORDERLY, **planted: Track) -> History:
    return History({name: replace(found, name=name) for name, found in (SOUND | planted).items()}, events, logs)


CHECKERS: dict[str, Checker] = {
    "recovered": checkers.recovered,
    "no_lost_blocks": checkers.no_lost_blocks("disk"),
    "nobody_fenced": checkers.nobody_fenced,
    "only_fenced": checkers.only_fenced("b"),
    "single_vip_owner": checkers.single_vip_owner,
    "max_outage": checkers.max_outage("database", seconds=3),
    "max_lost": checkers.max_lost("database", seconds=3),
    "max_span": checkers.max_span("database", seconds=3),
    "no_crashes": checkers.no_crashes("b"),
    "no_stale_resources": checkers.no_stale_resources("project"),
    "no_lost_writes": checkers.no_lost_writes("database"),
    "no_lost_updates": checkers.no_lost_updates("counter"),
    "no_stale_reads": checkers.no_stale_reads("reads", "counter"),
    "delivered_once": checkers.delivered_once("message"),
    "nothing_stuck": checkers.nothing_stuck("port"),
    "single_instance_host": checkers.single_instance_host("hosts"),
    "instance_survived": checkers.instance_survived("instance", "hosts"),
}
VIOLATIONS: list[tuple[str, History, str]] = [
    ("recovered", history(events(Kind.INJECT, Kind.TIMEOUT)), "timeout"),
    ("recovered", history(events(Kind.INJECT, Kind.RECOVERED, Kind.STOPPED)), "stopped"),
    ("nobody_fenced", history(events(Kind.INJECT, (Kind.RESTART, "a"), Kind.RECOVERED)), "fenced: a"),
    ("only_fenced", history(events(Kind.INJECT, (Kind.RESTART, "a"), Kind.RECOVERED)), "fenced: a"),
    ("single_vip_owner", history(vips=vips("a", *["ab"] * 7, "b")), "VIP galera was held by a and b at once for 0.6 s"),
    ("max_outage", history(database=track(1, 2, *[FAILED] * 3, 6)), "an outage of 3.5 s; 3 s are allowed"),
    ("max_outage", history(database=track(1, *[UNKNOWN] * 5)), "an outage of 4.5 s"),
    ("max_lost", history(database=track(*[1, 2, 3, FAILED] * 4, 5)), "4.0 s of service were lost; 3 s are allowed"),
    ("max_span", history(database=track(1, FAILED, 3, 4, 5, FAILED, 7)), "the harm spanned 5.0 s"),
    ("no_crashes", history(logs=logged(("a", "unit-died", KILLED))), f"a: {KILLED}"),
    ("no_crashes", history(logs=logged(("a", "unit-failed", "code=exited, status=1/FAILURE"))), "status=1"),
    ("no_crashes", history(logs=logged(("b", "unit-died", SEGFAULT))), f"b: {SEGFAULT}"),
    ("no_crashes", history(logs=logged(STOPPED[0], ("a", "unit-started", "Started"), STOPPED[1])), KILLED),
    ("no_crashes", history(logs=logged(("a", "process-died", "pacemaker-fenced terminated with signal 6"))), "fenced"),
    ("no_crashes", history(logs=logged(("a", "monitor-failed", "for galera on a: Not running"))), "galera"),
    (
        "no_stale_resources",
        history(project=track([0, 0, 0], [0, 0, 1], *[[1, 0, 0]] * 4, [0, 0, 6], final=CACHE)),
        "project 0 read 0, 4 s after change 1 was acknowledged",
    ),
    ("no_lost_writes", history(database=track(1, 2, final=everywhere([1, 2], controller_3=[1]))), "3 lacks 1 of 2"),
    ("no_lost_writes", history(database=track(1, final=everywhere(None, controller_2=[]))), "controller-2 lacks"),
    ("no_lost_blocks", history(disk=track([1, "a"], [2, "b"], final={"1": "a", "2": ""})), "1 of 2 synced blocks"),
    ("no_lost_blocks", history(disk=track([1, "new"], final={"1": "old"})), "missing or differ: 1"),
    ("no_lost_updates", history(counter=track(1, 2, 2, UNKNOWN, final=everywhere([3]))), "both gave 2"),
    ("no_lost_updates", history(counter=track(1, 2, final=everywhere([2], controller_2=[1]))), "2 counts 1, not 2"),
    ("no_lost_updates", history(counter=track(1, UNKNOWN, 3, final=everywhere([2]))), "counts 2, not 3 to 3"),
    ("no_lost_updates", history(counter=track(1, FAILED, final=everywhere([2]))), "counts 2, not 1 to 1"),
    ("no_lost_updates", history(counter=track(1, final=everywhere([]))), "counts nothing"),
    ("no_stale_reads", history(reads=track(["a", 0], ["a", 1], ["b", 1], final=[])), "b returned 1 after 2 was"),
    ("delivered_once", history(message=track(0, 1, final=[0])), "2 messages confirmed, 1 lost, 0 repeated"),
    ("delivered_once", history(message=track(0, UNKNOWN, final=[0, 1, 1])), "0 lost, 1 repeated"),
    ("nothing_stuck", history(port=track("id", final=["port id: BUILD"])), "port id: BUILD"),
    ("single_instance_host", history(hosts=track(["a"], ["a", "b"], ["b"])), "it ran on a and b at once"),
    ("instance_survived", history(instance=track("first", "second", final="ACTIVE")), "was not restarted"),
    ("instance_survived", history(events(Kind.INJECT, RESTART, Kind.RECOVERED)), "not rebooted"),
    ("instance_survived", history(instance=track("first", final="ERROR")), "ERROR"),
    ("instance_survived", history(instance=track("first", UNKNOWN, final="ACTIVE")), "does not answer"),
]
UNOBSERVED: list[tuple[str, History]] = [
    ("recovered", history(events(Kind.INJECT, Kind.RECOVERED, Kind.INJECT))),
    ("nobody_fenced", history(power=track(UNKNOWN))),
    ("only_fenced", history(power=track(UNKNOWN))),
    ("single_vip_owner", history(vips=track(UNKNOWN))),
    ("single_vip_owner", history(vips=track({"galera": []}))),
    ("single_vip_owner", history(vips=vips("a", "a", step=11))),
    ("max_outage", history(database=track(1, 2, UNKNOWN))),
    ("max_outage", history(database=track(1))),
    ("max_lost", history(database=track(1, 2, UNKNOWN))),
    ("max_span", history(database=track(1))),
    ("no_crashes", history(logs=None)),
    ("no_crashes", history(logs=Logs(unread={"a": "a is shut off"}))),
    ("no_stale_resources", history(project=track(UNKNOWN, final=CACHE))),
    ("no_lost_writes", history(database=track(1, final=everywhere([1], controller_2=None)))),
    ("no_lost_blocks", history(disk=unread(SOUND["disk"]))),
    ("no_lost_blocks", history(disk=track(UNKNOWN, final={}))),
    ("no_lost_writes", history(database=unread(SOUND["database"]))),
    ("no_lost_writes", history(database=track(UNKNOWN, final=everywhere([])))),
    ("no_lost_updates", history(counter=track(1, final=everywhere([1], controller_2=None)))),
    ("no_stale_reads", history(reads=track(["VIP", 0], final=["VIP", "a"]))),
    ("delivered_once", history(message=unread(SOUND["message"]))),
    ("nothing_stuck", history(port=unread(SOUND["port"]))),
    ("single_instance_host", history(hosts=track([]))),
    ("single_instance_host", history(hosts=track(["a"], Outcome.UNKNOWN, Outcome.UNKNOWN))),
    ("instance_survived", history(hosts=track([]))),
]


def verdict(name: str, planted: History) -> Verdict:
    return judge(planted, [CHECKERS[name]]).verdicts[0]


@pytest.mark.parametrize(
    ("unanswered", "stale", "state"),
    [((0,), (8,), "pass"), ((1,), (8,), "fail"), ((4,), (8,), "fail"), ((0,), (8, 10), "fail")],
    ids=["of that project", "of another project", "after the change", "one for two reads"],
)
def test_an_unanswered_request_explains_one_old_value_that_it_can_have_read(
    unanswered: tuple[int, ...], stale: tuple[int, ...], state: str
) -> None:
    """A keystone that is stopped between its query and its cache stores the old value when it goes on."""
    requests = [UNKNOWN if n in unanswered else [n % 2, 0 if n in stale else n, n] for n in range(11)]
    judged = verdict("no_stale_resources", history(project=track(*requests, final=CACHE)))
    assert judged.state == state
    assert f"project 0 read 0, {stale[-1] - 2.5:.0f} s after change 2" in judged.evidence


def test_the_tables_have_every_checker() -> None:
    public = {name for name, found in vars(checkers).items() if getattr(found, "__module__", "") == checkers.__name__}
    public = {name for name in public - {"named", "lost_writes"} if not name.startswith("_")}
    assert public == {*CHECKERS} == {case[0] for case in VIOLATIONS} == {case[0] for case in UNOBSERVED}


@pytest.mark.parametrize("name", CHECKERS)
def test_a_sound_history_passes(name: str) -> None:
    assert verdict(name, history()).state == "pass"


@pytest.mark.parametrize(("name", "planted", "evidence"), VIOLATIONS, ids=[case[2] for case in VIOLATIONS])
def test_a_planted_violation_fails_and_is_named(name: str, planted: History, evidence: str) -> None:
    found = verdict(name, planted)
    assert found.state == "fail"
    assert evidence in str(found)


@pytest.mark.parametrize(("name", "planted"), UNOBSERVED, ids=[case[0] for case in UNOBSERVED])
def test_what_was_not_observed_is_unknown(name: str, planted: History) -> None:
    assert verdict(name, planted).state == "unknown"


def test_a_node_that_rebooted_by_itself_was_not_fenced() -> None:
    assert verdict("nobody_fenced", history(events(Kind.INJECT, (Kind.RESTART, "a"), (Kind.REBOOT, "a")))).ok


def test_an_instance_whose_compute_was_lost_must_have_rebooted() -> None:
    moved = history(events(Kind.INJECT, RESTART), instance=track("first", UNKNOWN, "second", final="ACTIVE"))
    assert verdict("instance_survived", moved).ok


@pytest.mark.parametrize(
    ("verdicts", "state"),
    [((True, True), "pass"), ((True, None), "unknown"), ((None, False, True), "fail"), ((), "unknown")],
)
def test_a_report_passes_only_if_every_verdict_does(verdicts: tuple[bool | None, ...], state: str) -> None:
    report = Report(tuple(map(Verdict, verdicts)))
    assert (report.state, report.ok, bool(report)) == (state, state == "pass", state == "pass")


def test_a_report_names_a_checker_after_its_function_and_reads_as_lines() -> None:
    def no_project_lost(history: History) -> Verdict:
        return Verdict(ok=False, evidence=["p1"])

    assert repr(judge(history(), [no_project_lost, CHECKERS["max_outage"]])).splitlines() == [
        "fail: no_project_lost: ['p1']",
        "pass: max_outage('database'): the longest outage was 2.5 s",
    ]


def test_a_mistyped_workload_is_refused_with_the_names_that_there_are() -> None:
    with pytest.raises(RefusedError, match="workload: 'sql': the history has power, vips, database"):
        judge(history(), [checkers.no_lost_writes("sql")])


def named_run(planted: History) -> dict[str, Any]:
    checks = standard.checks(planted.tracks, ["b"], may_fence=find("reboot").may_fence)
    return experiment.findings(planted, judge(planted, checks))


@pytest.mark.parametrize(
    ("fault", "victim", "ok"), [("freeze", "a", True), ("freeze", "b", False), ("all-reset", "b", False)]
)
def test_a_named_fault_fails_if_a_healthy_node_is_fenced(fault: str, victim: str, ok: bool) -> None:
    planted = history(events(Kind.INJECT, (Kind.RESTART, "a"), Kind.RECOVERED), Logs())
    assert judge(planted, standard.checks(planted.tracks, [victim], may_fence=find(fault).may_fence)).ok is ok


def test_a_watched_command_may_restart_any_node_and_kill_any_daemon() -> None:
    planted = history(events(Kind.INJECT, (Kind.RESTART, "a"), Kind.RECOVERED))
    assert judge(planted, standard.checks(planted.tracks, may_fence=watched(["replace"]).may_fence)).ok


def test_a_named_fault_passes_a_sound_history() -> None:
    found = named_run(history())
    assert [found[key] for key in ("ok", "verdict", "problem", "acknowledged", "lost")] == [True, "pass", "", 3, 0]


@pytest.mark.parametrize(
    ("planted", "evidence"),
    [case[1:] for case in VIOLATIONS if case[0] not in ("max_outage", "max_lost", "max_span", "nothing_stuck")],
)
def test_a_named_fault_fails_on_every_violation(planted: History, evidence: str) -> None:
    found = named_run(planted)
    assert (found["ok"], found["verdict"]) == (False, "fail")
    assert evidence in found["problem"]
    check = next(check for check in found["checks"] if evidence in check["evidence"])
    assert (check["ok"], check["verdict"]) == (False, "fail")


@pytest.mark.parametrize(("whole", "verdict"), [(True, "pass"), (False, "fail"), (None, "unknown")])
def test_the_verification_after_a_named_fault_is_a_verdict(
    whole: bool | None, verdict: str, collapsed: Topology, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def verify(cloud: Cloud, only: object) -> SimpleNamespace:
        if whole is None:
            raise HalabError("no node answers")
        return SimpleNamespace(findings=[Finding("galera: is whole", whole, "")])

    monkeypatch.setattr(Cloud, "verify", verify)
    cloud = Cloud(Workspace(state, collapsed, state))
    assert [one.state for one in standard.verified(cloud)] == [verdict]


def test_a_named_fault_counts_rows_that_any_member_lacks_and_none_for_an_unreadable_database() -> None:
    lacking = track(1, 2, 3, final=everywhere([1, 2, 3], controller_2=[2, 3], controller_3=[3]))
    assert named_run(history(database=lacking))["lost"] == 2
    for database in (unread(lacking), track(1, final=everywhere(None))):
        found = named_run(history(database=database))
        assert (found["ok"], found["verdict"], found["lost"]) == (False, "unknown", 0)


def test_a_named_fault_lists_what_is_stuck() -> None:
    assert named_run(history(port=track("id", final=["port id: BUILD"])))["stuck"] == ("port id: BUILD",)


def test_a_result_s_times_count_from_the_injection() -> None:
    happened = [Kind.BASELINE, Kind.INJECT, (Kind.RESTART, "a"), Kind.HEALTHY, Kind.UNHEALTHY, Kind.HEALTHY]
    found = result.timeline(history(events(*happened, Kind.OPERATOR, Kind.RECOVERED)))
    assert [found[key] for key in ("fenced", "well", "ended", "steady")] == [{"a": 1.0}, 4.0, 6.0, 2.5]
    assert (found["hands"], found["events"][0]) == (("operator",), (0.0, "inject"))
    assert list(found["probes"]) == ["database", "message", "port", "instance", "disk"]
    assert result.timeline(history(events(*happened, Kind.TIMEOUT)))["well"] is None


SAMPLE = """{"version":1,"workloads":{"sql":{"probe":true},"vips":{"probe":false}}}
{"workload":"sql","operation":{"n":2,"start":0.1,"end":0.2,"outcome":"ok","value":2,"error":""}}
{"workload":"sql","operation":{"n":1,"start":0.0,"end":2.0,"outcome":"unknown","value":null,"error":"no answer"}}
{"event":{"at":0.05,"kind":"inject","text":"a paused","node":""}}
{"workload":"sql","final":[2],"error":""}
"""


SAMPLE_2 = """{"version":2,"workloads":{"sql":{"probe":true,"usual":0.1,"needs":["galera"]}}}
{"origin":1800000000.5}
{"workload":"sql","operation":{"n":2,"start":0.1,"end":0.2,"outcome":"ok","value":2,"error":""}}
{"workload":"sql","operation":{"n":1,"start":0.0,"end":2.0,"outcome":"unknown","value":null,"error":"no answer"}}
{"event":{"at":0.05,"kind":"inject","text":"a paused","node":""}}
{"logs":{"events":[{"at":1.0,"node":"b","kind":"vip-started","text":"OK","subject":"galera","services":["galera"]}],\
"unread":{"a":"a is paused"},"timers":{"token":{"key":"timers.token","value":"800 ms","at_most":0.8}},\
"retries":{"keystone":3}}}
{"workload":"sql","final":[2],"error":""}
"""
OPERATIONS = (Operation(1, 0.0, 2.0, UNKNOWN, None, "no answer"), Operation(2, 0.1, 0.2, Outcome.OK, 2))
PAUSED = Event(0.05, Kind.INJECT, "a paused")


def test_a_history_of_format_1_opens_whole_and_is_measured_without_an_explanation(tmp_path: Path) -> None:
    (tmp_path / "h").write_text(SAMPLE)
    stored = store.load(tmp_path / "h")
    assert (stored["sql"], stored.events, stored.logs) == (Track("sql", OPERATIONS, True, [2]), (PAUSED,), None)
    assert not stored["vips"].probe
    (phase,) = result.explanation(stored)["phases"]["sql"]
    assert (phase["name"], phase["seconds"]) == ("unexplained", 0.15)


def test_a_history_is_written_in_format_2_and_read_back_in_the_order_of_its_requests(tmp_path: Path) -> None:
    sql = Track("sql", OPERATIONS, final_value=[2], usual=0.1, needs=("galera",))
    started = NodeEvent(1.0, "b", "vip-started", "OK", "galera", ("galera",))
    logs = Logs((started,), {"a": "a is paused"}, {"token": Timer("timers.token", "800 ms", 0.8)}, {"keystone": 3})
    writer = store.Writer(tmp_path / "h", [sql])
    writer.origin(1_800_000_000.5)
    for operation in reversed(OPERATIONS):
        writer.operation("sql", operation)
    writer.event(PAUSED)
    writer.logs(logs)
    writer.final("sql", {2})
    writer.close()
    assert (tmp_path / "h").read_text() == SAMPLE_2
    assert store.load(tmp_path / "h") == History({"sql": sql}, (PAUSED,), logs, 1_800_000_000.5)


def test_the_history_of_a_killed_run_opens_and_has_no_final_read(tmp_path: Path) -> None:
    (tmp_path / "h").write_text(SAMPLE[:-9])
    assert judge(store.load(tmp_path / "h"), [checkers.delivered_once("sql")]).state == "unknown"


@pytest.mark.parametrize(("text", "error"), [('{"version":3}\n', NewerError), ("", HalabError), ("[]\n", HalabError)])
def test_another_file_is_refused_in_one_line(tmp_path: Path, text: str, error: type[Exception]) -> None:
    (tmp_path / "h").write_text(text)
    with pytest.raises(error, match=str(tmp_path)):
        store.load(tmp_path / "h")


def test_a_history_that_lost_a_line_is_not_judged(tmp_path: Path) -> None:
    writer = store.Writer(tmp_path / "h", [Track("sql")])
    writer.operation("sql", Operation(1, 0.0, 0.1, value={(1, 2): 3}))
    with pytest.raises(HalabError, match="is incomplete"):
        writer.close()


@pytest.mark.parametrize("trouble", ["", "glance's endpoint is wrong"])
def test_a_named_fault_ends_with_the_health_check_that_goes_a_user_s_way(trouble: str) -> None:
    def wait_healthy(timeout: float) -> None:
        if trouble:
            raise HalabError(trouble)

    cloud = SimpleNamespace(connection=SimpleNamespace(kind=NodeKind.CONTAINERS), wait_healthy=wait_healthy)
    served = standard.serves_users(cloud)
    assert (served.ok, served.evidence) == (not trouble, trouble)


def test_the_standard_report_begins_with_what_failed_and_judges_lost_service_only_if_asked(state: Path) -> None:
    planted = history(events(Kind.INJECT, Kind.TIMEOUT))
    cloud = stand_in("collapsed", state)
    run = SimpleNamespace(
        cloud=cloud, history=planted, victims={"a", "b"}, check=lambda *checks: judge(planted, checks)
    )
    plain, limited = standard.report(run), standard.report(run, outage=15)
    states = [verdict.state for verdict in plain.verdicts]
    assert states == sorted(states, key=["fail", "unknown", "pass"].index)
    assert {"fail", "pass"} <= set(states)
    added = {verdict.name for verdict in limited.verdicts} - {verdict.name for verdict in plain.verdicts}
    assert "database: its clients are served" in added
