"""In what order a cloud is verified, kept and fenced, and when it may go to pieces by that."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console

from components.topology import Topology
from halab.embedded.engine.events import Summary
from halab.snapshot import golden
from halab.snapshot.store import Place
from halab.stack.hypervisors import Choice
from halab.stack.timing import RunTimes
from halab.stack.workspace import Workspace
from halab.up import fencing
from halab.up.acceptance import accept
from halab.up.fence_proof import targets
from halab.up.options import UpOptions
from halab.up.report import Accepted, Built, Parts
from halab.verify import Finding, Report
from halab.verify import command as verify

GOLDEN = Place(Path("/state/golden/ab"), "", True)
DONE = Summary({}, (), (), 1.0)
NOTHING, CHANGED = Built(DONE, None, None), Built(DONE, RunTimes((), 2), None)
VERIFIED = "2026-01-01T00:00:00Z"


class Played:
    """`story`: what was done to the cloud, in order. `room`: for a golden cloud; `stuck`: does not come back."""

    def __init__(self, workspace: Workspace) -> None:
        self.workspace, self.story = workspace, list[str]()
        self.works, self.room, self.stuck = True, True, ""

    def ask(self, workspace: Workspace, console: Console) -> Report:
        self.story.append("verify")
        workspace.note(verified=VERIFIED if self.works else "")
        return Report("collapsed", (Finding("token", self.works, "", 1.0),))

    def keep(self, workspace: Workspace, choice: Choice, console: Console, *, anew: bool) -> Place | None:
        self.story.append("keep anew" if anew else "keep")
        return GOLDEN if self.room else None

    @contextmanager
    def returning(self, workspace: Workspace, choice: Choice, place: Place, console: Console) -> Iterator[None]:
        assert place == GOLDEN
        yield
        self.story.append("bring back")

    def prove(
        self, workspace: Workspace, nodes: tuple[str, ...], console: Console, kept: Place | None, *, disposable: bool
    ) -> dict[str, float]:
        self.story.append(f"fence {len(nodes)}{'' if disposable else ' that come back'}")
        return {node: 8.0 for node in nodes if node != self.stuck}

    def accept(self, built: Built, source: Place | None = None, **options: Any) -> Accepted:
        choice = Choice(True, "", "")
        return accept(self.workspace, UpOptions(**options), choice, built, source, Parts(), Console(quiet=True))


@pytest.fixture
def played(collapsed: Topology, state: Path, monkeypatch: pytest.MonkeyPatch) -> Played:
    found = Played(Workspace(Path(), collapsed, state))
    monkeypatch.setattr(verify, "ask", found.ask)
    monkeypatch.setattr(fencing, "prove", found.prove)
    monkeypatch.setattr(golden, "keep", found.keep)
    monkeypatch.setattr(golden, "returning", found.returning)
    return found


def test_a_new_cloud_is_verified_and_kept_then_fenced_and_brought_back(played: Played) -> None:
    found = played.accept(CHANGED)
    assert found.ok
    assert found.kept == GOLDEN
    everyone = targets(played.workspace.topology)
    assert found.proof.keys() == set(everyone)
    assert played.story == ["verify", "keep anew", f"fence {len(everyone)}", "bring back"]


@pytest.mark.parametrize("why", ["--no-golden", "--no-verify", "no room"])
def test_what_nothing_could_bring_back_has_to_come_back_by_itself(played: Played, why: str) -> None:
    played.room = why != "no room"
    played.accept(CHANGED, golden=why != "--no-golden", verify=why != "--no-verify")
    again = [] if why == "--no-verify" else ["verify"]
    count = len(targets(played.workspace.topology))
    assert played.story[-1 - len(again) :] == [f"fence {count} that come back", *again]


def test_of_a_cloud_in_use_only_the_new_nodes_are_fenced_and_it_works_on(played: Played) -> None:
    *others, _ = targets(played.workspace.topology)
    played.workspace.note(fenced=dict.fromkeys(others, 8.0), used=VERIFIED)
    assert played.accept(CHANGED).ok
    assert played.story == ["verify", "keep", "fence 1 that come back", "verify"]


def test_a_cloud_that_was_handed_over_and_never_fenced_may_be_in_use_and_loses_nothing(played: Played) -> None:
    played.workspace.hand_over()
    # as an up that changes something has it by then
    played.workspace.note(built="", verified="")
    assert played.accept(CHANGED).ok
    count = len(targets(played.workspace.topology))
    assert played.story == ["verify", "keep", f"fence {count} that come back", "verify"]


@pytest.mark.parametrize("begun", [False, True])
def test_a_golden_cloud_that_came_back_is_fenced_as_far_as_it_was_not_and_comes_back_again(
    played: Played, begun: bool
) -> None:
    first, *others = targets(played.workspace.topology)
    played.workspace.note(verified=VERIFIED, fenced={first: 8.0} if begun else {})
    assert played.accept(NOTHING, GOLDEN).ok
    assert played.story == [f"fence {len(others) + (not begun)}", "bring back"]


def test_what_was_fenced_once_is_not_again(played: Played) -> None:
    played.workspace.note(
        verified=VERIFIED, fenced=dict.fromkeys(targets(played.workspace.topology), 8.0), used=VERIFIED
    )
    assert played.accept(NOTHING, GOLDEN).ok
    assert played.story == []
    assert played.accept(CHANGED).ok
    assert played.story == ["verify", "keep"]


def test_a_cloud_that_does_not_work_is_neither_kept_nor_fenced(played: Played) -> None:
    played.works = False
    assert not played.accept(CHANGED).ok
    assert played.story == ["verify"]


def test_one_vm_that_cannot_be_fenced_fails_the_up_of_a_cloud_that_is_back_as_it_was(played: Played) -> None:
    played.stuck = "compute-1"
    assert not played.accept(CHANGED).ok
    assert played.story[-1] == "bring back"
