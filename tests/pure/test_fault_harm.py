"""Lost service has the size of the harm, and cannot shrink when service gets worse."""

from __future__ import annotations

import os
import random
import time
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace

import pytest

from halab.fault import FailedError, History, Operation, Outcome, Track, result
from halab.fault.history import Event, Kind
from halab.fault.measure import pressure
from halab.fault.measure.harm import harm
from halab.fault.nodes import observers
from halab.fault.runner import Pace, Runner, Workload, staggered, stopwatch
from halab.host.waiting import wait_for
from tests.pure.support.fault_harm import requests
from tests.pure.support.fault_runner import running


def random_history(chance: random.Random) -> list[Operation]:
    operations, start = [], 0.0
    failing = chance.choice((0, 0.1, 0.5, 0.9))
    for number in range(chance.randint(1, 40)):
        start += chance.choice((0, 0.1, 0.5, chance.expovariate(1)))
        seconds = chance.choice((0.01, chance.uniform(0, 1), chance.uniform(0, 3)))
        outcome = chance.choice((Outcome.FAILED, Outcome.UNKNOWN)) if chance.random() < failing else Outcome.OK
        operations.append(Operation(number, start, start + seconds, outcome))
    return operations


@pytest.mark.parametrize("seed", range(10))
def test_neither_a_further_failure_nor_a_later_answer_ever_lowers_a_measure(seed: int) -> None:
    chance, raised = random.Random(seed), 0
    for _ in range(30):
        operations = random_history(chance)
        since, usual = chance.uniform(0, operations[-1].start), chance.choice((0, 0.1, 0.5))
        before = harm(operations, since, usual)
        for place, operation in enumerate(operations):
            failed = replace(operation, outcome=chance.choice((Outcome.FAILED, Outcome.UNKNOWN)))
            delayed = replace(operation, end=operation.end + chance.expovariate(1))
            for worse in (failed, delayed):
                after = harm([*operations[:place], worse, *operations[place + 1 :]], since, usual)
                assert after.lost >= before.lost - 1e-9
                assert after.span >= before.span - 1e-9
                assert after.lost <= after.span + 1e-9
                raised += after.lost > before.lost
    assert raised > 100


@pytest.mark.parametrize("seconds", [0.9, 1.5, 1.9, 8.0, 60.0])
@pytest.mark.parametrize(("interval", "usual"), [(0.1, 0.0), (0.25, 0.1), (0.25, 0.5)])
def test_a_full_stop_counts_whether_or_not_a_request_times_out(seconds: float, interval: float, usual: float) -> None:
    def answer(number: int, start: float) -> float:
        return usual + (5 + seconds if 5 <= start < 5 + seconds else start)

    measured = harm(requests(interval, seconds + 10, answer), 5, usual)
    assert measured.lost == pytest.approx(seconds, abs=interval)
    assert measured.span == pytest.approx(measured.lost)


@pytest.mark.parametrize("fate", [None, 1.5, 100.0], ids=["refused", "stalled", "timed out"])
@pytest.mark.parametrize("every", [2, 4, 10])
@pytest.mark.parametrize("interval", [0.1, 0.5])
def test_a_partial_outage_counts_by_its_share(fate: float | None, every: int, interval: float) -> None:
    def answer(number: int, start: float) -> float | None:
        if number % every or start >= 40:
            return start + 0.001
        return None if fate is None else start + fate

    measured = harm(requests(interval, 50, answer))
    assert measured.lost == pytest.approx(40 / every, rel=0.02)
    assert measured.span == pytest.approx(40, abs=every * interval)


def test_answers_within_half_a_second_of_the_usual_time_and_harm_before_the_fault_cost_nothing() -> None:
    assert harm(requests(0.5, 20, lambda _, start: start + 0.9), usual=0.5).lost == 0
    assert harm(requests(0.5, 20, lambda _, start: None if start < 5 else start), since=6).lost == 0
    assert harm([]).span == 0


def test_single_failures_do_not_change_the_pace_which_would_shrink_their_share() -> None:
    def invoke(n: int) -> None:
        if n % 4 in (2, 3):
            raise FailedError

    with running(invoke, Pace(0.05, 0.001, 600)) as (_, recorded):
        assert wait_for(lambda: len(recorded) > 8, 60)
    starts = sorted(operation.start for operation in recorded)
    assert min(later - earlier for earlier, later in pairwise(starts)) >= 0.049


