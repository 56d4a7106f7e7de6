"""Comparisons use lost service, keep victims of different roles apart, and leave starved runs out."""

# The fixture `project` is imported, and each test that uses it names it again.

from __future__ import annotations

import json
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest
from rich.console import Console

from halab.cli.app import run as halab
from halab.compare import baseline, campaign, pair, pair_display
from halab.compare.campaign import Campaign
from halab.compare.pair import Overall, Side, Verdict
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.fault.catalog import find
from halab.fault.result import Result
from halab.project import ROOT
from tests.pure.support.campaign import measured
from tests.pure.support.comparison import probe, run
from tests.pure.support.comparison_roles import lost
from tests.pure.support.pair import FAST, SLOW, store

ROLES = ("database", "messaging", "keystone", "proxy")


def losses(broker_lost: float) -> list[Result]:
    """Only the loss of a broker, one victim in four, harms RPC."""
    return [
        run(
            "collapsed",
            "node-lost",
            0,
            began=f"2026-11-21T15:{number:02}:00Z",
            stack_digest="d",
            victims=(f"{role}-{number % 3 + 1}",),
            probes={"rpc": lost(broker_lost + number / 100 if role == "messaging" else 0)},
        )
        for number, role in enumerate(ROLES * 5)
    ]


def side(runs: list[Result]) -> Side:
    return Side("stack", "fast", {}, "d", runs)


def test_a_regression_for_one_role_is_found_although_most_victims_have_other_roles() -> None:
    compared = pair.compare(side(losses(3)), side(losses(94)))
    assert {outages.role: outages.overall for outages in compared.outages} == {
        role: Overall.WORSE if role == "messaging" else Overall.NO_CLEAR_DIFFERENCE for role in ROLES
    }
    (line,) = baseline.regressions(measured(*losses(94)).faults, measured(*losses(3)))
    assert "rpc: a median of 1 min 34 s with a victim of role messaging; the baseline's worst was 3.2 s" in line


def test_a_baseline_judges_each_role_by_its_own_worst_run() -> None:
    slower = [replace(run, probes={"rpc": lost(20)}) if run.role == "proxy" else run for run in losses(94)]
    (line,) = baseline.regressions(measured(*slower).faults, measured(*losses(94)))
    assert "role proxy" in line


def test_a_baseline_of_an_older_release_is_compared_with_the_longest_outages() -> None:
    older = measured(*(replace(run, probes={"rpc": probe(3)}) for run in losses(3)))
    older = replace(
        older, faults={"collapsed": {"node-lost": replace(older.faults["collapsed"]["node-lost"], roles={})}}
    )
    stalling = [replace(run, probes={"rpc": lost(9, outage=3)}) for run in losses(3)]
    assert baseline.regressions(measured(*stalling).faults, older) == []
    assert len(baseline.regressions(measured(*losses(94)).faults, older)) == 1


def test_more_failures_in_shorter_outages_are_worse_and_miss_the_goal() -> None:
    checked, unchecked = (
        [replace(run, probes={"api": figures}, goals={"api": 16}) for run in losses(0)]
        for figures in (lost(7, outage=15), lost(21, outage=6.3))
    )
    outages = pair.compare(side(checked), side(unchecked)).outages[0]
    assert (outages.overall, outages.measures[0].verdict) == (Overall.WORSE, Verdict.LONGER)
    assert (checked[0].missed, unchecked[0].missed) == ([], ["api"])


def test_the_added_seconds_are_put_on_the_setting_of_their_phases() -> None:
    def explained(token: float, setting: str) -> list[Result]:
        phases = [
            {"name": "corosync waits for the token", "seconds": token, "setting": setting},
            {"name": "corosync agrees on the members", "seconds": 1.2 * token, "setting": setting},
            {"name": "fencing", "seconds": 0.3, "setting": ""},
        ]
        return [replace(run, phases={"rpc": phases}) for run in losses(0)]

    for setting in ("timers.token", "settings.corosync.totem.token"):
        outages = pair.compare(side(explained(0.8, "timers.token")), side(explained(3, setting))).outages[0]
        assert [(cause.governed_by, cause.change) for cause in outages.causes] == [(setting, 4.84)]


