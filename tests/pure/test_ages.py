"""Ages, and which stacks are old enough to go."""

from __future__ import annotations

import random
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from halab.admission.ages import older_than, since, told
from halab.admission.known import Condition, condition
from halab.admission.survey import Row, prunable
from halab.errors import RefusedError
from halab.stack.record import Record


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("90m", 5400),
        ("12h", 43200),
        ("7d", 604800),
        ("2w", 1209600),
        (" 0d ", 0),
    ],
)
def test_ages_are_read(text: str, expected: int) -> None:
    assert older_than(text) == expected


@pytest.mark.parametrize("text", ["7", "-1d", "d", "", "1.5d", "1y", "1d2h"])
def test_what_is_no_age_is_refused_with_what_one_looks_like(text: str) -> None:
    with pytest.raises(RefusedError, match=rf"^--older-than: '{text}': an age like 90m, 12h, 7d or 2w is needed$"):
        older_than(text)


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [(59, "0 min"), (3599, "59 min"), (7200, "2 h"), (86400, "1 d"), (90000, "1 d 1 h"), (None, "-")],
)
def test_ages_are_told(seconds: float | None, expected: str) -> None:
    assert told(seconds) == expected


def test_an_age_counts_from_the_record_and_is_never_negative() -> None:
    now = datetime(2026, 11, 21, 12, tzinfo=UTC)
    assert since("2026-11-21T11:00:00Z", now) == 3600
    assert since("2026-11-21T13:00:00Z", now) == 0
    assert since("2026-11-21T11:00:00", now) == 3600
    assert since("", now) is None


def row(name: str, age: float | None, state: Condition, file: str = "") -> Row:
    return Row(name, "collapsed", "me", "", age, state, 0, 0, 0, 0, 0, "embedded", file, "/state")


def test_only_what_is_older_goes_oldest_first_and_nothing_that_is_being_changed() -> None:
    rng, states = random.Random(5), (Condition.UP, Condition.DOWN, Condition.BUSY)
    for _ in range(300):
        stacks = [
            row(f"s{index}", rng.choice([None, rng.randint(0, 100)]), rng.choice(states), rng.choice(["", "own.yaml"]))
            for index in range(rng.randint(0, 8))
        ]
        plain, with_files = prunable(stacks, 50, files=False), prunable(stacks, 50, files=True)
        old = [one for one in stacks if (one.age or 0) > 50]
        assert set(plain) == {one for one in old if one.condition is Condition.UP}
        assert set(with_files) - set(plain) == {one for one in old if one.condition is Condition.DOWN and one.file}
        assert [one for one in with_files if one.condition is Condition.UP] == plain
        found = [one.age or 0 for one in with_files]
        assert found == sorted(found, reverse=True)


def test_a_stack_that_was_destroyed_goes_whatever_its_age_unless_a_command_changes_it() -> None:
    busy = condition(None, busy=True, running=0, traces=True, destroyed=True)
    stacks = [row("unknown", None, Condition.DESTROYED), row("young", 5.0, Condition.DESTROYED), row("busy", 5.0, busy)]
    assert [one.name for one in prunable(stacks, 50, files=False)] == ["young", "unknown"]


def test_the_age_of_a_stopped_stack_counts_from_its_stop() -> None:
    stacks = [replace(row(name, 900.0, Condition.STOPPED), stopped=ago) for name, ago in (("lately", 5), ("long", 60))]
    assert [stack.name for stack in prunable(stacks, 50, files=False)] == ["long"]


WELL = Record("embedded", "embedded", {}, "2026-11-21T11:00:00Z", "me", "2026-11-20T11:00:00Z", "2026-11-21T10:00:00Z")


@pytest.mark.parametrize(
    ("record", "busy", "running", "traces", "expected"),
    [
        (None, False, 0, False, Condition.DOWN),
        (None, False, 0, True, Condition.INTERRUPTED),
        (Record(), False, 0, True, Condition.INTERRUPTED),
        (None, True, 0, True, Condition.BUSY),
        (Record("embedded"), False, 3, True, Condition.INTERRUPTED),
        (Record("embedded", built="2026-11-21T10:00:00Z"), False, 3, True, Condition.UP),
        (WELL, False, 6, True, Condition.VERIFIED),
        (WELL, False, 0, True, Condition.STOPPED),
        (WELL, True, 6, True, Condition.BUSY),
    ],
)
def test_the_state_of_a_stack(
    record: Record | None, busy: bool, running: int, traces: bool, expected: Condition
) -> None:
    assert condition(record, busy=busy, running=running, traces=traces) is expected
    gone = condition(record, busy=busy, running=0, traces=traces, destroyed=True)
    assert gone is (Condition.BUSY if busy else Condition.DESTROYED)