@pytest.mark.parametrize("costly", [True, False])
def test_only_a_costly_workload_gives_way_on_a_saturated_host(costly: bool) -> None:
    workload = type("Load", (Workload,), {"invoke": lambda self, n: None, "costly": costly})()
    recorded: list[Operation] = []
    runner = Runner(workload, Pace(0.01, 0.01, 600), stopwatch(), recorded.append, lambda: 60_000)
    runner.start()
    assert wait_for(lambda: len(recorded) > (0 if costly else 3), 60)
    time.sleep(0.1)
    runner.stop()
    runner.join()
    assert (len(recorded) == 1) == costly
    assert [pressure.stretch(seconds) for seconds in (0, 3, 4, 8, 600)] == [1, 1, 2, 4, 4]


def test_costly_workloads_begin_one_after_the_other_within_a_second() -> None:
    cheap, costly = (type("Load", (Workload,), {"invoke": lambda self, n: None, "costly": c})() for c in (False, True))
    delays = staggered({"ping": cheap, "token": costly, "database": cheap, "login": costly})
    assert delays == {"ping": 0, "token": 0, "database": 0, "login": 0.5}
    recorded: list[Operation] = []
    runner = Runner(costly, Pace(600, 600, 600), stopwatch(), recorded.append)
    runner.start(0.1)
    assert wait_for(lambda: recorded, 60)
    runner.stop()
    runner.join()
    assert recorded[0].start >= 0.1


def under_pressure(saturated: range, failing: range) -> History:
    samples = (Operation(n, n + 1, n + 1, value=1.0 if n in saturated else 0.2) for n in range(60))
    logins = requests(1, 60, lambda number, start: None if number in failing else start)
    tracks = (Track("login", tuple(logins)), Track(pressure.TRACK, tuple(samples), probe=False))
    return History({track.name: track for track in tracks}, (Event(5, Kind.INJECT, "a fault"),))


@pytest.mark.parametrize(
    ("saturated", "failing", "starved"),
    [
        (range(0), range(10, 40), ""),
        (range(10, 25), range(10, 12), ""),
        (range(10, 25), range(10, 20), "login lost 10 s while this host's CPUs were saturated"),
        (range(10, 40), range(0), "this host's CPUs were saturated for 30 s"),
    ],
)
def test_a_run_is_starved_by_a_long_saturation_or_by_harm_that_only_a_saturation_explains(
    saturated: range, failing: range, starved: str
) -> None:
    explained = result.explanation(under_pressure(saturated, failing))
    assert explained["starved"].startswith(starved)
    assert bool(explained["starved"]) == bool(starved)
    assert explained["pressure"]["longest"] == len(saturated)


def test_one_calm_second_does_not_bring_the_full_rate_back_but_a_calm_host_does() -> None:
    count, factors = 0.0, []
    for sample in (*[1.0] * 60, 0.5, *[1.0] * 2, *[0.5] * 16):
        count = pressure.saturated_seconds(count, sample, 1.0)
        factors.append(pressure.stretch(count))
    assert (factors[2], factors[3], factors[60], factors[-1]) == (1, 2, 4, 1)


@pytest.mark.parametrize(("stolen", "expected"), [(0, 0.4), (0.3, 0.7), (0.8, 1.0)])
def test_the_time_that_a_hypervisor_steals_from_the_host_adds_to_its_pressure(
    stolen: float, expected: float, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def after(seconds: int) -> None:
        ticks = round(stolen * seconds * os.sysconf("SC_CLK_TCK") * (os.cpu_count() or 1))
        (tmp_path / "stat").write_text(f"cpu  1 2 3 4 5 6 7 {ticks} 9 10\n")
        (tmp_path / "cpu").write_text(f"some avg10=0.00 total={400_000 * seconds}\n")
        monkeypatch.setattr(observers, "time", SimpleNamespace(monotonic=lambda: seconds))

    monkeypatch.setattr(observers, "_STATISTICS", tmp_path / "stat")
    monkeypatch.setattr(observers, "_STALLED", tmp_path / "cpu")
    sampler = observers.CpuPressure()
    after(10)
    sampler.setup(None)
    after(12)
    assert sampler.invoke(1) == expected