@pytest.mark.parametrize(("runs", "broker_lost", "shown"), [(20, 90, True), (20, 3, False), (4, 3, True)])
def test_the_terminal_names_no_cause_for_a_probe_without_a_clear_difference(
    runs: int, broker_lost: float, shown: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    def brokers(lost_seconds: float, phase_seconds: float) -> Side:
        phases = {"rpc": [{"name": "fencing", "seconds": phase_seconds, "setting": ""}]}
        return side([replace(run, phases=phases) for run in losses(lost_seconds)[:runs] if run.role == "messaging"])

    Console().print(pair_display.screen(pair.compare(brokers(3, 1), brokers(broker_lost, 3))))
    assert ("rpc: +2.0 s on fencing" in capsys.readouterr().out) == shown


def test_two_stacks_get_their_runs_for_the_victims_of_each_role() -> None:
    planned = campaign.runs(derive(load(ROOT, "endpoint")), [find("node-lost")], Campaign(runs=5, per_role=True))
    assert list(Counter(run.node.rpartition("-")[0] for run in planned).values()) == [5, 5, 5]


def test_a_starved_run_is_not_compared_not_published_and_run_again(
    rivals: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    store(rivals, "collapsed", FAST)
    store(rivals, "collapsed", SLOW, day=2, starved="saturated")
    store(rivals, "mine", FAST)
    assert halab(["compare", "collapsed", "mine"]) == 0
    printed = capsys.readouterr().out
    assert "The stacks show no clear difference." in printed
    assert "Left out: 5 runs of collapsed during which this host was starved." in printed
    assert halab(["compare", "--write"]) == 0
    published = json.loads((rivals / "docs/comparison.json").read_text())["faults"]["collapsed"]["node-lost"]
    assert published["seconds"]["ping"] == 3.4
    starved = run("collapsed", "api-kill", 1, starved="saturated")
    planned = [campaign.Run(find("api-kill"), "", starved.seed)]
    assert campaign.pending(planned, [starved], starved.versions) == planned


def test_what_compare_prints_as_json_is_a_baseline(rivals: Path, capsys: pytest.CaptureFixture[str]) -> None:
    store(rivals, "mine", FAST)
    assert halab(["compare", "-s", "mine", "--json"]) == 0
    (file := rivals / "baseline.json").write_text(capsys.readouterr().out)
    assert halab(["compare", "-s", "mine", "--baseline", str(file)]) == 0
    store(rivals, "mine", SLOW)
    assert halab(["compare", "-s", "mine", "--baseline", str(file)]) == 1


@pytest.mark.parametrize(
    ("text", "size", "rule"),
    [
        ("{}", 2, "it has no fault's figures"),
        ('{"left_out": 0}', 15, "two stacks side by side give no baseline"),
        ("", 3 << 30, "at most 16 MiB are read"),
    ],
)
def test_a_useless_baseline_is_refused_before_any_run(
    rivals: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    text: str,
    size: int,
    rule: str,
) -> None:
    monkeypatch.setattr("halab.compare.command._all", lambda *_: pytest.fail("a campaign began"))
    with (file := rivals / "baseline.json").open("w") as opened:
        opened.write(text)
        opened.truncate(size)
    assert halab(["compare", "--run", "--baseline", str(file)]) == 2
    assert rule in capsys.readouterr().err


def test_a_stack_with_only_starved_runs_shows_their_seconds_without_a_verdict(
    rivals: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    store(rivals, "collapsed", FAST)
    store(rivals, "mine", SLOW, starved="saturated")
    assert halab(["compare", "collapsed", "mine", "--json"]) == 0
    compared = json.loads(capsys.readouterr().out)
    (outages,) = compared["outages"]
    ping = next(row for row in outages["measures"] if row["measure"] == "ping")
    assert ping["spreads"][1]["seconds"] == list(SLOW)
    assert {row["verdict"] for row in outages["measures"]} == {"not_comparable"}
    assert outages["notes"] == ["the host was starved in every run of mine, so its seconds may be too long"]
    assert (compared["left_out"], compared["starved"]) == ([0, 0], [0, 0])
