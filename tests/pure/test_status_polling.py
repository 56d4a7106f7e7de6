"""How often halab polls a cloud whose services are starting."""

import asyncio
import time
from collections.abc import Iterator
from itertools import repeat
from pathlib import Path
from types import SimpleNamespace

import pytest

from halab.components.model.topology import derive
from halab.components.variant import load
from halab.errors import HalabError
from halab.stack.connection.remote import RemoteError
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.status import NodeAnswer, Reason, Report, Trouble, command
from halab.status.answers import Reply
from halab.status.polling import pacing
from halab.status.polling.pacing import patience, pause
from halab.status.polling.poll import Poll, gentle_spacing, stretched
from tests.pure.status_answers import ROOT

ANSWERED, SILENT = NodeAnswer("running", {"up": "7"}), NodeAnswer("running", problem="no answer in time")


@pytest.mark.parametrize(("took", "seconds"), [(0.1, 0.5), (1.0, 2.0), (12.0, 24.0), (25.0, 30.0)])
def test_a_slow_node_gets_a_longer_rest_between_two_polls(took: float, seconds: float) -> None:
    assert pause(took, [ANSWERED, ANSWERED]) == seconds


def test_a_gentle_poll_starts_the_nodes_scripts_one_after_another(monkeypatch: pytest.MonkeyPatch) -> None:
    topology, starts = derive(load(ROOT, "collapsed")), []

    async def execute(node: str, script: str, timeout: float) -> None:
        starts.append(time.monotonic())
        raise RemoteError(node, "no answer")

    async def answer(*_: object) -> Reply:
        return Reply("answers")

    monkeypatch.setattr(Poll, "_through_vip", answer)
    monkeypatch.setattr(Poll, "_request", lambda *_: None)
    results = {
        name: {} for name in ("replies", "through_vip", "endpoints", "reporting", "listed", "stranded", "undecided")
    }
    apis = SimpleNamespace(poll=answer, deciders=None, **results)
    running, spacing = {node.name: "running" for node in topology.nodes}, gentle_spacing(cores=8)
    began = time.monotonic()
    asyncio.run(Poll(topology, SimpleNamespace(execute=execute), None, None, running, 1.0, spacing).collect(apis))
    assert spacing > 0
    assert len(starts) == len(running)
    assert all(start - began >= spacing * number for number, start in enumerate(starts))


def test_a_node_that_is_still_booting_is_polled_again_soon() -> None:
    assert pause(25.0, [ANSWERED, SILENT]) == 2.0


@pytest.mark.parametrize(("took", "seconds"), [(0.5, 600), (10.0, 1500), (24.0, 2400)])
def test_slow_nodes_are_awaited_longer_but_no_longer_than_a_unit_may_take_to_start(took: float, seconds: float) -> None:
    assert patience(600, took, [ANSWERED, ANSWERED]) == seconds


def test_a_node_that_does_not_answer_does_not_extend_the_wait() -> None:
    assert patience(600, 25.0, [ANSWERED, SILENT]) == 600


@pytest.mark.parametrize(("took", "seconds"), [(0.3, 5), (2.0, 20), (30.0, 75)])
def test_requests_to_slow_nodes_get_longer_but_not_because_a_program_hung(took: float, seconds: float) -> None:
    hung = NodeAnswer("running", {"crm timeout": ""}, seconds=100)
    assert stretched(5, [NodeAnswer("running", seconds=took), hung, hung, SILENT, SILENT]) == seconds


@pytest.mark.parametrize(
    ("polls", "reported"),
    [
        ([None], None),
        ([Reason.UNIT_STOPPED], Reason.UNIT_STOPPED),
        ([Reason.TIMEOUT, None], None),
        ([Reason.NOT_REPORTING, None], None),
        ([Reason.TIMEOUT, Reason.TIMEOUT], Reason.TIMEOUT),
    ],
)
def test_only_a_doubt_is_confirmed_by_a_second_poll(polls: list[Reason | None], reported: Reason | None) -> None:
    left = list(polls)

    async def ask() -> tuple[dict[str, NodeAnswer], Report]:
        problems = (Trouble("the cause", reason),) if (reason := left.pop(0)) else ()
        return {}, Report("collapsed", (), (), (), (), (), problems)

    assert (asyncio.run(pacing.confirmed(ask)).reason, left) == (reported, [])


@pytest.mark.parametrize(("reply", "polls"), [(Reply("answers"), 2), (Reply("refused", Reason.REQUEST_FAILED), 1)])
def test_a_node_that_misses_its_script_is_polled_again_if_its_services_answer(reply: Reply, polls: int) -> None:
    asked = []

    async def ask() -> tuple[dict[str, NodeAnswer], Report]:
        asked.append(NodeAnswer("running", problem="no answer within 10 s", replies={"memcached": reply}))
        return {"node": asked[-1]}, Report("collapsed", (), (), (), (), (), (Trouble("", Reason.NODE_UNREACHABLE),))

    asyncio.run(pacing.confirmed(ask))
    assert len(asked) == polls


def _wait(reasons: Iterator[Reason | None], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`until_healthy` on a cloud whose polls take ten seconds each, and find these reasons."""
    workspace, clock = Workspace(ROOT, derive(load(ROOT, "collapsed")), tmp_path), [0.0]
    Keys.create("collapsed", tmp_path)

    async def ask(*_: object) -> tuple[dict[str, NodeAnswer], Report]:
        clock[0] += 10
        problems = (Trouble("the cause", reason),) if (reason := next(reasons)) else ()
        return {"controller-1": SILENT}, Report("collapsed", (), (), (), (), (), problems)

    monkeypatch.setattr(command, "ask", ask)
    monkeypatch.setattr(pacing, "pause", lambda *_: 0)
    monkeypatch.setattr("halab.host.waiting.time", SimpleNamespace(monotonic=lambda: clock[0]))
    asyncio.run(command.until_healthy(workspace, 600))


def test_services_that_start_are_awaited_until_the_timeout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    _wait(iter([*[Reason.STARTING] * 50, Reason.FENCING_OFF, None]), tmp_path, monkeypatch)
    with pytest.raises(HalabError, match=r"waited 610 s for a healthy cloud, saw: the cause; next: \./halab logs"):
        _wait(repeat(Reason.STARTING), tmp_path, monkeypatch)


def test_a_setting_that_only_a_person_changes_is_not_awaited(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(HalabError, match=r"waited 40 s .* next: \./halab up --repair"):
        _wait(repeat(Reason.FENCING_OFF), tmp_path, monkeypatch)
