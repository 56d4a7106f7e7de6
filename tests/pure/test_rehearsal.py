"""A rehearsal's points, its refusals, and its findings in a history."""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from halab import children
from halab.components.plan import plan
from halab.components.upgrade.steps import by_phase
from halab.errors import RefusedError
from halab.fault.history import History, Operation, Outcome, Track
from halab.fault.measure import pressure
from halab.fault.measure.harm import Interval
from halab.upgrade import checks, findings, observer, points, rehearsal, target, way_back
from halab.upgrade.findings import Timeline
from tests.pure.support.releases import Project, upgraded

BEGINNINGS = {"staging": 0.0, "expand": 10.0, "keystone": 20.0, "afterwards": 30.0}


def track(name: str, harmed: Callable[[float], bool], outcome: Outcome = Outcome.FAILED, took: float = 0.01) -> Track:
    """Two requests a second for 40 s."""
    operations = [
        Operation(n, n / 2, n / 2 + took, outcome, None, "status 500")
        if harmed(n / 2)
        else Operation(n, n / 2, n / 2 + 0.01)
        for n in range(80)
    ]
    return Track(name, tuple(operations))


def judged(*tracks: Track, fault: Interval | None = None, failures: dict[str, str] | None = None) -> dict:
    history = History({item.name: item for item in tracks})
    return {phase.name: phase for phase in findings.phases(history, Timeline(BEGINNINGS, fault, failures or {}))}


def test_an_upgrade_in_which_every_request_succeeds_passes() -> None:
    phases = judged(track("token", lambda at: False))
    assert [(phase.began, phase.lost) for phase in phases.values()] == [(at, {"token": 0}) for at in (0, 10, 20, 30)]
    assert findings.verdict(list(phases.values())).state == "pass"


def test_failed_requests_fail_the_first_phase_that_has_them_and_count_in_each() -> None:
    phases = judged(track("token", lambda at: 15 <= at < 22))
    assert [phase.lost["token"] for phase in phases.values()] == [0, 5, 2, 0]
    verdict = findings.verdict(list(phases.values()))
    assert (verdict.state, verdict.evidence) == ("fail", "in the phase expand: token failed for 5.0 s (status 500)")


def test_one_server_that_is_not_created_fails_the_phase_in_which_it_was_asked_for() -> None:
    phases = judged(track("token", lambda at: False), track("server", lambda at: at == 19, Outcome.UNKNOWN, took=8))
    assert {name: phase.problem for name, phase in phases.items() if phase.problem} == {
        "expand": "1 of 20 servers failed (status 500)"
    }
    assert phases["expand"].created == {"server": 19}


def test_a_step_that_fails_fails_its_phase() -> None:
    phases = judged(track("token", lambda at: False), failures={"keystone": "it did not start"})
    assert findings.verdict(list(phases.values())).evidence == "in the phase keystone: it did not start"


def test_what_the_fault_costs_is_shown_but_fails_nothing() -> None:
    requests = track("token", lambda at: 21 <= at < 25)
    fault = Interval(21, 28)
    phases = judged(requests, fault=fault)
    assert (phases["keystone"].lost, phases["keystone"].problem) == ({"token": 4}, "")
    assert [name for name, phase in phases.items() if phase.under_fault] == ["keystone"]
    history = History({"token": requests})
    assert findings.missed(history, Timeline(BEGINNINGS, fault, {})) == ()
    assert findings.missed(history, Timeline(BEGINNINGS, None, {})) == ("token",)


@pytest.mark.parametrize(
    ("outcome", "load", "fails"),
    [(Outcome.UNKNOWN, 1.0, False), (Outcome.UNKNOWN, 0.5, True), (Outcome.FAILED, 1.0, True)],
)
def test_a_saturated_host_excuses_only_missing_answers(outcome: Outcome, load: float, fails: bool) -> None:
    samples = Track(pressure.TRACK, tuple(Operation(n, n, n + 1, value=load) for n in range(40)), probe=False)
    phase = judged(track("token", lambda at: 12 <= at < 15, outcome, took=2), samples)["expand"]
    assert (bool(phase.problem), phase.lost["token"] >= 3, phase.saturated) == (fails, True, 10 * (load == 1))


