"""In what order a cloud is verified, kept and fenced, and when it may go to pieces by that."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from io import StringIO
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console

from halab.backend.interface import Backend
from halab.components.model.topology import Topology
from halab.embedded.engine.events import Summary
from halab.screen.progress import Reporter
from halab.snapshot import golden
from halab.snapshot.store import Snapshot
from halab.stack.parts import Parts
from halab.stack.timing import RunTimes
from halab.stack.workspace import Workspace
from halab.status import Health, Reason, ServiceLine, failures, waiting
from halab.status import Report as Seen
from halab.up import acceptance
from halab.up.acceptance import Acceptance
from halab.up.fence_proof import targets
from halab.up.options import UpOptions
from halab.up.report import Accepted, Built
from halab.verify import Finding, Report
from halab.verify import command as verify
from tests.backends import backend_of

GOLDEN = Snapshot(Path("/state/golden/ab"), "", True)
DONE = Summary({}, (), (), 1.0)
NOTHING, CHANGED = Built(DONE, None, None), Built(DONE, RunTimes((), 2), None)
SWITCHED_ON = replace(
    CHANGED,
    summary=replace(DONE, steps=(("update", "urn:pulumi:a::halab::libvirt:index/domain:Domain::a-domain", {}),)),
)
VERIFIED = "2026-01-01T00:00:00Z"
HEALTHY = Seen("collapsed", (), (), (), (), (), ())


def database(health: Health, reason: Reason) -> Seen:
    return replace(HEALTHY, services=(ServiceLine("galera", "Pacemaker", (), "as the test says", health, reason),))


class Played:
    """`story`: what was done to the cloud, in order. `room`: for a golden snapshot; `stuck`: does not come back."""

    def __init__(self, workspace: Workspace) -> None:
        self.workspace, self.story = workspace, list[str]()
        self.works, self.room, self.stuck = True, True, ""
        self.seen, self.said = HEALTHY, StringIO()
        workspace.mark_untouched()

    def in_use(self) -> None:
        self.workspace.note(verified=VERIFIED, fenced=dict.fromkeys(targets(self.workspace.topology), 8.0))
        self.workspace.hand_over()

    def look(self, workspace: Workspace, *, wait: bool = False) -> Seen:
        self.story.append("wait" if wait else "look")
        return self.seen

    def clear_history(self, workspace: Workspace) -> None:
        self.story.append("clear history")

    def ask(self, workspace: Workspace, reporter: Reporter, settling: float) -> Report:
        self.story.append("verify")
        workspace.note(verified=VERIFIED if self.works else "")
        return Report("collapsed", (Finding("token", self.works, "", 1.0),))

    def keep(self, workspace: Workspace, backend: Backend, reporter: Reporter, *, anew: bool) -> Snapshot | None:
        self.story.append("keep anew" if anew else "keep")
        return GOLDEN if self.room and workspace.untouched else None

    @contextmanager
    def returning(self, workspace: Workspace, backend: Backend, place: Snapshot, reporter: Reporter) -> Iterator[None]:
        assert place == GOLDEN
        yield
        self.story.append("bring back")

    def prove(
        self,
        workspace: Workspace,
        nodes: tuple[str, ...],
        reporter: Reporter,
        kept: Snapshot | None,
        *,
        disposable: bool,
    ) -> dict[str, float]:
        self.story.append(f"fence {len(nodes)}{'' if disposable else ' that come back'}")
        return {node: 8.0 for node in nodes if node != self.stuck}

    def accept(self, built: Built, source: Snapshot | None = None, **options: Any) -> Accepted:
        reporter = Reporter(Console(file=self.said))
        backend = backend_of(self.workspace)
        return Acceptance(self.workspace, backend, UpOptions(**options), Parts(), reporter).run(built, source)


@pytest.fixture
def played(collapsed: Topology, state: Path, monkeypatch: pytest.MonkeyPatch) -> Played:
    found = Played(Workspace(Path(), collapsed, state))
    monkeypatch.setattr(verify, "run", found.ask)
    monkeypatch.setattr(acceptance, "fence", found.prove)
    monkeypatch.setattr(golden, "keep", found.keep)
    monkeypatch.setattr(golden, "returning", found.returning)
    monkeypatch.setattr(waiting, "health", found.look)
    monkeypatch.setattr(failures, "clear_history", found.clear_history)
    monkeypatch.setattr(acceptance, "Connection", nullcontext)
    monkeypatch.setattr(acceptance, "connected", lambda workspace, work: work(None))
    return found


def test_a_new_cloud_is_verified_and_kept_then_fenced_and_brought_back(played: Played) -> None:
    found = played.accept(CHANGED)
    assert found.ok
    assert found.kept == GOLDEN
    everyone = targets(played.workspace.topology)
    assert found.proof.keys() == set(everyone)
    assert played.story == ["verify", "keep anew", "wait", f"fence {len(everyone)}", "bring back", "wait"]


@pytest.mark.parametrize("why", ["--no-golden", "--no-verify", "no room"])
def test_what_nothing_could_bring_back_has_to_come_back_by_itself(played: Played, why: str) -> None:
    played.room = why != "no room"
    played.accept(CHANGED, golden=why != "--no-golden", verify=why != "--no-verify")
    again = [] if why == "--no-verify" else ["wait", "verify"]
    count = len(targets(played.workspace.topology))
    assert played.story[-1 - len(again) :] == [f"fence {count} that come back", *again]


def test_of_a_cloud_in_use_only_the_new_nodes_are_fenced_and_it_works_on(played: Played) -> None:
    *others, _ = targets(played.workspace.topology)
    played.workspace.note(fenced=dict.fromkeys(others, 8.0), used=VERIFIED)
    assert played.accept(CHANGED).ok
    assert played.story == ["verify", "wait", "keep", "fence 1 that come back", "wait", "verify"]


def test_a_cloud_that_was_handed_over_and_never_fenced_may_be_in_use_and_loses_nothing(played: Played) -> None:
    played.workspace.hand_over()
    # as an up that changes something has it by then
    played.workspace.note(built="", verified="")
    assert played.accept(CHANGED).ok
    count = len(targets(played.workspace.topology))
    assert played.story == ["verify", "wait", "keep", f"fence {count} that come back", "wait", "verify"]


@pytest.mark.parametrize("begun", [False, True])
def test_a_golden_cloud_that_came_back_is_fenced_as_far_as_it_was_not_and_comes_back_again(
    played: Played, begun: bool
) -> None:
    first, *others = targets(played.workspace.topology)
    played.workspace.note(verified=VERIFIED, fenced={first: 8.0} if begun else {})
    assert played.accept(NOTHING, GOLDEN).ok
    assert played.story == ["wait", f"fence {len(others) + (not begun)}", "bring back", "wait"]


def test_what_was_fenced_once_is_not_again(played: Played) -> None:
    played.in_use()
    assert played.accept(CHANGED).ok
    assert played.story == ["verify", "wait", "keep"]


def test_an_unchanged_cloud_is_looked_at_and_not_verified_again(played: Played) -> None:
    played.in_use()
    assert played.accept(NOTHING).ok
    assert played.story == ["look"]
    assert "collapsed is healthy" in played.said.getvalue()


@pytest.mark.parametrize("health", [Health.FAILED, Health.UNKNOWN])
@pytest.mark.parametrize(
    ("built", "source"), [(NOTHING, None), (NOTHING, GOLDEN), (SWITCHED_ON, None), (CHANGED, None)]
)
def test_a_cloud_that_does_not_serve_fails_names_the_next_command_and_is_verified_no_longer(
    played: Played, built: Built, source: Snapshot | None, health: Health
) -> None:
    played.in_use()
    played.seen = database(health, Reason.NO_PRIMARY)
    assert not played.accept(built, source).ok
    assert "next: ./halab " in played.said.getvalue()
    record = played.workspace.record()
    assert record is not None
    assert not record.verified


def test_a_degraded_cloud_is_called_so_and_passes_without_a_fence_proof(played: Played) -> None:
    played.in_use()
    played.workspace.note(fenced={})
    played.seen = database(Health.DEGRADED, Reason.STANDBY)
    assert played.accept(NOTHING).ok
    assert played.story == ["look"]
    assert "collapsed is degraded, but serves" in played.said.getvalue()


def test_after_nodes_were_switched_on_the_failure_records_are_cleared_before_the_verification(played: Played) -> None:
    played.in_use()
    played.seen = replace(HEALTHY, history=("rabbitmq_monitor_20000 failed on controller-1",))
    assert played.accept(SWITCHED_ON).ok
    assert played.story == ["wait", "clear history", "verify", "keep"]


def test_without_verification_no_health_is_claimed(played: Played) -> None:
    played.in_use()
    assert played.accept(NOTHING, verify=False).health is None
    assert played.said.getvalue().startswith("health was not checked (--no-verify)")


def test_a_cloud_that_was_entered_after_a_failed_first_up_is_not_restored_after_its_fence_proof(played: Played) -> None:
    played.workspace.mark_touched()
    found = played.accept(CHANGED)
    assert (found.ok, found.kept) == (True, None)
    assert "bring back" not in played.story


def test_a_cloud_that_does_not_work_is_neither_kept_nor_fenced(played: Played) -> None:
    played.works = False
    assert not played.accept(CHANGED).ok
    assert played.story == ["verify", "look"]


def test_one_vm_that_cannot_be_fenced_fails_the_up_of_a_cloud_that_is_back_as_it_was(played: Played) -> None:
    played.stuck = "compute-1"
    assert not played.accept(CHANGED).ok
    assert played.story[-1] == "bring back"
