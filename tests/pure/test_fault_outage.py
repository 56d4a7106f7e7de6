"""When an outage begins and ends, with requests that overlap."""

from __future__ import annotations

import random

import pytest

from halab.fault import Operation, Outcome
from halab.fault.measure.outage import latency, outages, summary


def recorded(text: str, first: float = -2.0) -> list[Operation]:
    """A request each half second: `.` is answered after 0.25 s, and `x` fails after 0.25 s."""
    starts = ((first + 0.5 * n, mark) for n, mark in enumerate(text))
    return [
        Operation(n, at, at + 0.25, *((Outcome.OK,) if mark == "." else (Outcome.FAILED, None, "refused")))
        for n, (at, mark) in enumerate(starts)
    ]


@pytest.mark.parametrize(
    ("trace", "expected"),
    [
        ("........", []),
        ("....xxxx......", [(0.0, 2.25, 4)]),
        ("....xx..xx...", [(0.0, 3.25, 4)]),
        ("....xx...xx...", [(0.0, 1.25, 2), (2.5, 3.75, 2)]),
        ("....xx...x", [(0.0, 1.25, 2), (2.5, None, 1)]),
        ("x..x....", []),
    ],
)
def test_an_outage_lasts_from_the_first_failed_request_to_the_first_answer_after_the_last(
    trace: str, expected: list[tuple[float, float | None, int]]
) -> None:
    assert [(one.start, one.end, one.failures) for one in outages(recorded(trace))] == expected


def test_a_request_under_way_at_the_fault_counts_from_the_fault() -> None:
    operations = [Operation(1, -0.4, 1.6, Outcome.UNKNOWN, error="reset"), Operation(2, 1.5, 1.6)]
    assert [(one.start, one.end, one.problem) for one in outages(operations)] == [(0.0, 1.6, "reset")]


@pytest.mark.parametrize("waits", [False, True], ids=["lost", "answered late"])
def test_any_outage_is_timed_to_a_tenth_of_a_second_although_each_failure_takes_two(waits: bool) -> None:
    chance = random.Random(31)
    for _ in range(200):
        back, phase = chance.uniform(2.5, 30), chance.uniform(0, 0.1)
        operations = []
        for n in range(-10, 350):
            at = n / 10 + phase
            if at < 0 or at >= back or (waits and back - at < 2):
                operations.append(Operation(n, at, max(at, back if at >= 0 else at) + 0.001))
            else:
                operations.append(Operation(n, at, at + 2, Outcome.UNKNOWN, error="no answer"))
        assert summary(operations, 0.0).outage == pytest.approx(back, abs=0.102)


def test_a_summary_has_the_longest_outage_the_total_and_both_latencies() -> None:
    found = summary(recorded("....xx...xxx...", first=8.0), fault=10.0)
    assert (found.outage, found.total, found.failures, found.over, found.asked) == (1.75, 3.0, 5, True, 11)
    assert (found.before.median, found.during.worst) == (0.25, 0.25)


def test_an_outage_that_is_not_over_lasted_until_the_last_request_ended() -> None:
    found = summary(recorded("....xxxx"), fault=0.0)
    assert (found.outage, found.over) == (1.75, False)


def test_without_any_answer_there_is_no_latency() -> None:
    assert latency(recorded("xxx")).median is None
