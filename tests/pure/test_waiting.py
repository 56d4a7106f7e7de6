"""How long up, recover and a restore wait for a cloud, on a clock of the test's own."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from types import SimpleNamespace

import pytest

from halab.status import NodeAnswer, Reason, Report, waiting
from halab.status.model import Trouble
from halab.status.polling import pacing

Course = Callable[[float], tuple[Reason, ...]]


def waited(course: Course, monkeypatch: pytest.MonkeyPatch, slowdown: int = 1) -> tuple[int, bool]:
    """Seconds, and whether the cloud was healthy then. `course`: its causes by the second."""
    clock = [0.0]

    async def sleep(seconds: float) -> None:
        clock[0] += seconds

    async def ask() -> tuple[Mapping[str, NodeAnswer], Report]:
        return {}, Report("a", (), (), (), (), (), tuple(Trouble("", reason) for reason in course(clock[0])))

    monkeypatch.setattr("halab.host.waiting.time", SimpleNamespace(monotonic=lambda: clock[0]))
    monkeypatch.setattr(asyncio, "sleep", sleep)
    report = asyncio.run(waiting.settled(ask, slowdown))
    return int(clock[0]), report.healthy


def test_a_cloud_is_awaited_while_it_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    stages = [(Reason.NODE_UNREACHABLE,), (Reason.NO_PRIMARY,), (Reason.NOT_SYNCED,), ()]
    assert waited(lambda now: stages[int(now // 100)], monkeypatch) == (300, True)


def test_a_node_in_standby_is_not_awaited_for_long(monkeypatch: pytest.MonkeyPatch) -> None:
    assert waited(lambda now: (Reason.STANDBY,), monkeypatch) == (15, False)
    assert waited(lambda now: (Reason.STANDBY,), monkeypatch, slowdown=20) == (300, False)


def test_a_node_that_boots_is_awaited_beside_one_in_standby(monkeypatch: pytest.MonkeyPatch) -> None:
    booting = (Reason.STANDBY, Reason.NODE_UNREACHABLE)
    assert waited(lambda now: booting if now < 60 else booting[:1], monkeypatch) == (75, False)


def test_a_service_that_keeps_restarting_does_not_prolong_the_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    assert waited(lambda now: (Reason.STARTING if now // 5 % 2 else Reason.UNIT_FAILED,), monkeypatch) == (125, False)


def test_slow_nodes_are_awaited_although_nothing_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pacing, "patience", lambda *_: 2400.0)
    assert waited(lambda now: (Reason.STARTING,) if now < 1000 else (), monkeypatch) == (1000, True)