@pytest.mark.parametrize(
    ("running", "state"),
    [({"2026.1": ["a"]}, "pass"), ({"2025.1": ["a"], "2026.1": ["b"]}, "fail"), ({}, "unknown")],
)
def test_the_end_of_an_upgrade_needs_the_new_release_in_every_service(running: dict, state: str) -> None:
    assert checks.only("2026.1", {"glance": {"2026.1": ["a"]}, "keystone": running}).state == state


def test_a_project_is_mixed_after_its_first_api_and_nova_after_its_first_compute() -> None:
    known = points.points(by_phase(plan(upgraded("instances"))))
    first, second = (f"upgrade-keystone.api@controller-{n}" for n in (1, 2))
    assert known["keystone.mixed"] == points.Point(before=second, last=first)
    assert known["nova.mixed"].last == "upgrade-nova.admit-compute-1@controller-1"


def test_a_single_keystone_is_never_mixed() -> None:
    assert "keystone.mixed" not in points.points(by_phase(plan(upgraded("trial"))))


@pytest.mark.parametrize(
    ("release", "until", "fault", "at", "rule"),
    [
        ("2027.1", "", "", "", "RELEASE: '2027.1': one of 2025.1, 2026.1, 2026.2"),
        ("2025.1", "", "", "", "runs it already"),
        ("2026.2", "", "", "", "the path is 2025.1 → 2026.1 → 2026.2"),
        ("2026.1", "keystone.mixd", "", "", "--until: 'keystone.mixd': did you mean keystone.mixed"),
        ("2026.1", "nova", "", "", "this upgrade has checks, expand, keystone, keystone.mixed"),
        ("2026.1", "", "vip-owner-off", "", "each needs the other"),
        ("2026.1", "", "", "expand", "each needs the other"),
        ("2026.1", "expand", "vip-owner-off", "glance", "does not come by there"),
    ],
)
def test_a_bad_rehearsal_is_refused_and_the_file_stays(
    tmp_path: Path, state: Path, release: str, until: str, fault: str, at: str, rule: str
) -> None:
    project = Project(tmp_path, state)
    deployed = project.up("").as_deployed()
    text = project.file.read_text()
    with pytest.raises(RefusedError, match=rule):
        rehearsal._plan(deployed, release, until, fault, at)
    assert project.file.read_text() == text


def test_the_release_is_written_into_the_file_and_its_comments_stay(tmp_path: Path, state: Path) -> None:
    project = Project(tmp_path, state)
    deployed = project.up("release: 2025.1  # for now").as_deployed()
    before = project.file.read_text()
    target.write_release(deployed, "2026.1")
    assert project.file.read_text() == before.replace("2025.1", "'2026.1'")


def test_a_server_is_asked_for_while_each_drained_compute_restarts() -> None:
    steps = by_phase(plan(upgraded("instances")))["nova"]
    assert points.with_mixed_computes(steps) == {"upgrade-nova.compute@compute-1", "upgrade-nova.compute@compute-2"}
    only_compute = [step for step in steps if "compute-2" not in step.name]
    assert points.with_mixed_computes(only_compute) == set()


def test_the_snapshot_before_an_upgrade_gets_a_number_if_its_name_is_taken() -> None:
    saved: list[SimpleNamespace] = []
    cloud: Any = SimpleNamespace(
        snapshots=lambda: saved, snapshot=lambda name: saved.append(SimpleNamespace(name=name))
    )
    names = [way_back.save(cloud, "2026.1") for _ in range(3)]
    assert names == ["before-2026.1", "before-2026.1-2", "before-2026.1-3"]


def test_the_steps_of_the_child_are_heard_and_its_output_is_logged(
    tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = "from halab.access import patient; patient._tell('failed', 'a@b', 'no room'); print('over')"
    start = children.start
    monkeypatch.setattr(children, "start", lambda _, **options: start([sys.executable, "-c", program], **options))
    heard: list[tuple[str, ...]] = []
    log = tmp_path / "log"
    with observer.running_up(Project(tmp_path, state).up(""), (), log, lambda *step: heard.append(step)) as child:
        assert child.wait(60) == 0
    assert heard == [("failed", "a@b", "no room")]
    assert log.read_text() == "over\n"
