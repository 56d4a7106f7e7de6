"""`halab compare A B` claims only what the runs support, and keeps patched and plain runs apart."""

from __future__ import annotations

import json
import random
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from halab.backend.kinds import NodeKind
from halab.cli.app import run as halab
from halab.compare import baseline, pair, ranks
from halab.compare.pair import Verdict
from halab.fault import result
from halab.stack.workspace import Workspace
from tests.pure.support.campaign import measured
from tests.pure.support.comparison import HOST, run
from tests.pure.support.pair import FAST, SLOW, side, store

PATCH = {"code.keystone": "ab12"}


@pytest.mark.parametrize(
    ("seconds", "more", "verdict"),
    [
        (FAST, {}, Verdict.SHORTER),
        ([seconds + 9 for seconds in FAST], {}, Verdict.LONGER),
        ([*FAST[:4], 8.2], {}, Verdict.NO_CLEAR_DIFFERENCE),
        (FAST[:4], {}, Verdict.TOO_FEW_RUNS),
        ([], {}, Verdict.TOO_FEW_RUNS),
        (FAST, {"ok": False, "well": None}, Verdict.RUNS_FAILED),
        (FAST, {"host": {**HOST, "cores": 64}}, Verdict.NOT_COMPARABLE),
        (FAST, {"versions": {"halab": "def"}}, Verdict.NOT_COMPARABLE),
        (FAST, {"victims": ("database-1",)}, Verdict.NOT_COMPARABLE),
    ],
)
def test_a_difference_needs_enough_passed_runs_under_the_same_conditions(
    seconds: list[float], more: dict[str, Any], verdict: Verdict
) -> None:
    (outages,) = pair.compare(side("a", SLOW), side("b", seconds, **more)).outages
    assert outages.measures[0].verdict is verdict
    assert bool(outages.notes) == bool(more)


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ([3.0] * 5, [2.9] * 5),
        ([40.0] * 5, [46.0] * 5),
        ([4.7, 2.4, 4.4, 3.3, 2.13], [1.5, 1.8, 2.08, 1.6, 1.8]),
    ],
    ids=["under half a second", "under a fifth", "equal stacks on a host that became quieter"],
)
def test_runs_that_are_apart_by_less_than_the_measurement_s_error_show_no_difference(
    first: list[float], second: list[float]
) -> None:
    for sides in ((first, second), (second, first)):
        (outages,) = pair.compare(side("a", sides[0]), side("b", sides[1])).outages
        assert outages.measures[0].p <= pair.LEVEL
        assert outages.overall is pair.Overall.NO_CLEAR_DIFFERENCE


def test_p_values_count_the_assignments_that_are_as_extreme() -> None:
    assert ranks.p_value(SLOW, FAST) == ranks.least_p_value(pair.RUNS, pair.RUNS) == 2 / 252
    assert ranks.p_value([1, 2, 4], [3, 5, 6]) == 4 / 20
    assert ranks.p_value([0] * 5, [0] * 5) == ranks.p_value(SLOW * 4, SLOW * 4) == 1
    assert 0 < ranks.p_value(SLOW * 4, FAST * 4) < 0.001


def test_equal_stacks_seldom_differ_by_chance() -> None:
    chance = random.Random(1)
    samples = ([chance.expovariate(1) for _ in range(10)] for _ in range(2000))
    assert 0 < sum(ranks.p_value(sample[:5], sample[5:]) <= pair.LEVEL for sample in samples) < 30


def test_only_the_runs_of_today_s_file_and_of_the_latest_patch_count() -> None:
    latest = side("b", FAST, day=2, changes=PATCH)
    others = [*side("b", SLOW, changes={"code.keystone": "old"}).results, *side("b", SLOW, 3, "edited").results]
    others.append(replace(latest.results[0], fault="watch"))
    found = pair.compare(side("a", SLOW), replace(latest, results=[*others, *latest.results]))
    (outages,) = found.outages
    assert outages.measures[0].spreads[1] == pair.Spread(tuple(FAST), 3.0, 3.2, 3.4)
    assert (found.left_out, outages.changes) == ((0, 11), (pair.Difference("code.keystone", (None, "ab12")),))


def test_patched_runs_are_a_series_of_their_own_that_a_plain_baseline_judges() -> None:
    plain, patched = side("collapsed", FAST).results, side("collapsed", SLOW, 2, changes=PATCH).results
    faults = measured(*plain, *patched).faults
    worst = {name: series.seconds["ping"] for name, series in faults["collapsed"].items()}
    assert worst == {"node-lost": 3.4, "node-lost (changed)": 9.0}
    assert "node-lost (changed) on collapsed: ping" in baseline.regressions(faults, measured(*plain))[0]


def test_the_command_shows_the_files_difference_and_both_spreads(
    rivals: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    store(rivals, "collapsed", FAST)
    store(rivals, "mine", SLOW)
    assert halab(["compare", "collapsed", "mine"]) == 0
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert "timers.token not set 3000" in lines
    assert "token 3.2 s (3.0 to 3.4) 8.0 s (7.0 to 9.0) +4.8 s longer on mine" in lines
    assert halab(["compare", "collapsed", "mine", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["differences"] == [{"key": "timers.token", "values": [None, 3000]}]


def test_runs_with_a_patch_or_of_an_edited_file_are_never_published(rivals: Path) -> None:
    store(rivals, "collapsed", FAST)
    store(rivals, "collapsed", SLOW, day=2, changes=PATCH)
    store(rivals, "collapsed", SLOW, day=3, digest="edited")
    assert halab(["compare", "--write"]) == 0
    published = json.loads((rivals / "docs/comparison.json").read_text())["faults"]["collapsed"]
    assert {name: series["seconds"]["ping"] for name, series in published.items()} == {"node-lost": 3.4}
    assert halab(["new", "own", "--set", "settings.keystone.DEFAULT.debug=true"]) == 0
    assert halab(["compare", "--write", "-s", "collapsed", "-s", "own"]) == 2


def test_a_campaign_resumes_only_while_the_user_s_files_are_the_same(
    rivals: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ran = []

    def on_one_cloud(workspace: Workspace, runs: Any, console: object) -> list[str]:
        workspace.describe()
        result.write(workspace, run(workspace.stack, "api-kill", 1.0, seed=runs[0].seed, **result.deployed(workspace)))
        workspace.description.unlink()
        ran.append(workspace.stack)
        return []

    monkeypatch.setenv("HALAB_CACHE", str(rivals / "cache"))
    monkeypatch.setattr("halab.compare.command._on_one_cloud", on_one_cloud)
    monkeypatch.setattr("halab.stack.hypervisors.expected_kind", lambda workspace: NodeKind.CONTAINERS)
    monkeypatch.setattr("halab.stack.provenance.versions", lambda workspace: {"halab": "abc"})
    assert halab(["new", "own", "--set", "roles.controller.script=setup.sh"]) == 0
    for line in ("true", "true", "sync"):
        (rivals / "setup.sh").write_text(f"#!/bin/sh\n{line}\n")
        assert halab(["compare", "mine", "own", "--run", "--fault", "api-kill", "--seed", "1"]) == 0
    assert sorted(ran) == ["mine", "own", "own"]


@pytest.mark.parametrize(
    "line", ["mine", "mine mine", "mine cloned --write", "mine cloned -s endpoint", "mine cloned --fault x", "mine no"]
)
def test_bad_arguments_are_refused_in_one_line(rivals: Path, line: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert halab(["compare", *line.split()]) == 2
    assert capsys.readouterr().err.count("\n") == 1
