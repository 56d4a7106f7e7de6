"""The program that keeps a VM's time, with the kernel behind this machine's loopback as the host."""

from __future__ import annotations

import os
import time
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace

import pytest

from halab.components.cluster.files import keep_time

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="ICMP needs a raw socket")
HOST = "127.0.0.1"


@dataclass
class Guest:
    """Its clock is `error` seconds ahead of this machine's, and its hardware clock `lag` seconds behind."""

    error: float = 0.0
    lag: float = 0.9
    steps: list[float] = field(default_factory=list)

    def time(self) -> float:
        return time.time() + self.error

    def set_time(self, _clock: int, seconds: float) -> None:
        self.error = seconds - time.time()
        self.steps.append(self.error)

    def hardware_time(self) -> int:
        return int(time.time() - self.lag)


@pytest.fixture
def guest(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Guest:
    made = Guest()
    clocks = SimpleNamespace(time=made.time, clock_settime=made.set_time, monotonic=time.monotonic, CLOCK_REALTIME=0)
    monkeypatch.setattr(keep_time, "time", clocks)
    monkeypatch.setattr(keep_time, "hardware_time", made.hardware_time)
    monkeypatch.setattr(keep_time, "HOLD_FOLDER", str(tmp_path))
    return made


@pytest.mark.parametrize("error", [-3 * keep_time.DAY - 7, -0.9, 0.5, 600])
@pytest.mark.parametrize("lag", [0.0, 0.99])
def test_a_wrong_clock_is_set_whatever_the_hardware_clock_s_lag_is(guest: Guest, error: float, lag: float) -> None:
    guest.error, guest.lag = error, lag
    keep_time.compare(HOST, 1.0)
    assert abs(guest.error) < 0.25
    guest.error = error
    assert keep_time.set_once(HOST)
    assert abs(guest.error) < 0.25


def test_a_clock_that_is_right_is_never_stepped(guest: Guest) -> None:
    guest.error = 0.05
    keep_time.compare(HOST, 1.0)
    assert guest.steps == []


def test_a_fault_s_jump_is_left_alone(guest: Guest, tmp_path: Path) -> None:
    guest.error = 600
    (tmp_path / f"{keep_time.HOLD_PREFIX}fault").touch()
    keep_time.compare(HOST, 1.0)
    assert guest.steps == []


def test_without_a_reply_only_a_pause_is_corrected_by_the_lag_that_was_last_seen(
    guest: Guest, monkeypatch: pytest.MonkeyPatch
) -> None:
    guest.lag = 30  # The node's own lab host has a wrong clock.
    lag = keep_time.compare(HOST, 1.0)
    monkeypatch.setattr(keep_time, "ask", lambda *_: None)
    assert keep_time.compare(HOST, lag) == lag
    assert guest.steps == []
    guest.error = -10
    keep_time.compare(HOST, lag)
    assert abs(guest.error) < 1.25
    assert not keep_time.set_once(HOST)


def test_a_late_reply_corrects_only_what_it_proves(guest: Guest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(keep_time, "ask", lambda *_: keep_time.Reading(time.time() + 0.2, time.monotonic(), 0.2))
    assert keep_time.compare(HOST, 1.0) == 1.0
    assert guest.steps == []


@pytest.mark.parametrize(("since_midnight", "day"), [(0.4, 1), (keep_time.DAY - 0.4, 0)])
def test_around_midnight_the_date_is_the_nearest(since_midnight: float, day: int) -> None:
    for hardware in (keep_time.DAY - 1, keep_time.DAY):
        assert keep_time.with_date(since_midnight, hardware) == day * keep_time.DAY + since_midnight
