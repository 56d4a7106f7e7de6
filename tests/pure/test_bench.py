"""Benches: figures, and the stack of their own."""

from __future__ import annotations

import asyncio
import json
import sys
from collections import Counter
from collections.abc import Sequence
from contextlib import nullcontext
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from rich.console import Console

from halab.bench import builds, cluster, commands, failover, lab
from halab.bench.command import NAMES
from halab.bench.display import screen
from halab.bench.figures import Figure, Result, interleaved, ratio
from halab.cli.app import run
from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.variant import load, parse
from halab.errors import HalabError, RefusedError
from halab.stack.connection.keystone import Rejected

ROOT = Path(__file__).parents[2]
MACHINE = {"cores": 2, "cpu": "x", "memory_mib": 1, "load": 0.5, "qemu": "10.0", "virtualization": "qemu"}


def test_the_median_counts_and_a_ratio_above_one_means_that_the_figure_is_faster() -> None:
    figure, baseline = Figure("a", (1.0, 9.0, 2.0)), Figure("b", (6.0,))
    assert figure.median == 2.0
    assert ratio(baseline, figure) == 3.0
    document = Result("x", figure, (baseline,)).as_json()
    assert document["figure"]["seconds"] == [1.0, 9.0, 2.0]
    assert document["baselines"][0]["ratio"] == 3.0
    with pytest.raises(ValueError, match="one value"):
        Figure("nothing", ())


def test_repetitions_take_turns_so_that_no_command_has_the_quiet_moments_to_itself() -> None:
    order = interleaved(["a", "b", "c"], 3)
    assert order == ["a", "b", "c", "b", "c", "a", "c", "a", "b"]
    assert Counter(order) == {"a": 3, "b": 3, "c": 3}


def test_the_table_says_which_number_is_computed() -> None:
    results = [Result("up", Figure("up", (60.0,)), (Figure("sum", (600.0,), measured=False),), ("a note",))]
    console = Console(width=200, emoji=False)
    with console.capture() as captured:
        console.print(screen(results, MACHINE))
    lines = captured.get().splitlines()
    assert any("600 s (computed)" in line and "10.00 times as long" in line for line in lines)
    assert "up: a note" in captured.get()
    assert "load before: 0.50" in captured.get()


def test_a_command_that_fails_gives_no_figure() -> None:
    good, bad = [sys.executable, "-c", "pass"], [sys.executable, "-c", "import sys; sys.exit('no such thing')"]
    found = commands.timed({"good": good}, 2, lambda _: None)
    assert len(found["good"].seconds) == 2
    assert all(seconds > 0 for seconds in found["good"].seconds)
    with pytest.raises(HalabError, match="bad exited with 1: no such thing"):
        commands.timed({"bad": bad}, 1, lambda _: None)


@pytest.fixture
def small() -> Topology:
    """The stack of `bench cluster`."""
    return derive(parse("bench-cluster", lab.described(cluster.DESCRIPTION)))


def test_the_stage_before_the_cluster_has_all_of_the_services_files_and_nothing_of_the_cluster(small: Topology) -> None:
    steps = plan(small)
    names = cluster.before(steps)
    assert "haproxy.configure@controller-3" in names
    assert not any(name.startswith(("corosync.", "pacemaker.")) for name in names)
    done = {*names, *(before for name in names for before in steps.ancestors(name))}
    assert not {steps.by_name[name].stage for name in done} & {"corosync", "pacemaker"}


def test_the_bench_s_stack_has_addresses_of_its_own() -> None:
    described = lab.described(ROOT / "stacks" / "Pulumi.collapsed.yaml")
    mine = derive(parse("bench-collapsed", described))
    theirs = derive(load(ROOT, "collapsed"))
    assert not mine.cloud.cidr.overlaps(theirs.cloud.cidr)
    assert {node.domain for node in mine.nodes}.isdisjoint(node.domain for node in theirs.nodes)


def test_a_file_that_is_no_stack_file_is_refused(tmp_path: Path) -> None:
    (tmp_path / "x.yaml").write_text("config: [1]\n")
    for name in ("x.yaml", "missing.yaml"):
        with pytest.raises(RefusedError, match="not a stack file"):
            lab.described(tmp_path / name)


_NOTES = """#!/bin/sh
for word in "$@" "$HALAB_STATE" "$HALAB_STACK"; do printf '%s|' "$word"; done >>"$HALAB_PROJECT/calls"
echo >>"$HALAB_PROJECT/calls"
"""


