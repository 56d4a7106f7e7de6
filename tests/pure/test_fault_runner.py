"""Requests overlap, time out, and end as ok, failed or unknown."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

import pytest

from halab.fault import FailedError, StoppedError
from halab.fault.runner import Pace, reason
from halab.host.waiting import wait_for
from tests.pure.support.fault_runner import running


def test_a_request_that_hangs_delays_no_other_and_keeps_the_probe_from_being_steady() -> None:
    answer = threading.Event()
    with running(lambda n: n == 1 and answer.wait(), Pace(0.01, 0.01, 600)) as (runner, recorded):
        assert wait_for(lambda: len(recorded) > 5, 60)
        assert 1 not in [operation.n for operation in recorded]
        assert not runner.steady(0.0, 0.01)
        answer.set()
        assert wait_for(lambda: runner.steady(0.0, 0.01), 60)


def test_a_probe_is_steady_although_later_requests_always_overtake_earlier_ones() -> None:
    with running(lambda n: time.sleep(n % 2 / 2), Pace(0.02, 0.02, 600)) as (runner, _):
        assert wait_for(lambda: runner.steady(0.0, 0.1), 20)


@pytest.mark.parametrize(("invoke", "expected"), [(lambda n: n, True), (lambda n: 1 / 0, False)])
def test_the_first_request_of_a_rare_probe_decides_its_baseline(
    invoke: Callable[[int], object], expected: bool
) -> None:
    with running(invoke, Pace(600, 600, 600)) as (runner, recorded):
        assert wait_for(lambda: recorded, 60)
        assert runner.has_baseline(5) is expected
        assert not runner.has_baseline(601)


def test_a_timeout_is_recorded_once_as_unknown_and_hanging_requests_are_bounded() -> None:
    answer = threading.Event()
    with running(lambda n: answer.wait(), Pace(0.001, 0.001, 0.2), concurrency=3) as (_, recorded):
        assert wait_for(lambda: len(recorded) == 3, 60)
        answer.set()
        assert wait_for(lambda: len(recorded) > 3, 60)
    assert [(one.n, one.outcome, one.error) for one in recorded[:3]] == [
        (n, "unknown", "no answer within 0.2 s") for n in (1, 2, 3)
    ]
    assert len({operation.n for operation in recorded}) == len(recorded)


@pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (FailedError("503"), "failed"),
        (ConnectionRefusedError(), "failed"),
        (TimeoutError(), "unknown"),
        (KeyError(), "unknown"),
    ],
)
def test_only_a_request_that_certainly_had_no_effect_has_failed(error: Exception, outcome: str) -> None:
    def invoke(n: int) -> None:
        raise error

    with running(invoke, Pace(600, 600, 600)) as (runner, recorded):
        assert wait_for(lambda: recorded, 60)
    assert (recorded[0].outcome, runner.steady(0.0, 0.0)) == (outcome, False)


def test_a_costly_workload_hurries_at_an_injection_and_while_it_fails() -> None:
    def invoke(n: int) -> None:
        if n < 4:
            raise FailedError

    with running(invoke, Pace(600, 0.05, 600)) as (runner, recorded):
        assert wait_for(lambda: any(operation.ok for operation in recorded), 60)
        assert not wait_for(lambda: len(recorded) > 8, 0.5)
        before = len(recorded)
        runner.hurry()
        assert wait_for(lambda: len(recorded) > before, 60)


def test_a_workload_that_spares_the_victim_hurries_only_after_the_injection() -> None:
    with running(lambda n: None, Pace(600, 0.05, 600), spares_victim=True) as (runner, recorded):
        assert wait_for(lambda: recorded, 60)
        runner.hurry()
        assert not wait_for(lambda: len(recorded) > 1, 0.2)
        runner.hurry(injected=True)
        assert wait_for(lambda: len(recorded) > 1, 60)


def test_a_workload_whose_requests_hang_sends_fewer() -> None:
    answer = threading.Event()
    with running(lambda n: answer.wait(), Pace(0.2, 0.01, 0.05)) as (_, recorded):
        assert wait_for(lambda: len(recorded) > 2, 60)
        answer.set()
    assert recorded[2].start - recorded[1].start >= 0.399


def test_a_workload_that_stops_itself_sends_nothing_more() -> None:
    def invoke(n: int) -> None:
        raise StoppedError("the password was refused")

    with running(invoke, Pace(0.5, 0.5, 600)) as (runner, _):
        runner.join()
        assert runner.stopped == "the password was refused"


def test_stopping_waits_for_the_requests_under_way() -> None:
    began, answer = threading.Event(), threading.Event()
    with running(lambda n: began.set() or answer.wait(), Pace(600, 600, 600)) as (runner, recorded):
        began.wait()
        runner.stop()
        answer.set()
        runner.join()
        assert [operation.ok for operation in recorded] == [True]


def test_a_reason_is_one_line() -> None:
    assert reason(TimeoutError("timed out")) == "no answer in time"
    assert reason(ValueError("a\nb")) == "a b"
