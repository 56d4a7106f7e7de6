"""On which clouds a scenario starts."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from halab import status
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.errors import HalabError
from halab.fault import scenario
from tests.pure.status_answers import OFF, ROOT, edit, healthy

TOPOLOGY = derive(load(ROOT, "collapsed"))


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scenario.undo, "replay_interrupted", lambda connection: False)
    monkeypatch.setattr(scenario, "_CHECKS", 0)


def report(queued: int = 0, off: str = "") -> status.Report:
    answers = healthy(TOPOLOGY)
    edit(answers, "haproxy", "glance,BACKEND,0", f"glance,BACKEND,{queued}", "controller-2")
    return status.report(TOPOLOGY, answers | ({off: OFF} if off else {}), {})


def prepare(reports: list[status.Report]) -> None:
    """Each poll takes the next report off the list."""
    scenario.prepare(SimpleNamespace(name="c", connection=None, topology=TOPOLOGY, status=lambda: reports.pop(0)))


def test_it_waits_for_a_queue_to_empty() -> None:
    reports = [report(queued=3), report(queued=1), report()]
    prepare(reports)
    assert reports == []


def test_it_does_not_start_while_a_queue_stays(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scenario, "_BACKLOG", 0)
    with pytest.raises(HalabError, match="3 requests wait in HAProxy's queue; no fault was injected"):
        prepare([report(queued=3), report()])


def test_any_other_trouble_refuses_it_at_once() -> None:
    with pytest.raises(HalabError, match=r"compute-1.*no fault was injected"):
        prepare([report(queued=3, off="compute-1"), report()])
