"""`compare --run`: the order of the runs, resuming, restores, and regressions against a baseline."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from halab import Cloud, children
from halab.backend.kinds import NodeKind
from halab.compare import campaign, command, figures
from halab.compare.campaign import Campaign
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.errors import RefusedError
from halab.fault import experiment, result
from halab.fault.catalog import find
from halab.fault.result import Result
from halab.stack import hypervisors, provenance
from halab.stack.workspace import Workspace
from tests.pure.support.campaign import COLLAPSED, measured
from tests.pure.support.comparison import ROOT, run


@pytest.mark.parametrize(("stack", "runs", "each"), [("collapsed", 12, [4] * 3), ("endpoint", 1, [1] * 6)])
def test_every_node_of_the_control_plane_is_lost_equally_often(stack: str, runs: int, each: list[int]) -> None:
    planned = campaign.runs(derive(load(ROOT, stack)), [find("node-lost")], Campaign(runs=runs))
    assert list(Counter(one.node for one in planned).values()) == each


def test_a_seed_fixes_the_order_and_every_run_has_a_seed_of_its_own() -> None:
    entries = [find("api-kill"), find("freeze")]
    first, again, other = (campaign.runs(COLLAPSED, entries, Campaign(runs=9, seed=seed)) for seed in (1, 1, 2))
    assert first == again
    assert [one.entry for one in first] != [one.entry for one in other]
    assert len({one.seed for one in first + other}) == 36


def test_an_interrupted_campaign_resumes_and_only_a_failed_run_is_followed_by_a_restore(
    state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    workspace, done = Workspace(state / "project", COLLAPSED, state), list[str]()
    outcomes = [True, False, True, None, True, True]

    def inject(cloud: Cloud, entries: Any, options: experiment.Options, say: object) -> list[Result]:
        if (ok := outcomes.pop(0)) is None:
            raise KeyboardInterrupt
        done.append(options.restore or "run")
        found = run("collapsed", "api-kill", 1.0, ok=ok, seed=options.seed, began=f"2026-11-21T15:00:0{len(outcomes)}Z")
        result.write(workspace, found)
        return [found]

    monkeypatch.setattr(hypervisors, "expected_kind", lambda workspace: NodeKind.CONTAINERS)
    monkeypatch.setattr(provenance, "versions", lambda workspace: {"halab": "abc"})
    monkeypatch.setattr(experiment, "run", inject)
    monkeypatch.setattr(Cloud, "update", lambda cloud, **_: done.append("up"))
    monkeypatch.setattr(Cloud, "down", lambda cloud: done.append("down"))

    def carry_out() -> int:
        return command.run([workspace], Campaign(["api-kill"], 5, 7), carry_out=True, written=[], as_json=False)

    with pytest.raises(KeyboardInterrupt):
        carry_out()
    assert (carry_out(), carry_out()) == (0, 0)
    assert done == ["up", "run", "run", "golden", "down", "up", "run", "run", "down"]


def test_a_result_of_another_commit_is_neither_resumed_from_nor_mixed_in() -> None:
    (planned,) = campaign.runs(COLLAPSED, [find("api-kill")], Campaign())
    old = run("collapsed", "api-kill", 30.0, seed=planned.seed)
    assert campaign.pending([planned], [old], {"halab": "def"}) == [planned]
    new = replace(run("collapsed", "api-kill", 1.0), began="2026-12-01T00:00:00Z", versions={"halab": "def"})
    series = measured(new, old).faults["collapsed"]["api-kill"]
    assert (series.seconds["ping"], series.count) == (1.0, 1)


def test_runs_under_another_profile_are_a_series_of_their_own() -> None:
    found = measured(*(run("collapsed", "node-lost", s, profile=p) for s, p in ((3.0, "fast"), (9.0, "upstream"))))
    seconds = {fault: series.seconds["ping"] for fault, series in found.faults["collapsed"].items()}
    assert seconds == {"node-lost": 3.0, "node-lost (upstream)": 9.0}


@pytest.mark.parametrize(
    ("results", "said"),
    [
        ([run("collapsed", "api-kill", 4.9)], ""),
        ([run("collapsed", "api-kill", 5.1)], "ping: a median of 5.1 s; the baseline's worst was 4.0 s"),
        ([run("collapsed", "api-kill", 1.0, well=None)], "the cloud did not recover"),
        ([run("collapsed", "api-kill", 1.0, ok=False, problem="a write was lost")], "a run failed: a write was lost"),
        ([run("collapsed", "freeze", 1.0)], "none of its faults has run"),
    ],
)
def test_a_regression_against_the_baseline_fails_the_command(
    results: list[Result], said: str, state: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    workspace, file = Workspace(state / "project", COLLAPSED, state), tmp_path / "before.json"
    file.write_text("\ufeff" + figures.write(measured(run("collapsed", "api-kill", 4.0))))
    for one in results:
        result.write(workspace, one)
    assert command.run([workspace], Campaign(), carry_out=False, written=[], as_json=True, against=file) == bool(said)
    assert said in capsys.readouterr().out


def test_a_missing_baseline_is_refused_before_anything_runs(state: Path) -> None:
    workspace = Workspace(state / "project", COLLAPSED, state)
    with pytest.raises(RefusedError, match=r"^--baseline: '.*gone': a file like"):
        command.run([workspace], Campaign(), carry_out=True, written=[], as_json=False, against=state / "gone")


def test_committing_the_figures_so_far_does_not_begin_a_new_table(tmp_path: Path) -> None:
    def commit(name: str) -> str:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
        children.git(tmp_path, "add", name)
        children.git(tmp_path, "-c", "user.name=t", "-c", "user.email=t@example.org", "commit", "-m", name)
        return children.git(tmp_path, "rev-parse", "--short=12", "HEAD").stdout.strip()

    children.git(tmp_path, "init")
    assert provenance.commit(tmp_path) == ""
    code = commit("src/a.py")
    for name in ("docs/comparison.json", "README.md", "tests/test_a.py"):
        assert commit(name) != code
        assert provenance.commit(tmp_path) == code
    assert commit("stacks/Pulumi.mine.yaml") == provenance.commit(tmp_path) != code
