"""The test that `fault explore` writes takes the very steps that its trial took."""

from __future__ import annotations

import ast
import random
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import halab.fault
from halab.backend.kinds import NodeKind
from halab.fault import standard, workloads
from halab.fault.explore import playing, writing
from halab.fault.explore.plan import Plan, planned
from halab.fault.explore.schedule import Harm, Role, Schedule, Step
from halab.fault.explore.space import MOMENTS, Agenda, continuations
from tests.pure.standins.hypervisor import StandIn
from tests.pure.support.faults import EXAMPLE, stand_in, with_extensions


@pytest.fixture
def notes(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    """Scenarios and their judgement only take notes."""
    taken: list[object] = []

    class Noted:
        def __init__(self, cloud: StandIn, clients: object, seed: int) -> None:
            self.cloud = cloud
            taken.append(("scenario", clients, seed))

        def __enter__(self) -> Noted:
            return self

        def __exit__(self, *error: object) -> None:
            taken.append("end")

        @contextmanager
        def inject(self, fault: object) -> Iterator[None]:
            taken.append(("inject", str(fault)))
            yield
            taken.append(("undo", str(fault)))

        def wait_event(self, kind: str, timeout: float) -> object:
            taken.append((kind, timeout))
            return SimpleNamespace(node="controller-2")

        def sleep(self, seconds: float) -> None:
            taken.extend([("sleep", seconds)] if seconds else [])

        def wait_recovered(self, timeout: float) -> None:
            taken.append(("recovered", timeout))

    def report(run: Noted, outage: float | None = None, majority: bool = True) -> object:
        taken.append(("report", outage, majority))
        return SimpleNamespace(ok=True)

    monkeypatch.setattr(playing, "Scenario", Noted)
    monkeypatch.setattr(halab.fault, "Scenario", Noted)
    monkeypatch.setattr(standard, "clients", lambda cloud, victims, canary=None: [*dict.fromkeys(victims), canary])
    monkeypatch.setattr(workloads, "canary", lambda cloud: nullcontext("the canary"))
    monkeypatch.setattr(standard, "operate", lambda run, timeout: taken.append(("operate", timeout)))
    monkeypatch.setattr(standard, "report", report)
    return taken


def schedules(cloud: StandIn) -> list[Schedule]:
    """All single faults, and some longer schedules."""
    chance = random.Random(1)
    singles = list(iter(Agenda(cloud.topology, (), 0).take, None))
    moments = [(kind, overlaps) for kind in MOMENTS for overlaps in (True, False)]
    pairs = [chance.choice(list(continuations(single, moments))) for single in singles]
    return [*singles, *pairs, *(chance.choice(list(continuations(pair, moments))) for pair in pairs)]


def run_written(plan: Plan, cloud: StandIn) -> None:
    names: dict[str, Any] = {}
    exec(writing.test_file("mine", plan, 7, ["A remark."]), names)
    names[writing.test_name(plan.schedule)](cloud)


@pytest.mark.parametrize("stack", ["collapsed", "keepalived", "endpoint", "instances"])
def test_a_written_test_takes_the_steps_of_its_trial(stack: str, state: Path, notes: list[object]) -> None:
    cloud = stand_in(stack, state)
    for schedule in schedules(cloud):
        plan = planned(schedule, cloud.topology, NodeKind.CONTAINERS, 15)
        victims = playing.prepare(cloud, plan)
        with playing.canary(cloud, plan) as canary:
            playing.play(playing.scenario(cloud, victims, 7, canary), plan, victims)
        played = notes.copy()
        notes.clear()
        run_written(plan, cloud)
        assert notes == played
        notes.clear()


def test_a_written_test_injects_the_fault_of_an_extension_as_its_trial_did(state: Path, notes: list[object]) -> None:
    cloud = with_extensions(state, EXAMPLE)
    single = Agenda(cloud.topology, (), 0, named=["glance-hang"]).take()
    assert single is not None
    for schedule in (single, *continuations(single, [("galera-donor", True)])):
        plan = planned(schedule, cloud.topology, NodeKind.CONTAINERS, 15)
        victims = playing.prepare(cloud, plan)
        playing.play(playing.scenario(cloud, victims, 7), plan, victims)
        played = notes.copy()
        notes.clear()
        run_written(plan, cloud)
        assert notes == played
        assert played[1] == ("inject", "glance-api on controller-3 stopped by SIGSTOP")
        notes.clear()


def test_no_two_schedules_share_a_file(state: Path) -> None:
    cloud = stand_in("collapsed", state)
    moments = [(kind, overlaps) for kind in MOMENTS for overlaps in (True, False)]
    longest = list(continuations(schedules(cloud)[len(schedules(cloud)) // 2], moments))
    distinct = {*schedules(cloud), *longest}
    assert len({writing.test_name(schedule) for schedule in distinct}) == len(distinct)


QUOTES = [f"a{quotes}; import os; {quotes}" for quotes in ('"' * count for count in range(1, 8))]


@pytest.mark.parametrize("value", [*QUOTES, '""a', "ends with \\", "\\N{x} \\" * 40, 'a"' * 200, "ä\x00\r"])
def test_a_setting_s_value_stays_text_in_the_written_test(value: str) -> None:
    plan = Plan((Step("database", Harm.KILL, Role.ALL),), 100, None, majority=False, operator=False)
    module = ast.parse(writing.test_file("mine", plan, 0, [value]))
    assert [type(node) for node in module.body] == [ast.Expr, ast.Import, *[ast.ImportFrom] * 2, ast.FunctionDef]