@pytest.fixture
def bench(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> lab.Lab:
    """A lab whose ./halab only notes how it was called."""
    monkeypatch.setenv("HALAB_STACK", "the-user-s")
    checkout = tmp_path / "checkout"
    checkout.mkdir()
    halab = checkout / "halab"
    halab.write_text(_NOTES)
    halab.chmod(0o755)
    (checkout / "src").mkdir()
    (checkout / "stacks").mkdir()
    monkeypatch.setattr(lab, "own", lambda: checkout)
    monkeypatch.setattr(lab, "meminfo", lambda _: 1 << 20)
    return lab.Lab("bench-x", lab.described(cluster.DESCRIPTION), tmp_path / "state" / "bench")


def calls(bench: lab.Lab) -> list[list[str]]:
    return [line.split("|") for line in (bench.project / "calls").read_text().splitlines()]


def test_a_bench_uses_its_own_state_and_stack_and_takes_it_down_whatever_happens(bench: lab.Lab) -> None:
    def broken() -> None:
        with bench.session():
            bench.run("up", "--json")
            raise KeyError

    with pytest.raises(KeyError):
        broken()
    made = calls(bench)
    assert [line[:3] for line in made] == [[name, "--stack", "bench-x"] for name in ("down", "up", "down")]
    assert {line[-3] for line in made} == {str(bench.state)}
    assert {line[-2] for line in made} == {""}, "the user's choice of a stack does not reach it"
    assert (bench.project / "src").is_symlink()
    assert [path.name for path in (bench.project / "stacks").iterdir()] == ["Pulumi.bench-x.yaml"]


def test_a_second_bench_at_the_same_time_is_refused(bench: lab.Lab) -> None:
    with bench.session(), pytest.raises(RefusedError, match="another benchmark"), bench.session():
        pass


def test_a_host_without_the_memory_is_refused_with_the_shortfall_before_any_up(
    bench: lab.Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lab, "meminfo", lambda _: 1000)
    with pytest.raises(RefusedError, match=r"\d+ MiB of memory short.*1000 are available"), bench.session():
        pass
    assert [line[0] for line in calls(bench)] == ["down"]


def test_a_command_that_fails_names_its_last_words_and_the_log(bench: lab.Lab) -> None:
    with bench.session():
        (bench.project / "halab").write_text("#!/bin/sh\n[ $1 = down ] || { echo disk full >&2; exit 3; }\n")
        with pytest.raises(HalabError, match=r"up --stack bench-x exited with 3: disk full \(log: "):
            bench.run("up")


@pytest.mark.parametrize(("last", "problem"), [(None, ""), (Rejected("401"), "issued no token: 401")])
def test_a_token_is_requested_until_it_comes_or_the_password_is_rejected(
    last: Exception | None, problem: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    get_token = AsyncMock(side_effect=[OSError("connection refused"), last])
    monkeypatch.setattr(lab, "get_token", get_token)
    monkeypatch.setattr(lab.account, "login", lambda workspace: None)
    with pytest.raises(HalabError, match=problem) if problem else nullcontext():
        asyncio.run(lab._first_token(Mock()))
    assert get_token.await_count == 2


class Builder:
    """In place of the lab: halab's answers, and what was asked."""

    stack, project = "bench-x", Path("/nowhere")

    def __init__(self) -> None:
        self.asked: list[Sequence[str]] = []

    def run(self, name: str, *arguments: str, stack: str | None = None) -> lab.Run:
        self.asked.append((name, *arguments, *([stack] if stack else [])))
        if name.startswith("snapshot"):
            return lab.Run(5.0, '{"parts": {"RAM": 3.0}}')
        serial = "--parallel" in arguments
        build = 900.0 if serial else 300.0
        times = {"total": 3000.0, "efficiency": 0.97, "chained": 0.97, "busy": 0.9}
        document = {"seconds": build + 60, "parts": {"build": build, "verification": 60.0}, "times": times}
        return lab.Run(build, json.dumps(document))

    def execute(self, command: Sequence[str]) -> lab.Run:
        self.asked.append(tuple(command))
        return lab.Run(5.0, '{"parts": {"RAM": 3.0}}')

    def token(self, stack: str) -> float:
        return 2.0

    def peak(self) -> int:
        return 2000 if len(self.asked) > 1 else 5000


def test_the_cluster_benchmark_times_the_stage_and_its_settling_but_not_the_fresh_nodes(small: Topology) -> None:
    builder: Any = Builder()
    builder.topology = small
    (result,) = cluster.run(builder, 2, lambda _: None)
    assert [line[0] for line in builder.asked] == ["up", "up", "ssh", "down"] * 2
    assert result.figure.seconds == (600.0, 600.0)


def test_a_cold_up_stands_beside_a_real_run_of_one_step_after_another() -> None:
    builder: Any = Builder()
    whole, build = builds.run(builder, ["up"], "serial", 1, lambda _: None)
    assert [line[0] for line in builder.asked] == ["up", "down", "up"]
    assert "--fresh" in builder.asked[0], "a golden snapshot is no build"
    assert (whole.figure.median, whole.baselines[0].median) == (360, 960)
    assert (build.figure.median, build.baselines[0].median) == (300, 900)
    assert "efficiency 0.97" in build.notes[0]


def test_a_sum_in_place_of_a_run_is_called_computed_and_stands_beside_the_build_only() -> None:
    builder: Any = Builder()
    whole, build = builds.run(builder, ["up"], "computed", 1, lambda _: None)
    assert whole.baselines == ()
    assert not build.baselines[0].measured
    assert any("the sum is too high" in note for note in build.notes)


def test_instances_cost_what_the_control_plane_alone_does_not_take(bench: lab.Lab) -> None:
    path = ROOT / "stacks" / "examples" / "Pulumi.full.yaml"
    described = builds.core(lab.described(path))
    services = {str(service) for node in derive(parse("small", described)).nodes for service in node.services}
    assert services == {
        "galera",
        "rabbitmq",
        "memcached",
        "haproxy",
        "keystone",
        "glance",
        "placement",
        "nfs",
        "gateway",
        "redis",
    }
    builder: Any = Builder()
    builder.described, builder.describe = lab.described(path), bench.describe
    (bench.project / "stacks").mkdir(parents=True)
    whole, _ = builds.run(builder, ["up"], "core", 1, lambda _: None)
    assert [(line[0], line[-1]) for line in builder.asked[1:]] == [
        ("down", "down"),
        ("up", "bench-x-core"),
        ("down", "bench-x-core"),
    ]
    assert "5000 MiB at most, 2.50 times the control plane's 2000 MiB" in whole.notes[0]
    assert not list((bench.project / "stacks").iterdir())


def test_a_control_plane_is_not_compared_with_itself() -> None:
    with pytest.raises(RefusedError, match="nothing but its control plane"):
        builds.core(lab.described(ROOT / "stacks" / "Pulumi.collapsed.yaml"))


def test_restore_and_fork_share_one_cold_up_and_count_until_a_token() -> None:
    builder: Any = Builder()
    results = builds.run(builder, ["restore", "fork"], "serial", 2, lambda _: None)
    assert sum(line[0] == "up" for line in builder.asked) == 1
    assert [result.name for result in results] == ["restore", "fork"]
    assert builder.asked[-1][0] == "snapshot rm", "what the bench saved goes with it"
    for result in results:
        assert result.figure.seconds == (7.0, 7.0)
        assert result.details["parts"] == [{"RAM": 3.0}, {"RAM": 3.0}]
        assert result.baselines[0].median == 302.0


@pytest.mark.parametrize(
    "arguments", [["bench", "all"], ["bench", "preview", "--repeat", "0"], ["bench", "--baseline", "x"]]
)
def test_a_bench_that_is_none_is_refused_before_anything_is_made(
    arguments: list[str], state_folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(arguments) == 2
    assert not state_folder.exists()


@pytest.fixture
def state_folder(state: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("HALAB_STATE", str(state / "s"))
    return state / "s"


@pytest.mark.parametrize("name", failover.NAMES)
def test_a_benchmark_of_instances_is_refused_for_a_stack_without_them(
    name: str, state_folder: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["bench", name, "--stack", "collapsed"]) == 2
    assert f"WHAT: '{name}': needs a stack with" in capsys.readouterr().err
    assert not (state_folder / "bench").exists()


def test_a_failed_request_is_reported_and_repeated_but_not_for_ever() -> None:
    told: list[str] = []
    flaky, broken = (
        Mock(**{"invoke.side_effect": [OSError("503"), None]}),
        Mock(**{"invoke.side_effect": OSError("500")}),
    )
    assert list(failover.side_by_side({"port": flaky}, told.append)) == ["port"]
    assert [(line.startswith("a port request failed after"), line[-3:]) for line in told] == [(True, "503")]
    with pytest.raises(HalabError, match=r"gave up after 5 attempts; a volume request failed after .*: 500"):
        failover.side_by_side({"volume": broken}, told.append)


def test_the_names_of_benches_are_those_the_help_lists(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["bench", "--help"]) == 0
    said = " ".join(capsys.readouterr().out.split())
    assert ", ".join(NAMES) in said
