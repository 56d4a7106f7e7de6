"""`./halab test --part`: the parts cover the long tests, and each runs only what is its own."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

import pytest

from halab.cli.app import run
from halab.project import ROOT
from halab.selftest import journal, levels, parts
from halab.selftest.command import Asked, _stages
from halab.selftest.parts import BENCHMARKS, PARTS
from halab.selftest.tiers import Tier, run_tiers

STORY = """
import pytest

def test_it_comes_up(): ...

@pytest.mark.long("vms")
def test_a_host_is_lost(): ...

@pytest.mark.long("hosts")
def test_a_node_is_replaced(worker_id):
    assert worker_id == "master"

@pytest.mark.long("vms", "hosts")
def test_it_goes_down(): ...
"""
UNRELATED_TESTS = """
import pytest

def test_short(): ...

@pytest.mark.long("hosts", alone=True)
def test_by_itself(): ...
"""
#: The parts of 1c9eb354.
RELEASED = """engine pulumi api tutorial incidents changes releases upgrades upgrade-instances faults hung cut tenants
measurement soak planted-galera planted-writer planted-others planted-hidden imports alarms-collapsed alarms-keepalived
architectures instances services ceph ceph-tempest ceph-vms nested-kvm vms hosts-faults hosts-life stock-host
stock-cloud stock-pulumi"""


def run_lab(folder: Path, level: levels.Level, **files: str) -> Tier:
    (folder / "tests/lab").mkdir(parents=True)
    for name, text in files.items():
        (folder / f"tests/lab/test_{name}.py").write_text(text)
    (tier,) = run_tiers(folder, ["lab"], replace(level, builds=()), folder / "journal")
    return tier


def test_a_quiet_part_runs_its_tests_in_one_process_with_the_short_ones_of_their_story(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("halab.host.capacity.memory", lambda: 64 * 1024)
    level = _stages(Asked(parts=("hosts",)))["hosts"]
    tier = run_lab(tmp_path, level, a=STORY, b=UNRELATED_TESTS, c="def test_of_no_part(): ...")
    ran = [entry.test.partition("::test_")[2] for entry in journal.read(tmp_path / "journal") if entry.outcome]
    assert ran == ["it_comes_up", "a_node_is_replaced", "it_goes_down", "by_itself"]
    assert (tier.passed, tier.failed) == (4, 0)


def test_a_part_explains_a_failure_before_its_next_test_runs(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    story = STORY.replace("def test_it_comes_up(): ...", "def test_it_comes_up(): assert 6 * 7 == 41")
    story = story.replace("def test_it_goes_down(): ...", "def test_it_goes_down(): print('going down')")
    run_lab(tmp_path, _stages(Asked(parts=("hosts",)))["hosts"], a=story)
    said = capfd.readouterr().out
    assert said.index("assert (6 * 7) == 41") < said.index("going down")


@pytest.mark.parametrize("marker", ["long", "long('nope')"])
def test_a_long_test_without_a_known_part_fails_even_a_level_that_leaves_it_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], marker: str
) -> None:
    monkeypatch.setattr("halab.host.capacity.memory", lambda: 1024)
    assert run_lab(tmp_path, levels.ALL, a=f"import pytest\n@pytest.mark.{marker}\ndef test_it(): ...").failed == 1
    assert "a part of halab/selftest/parts.py is needed" in capfd.readouterr().err


def test_a_part_names_exactly_the_tiers_that_have_its_tests() -> None:
    tiers = {f"alarms-{stack}": {"benchmarks"} for stack in ("collapsed", "keepalived")}  # test_false_alarms.py
    for file in (ROOT / "tests").glob("*/**/*.py"):
        if file.name not in ("test_parts.py", "test_tiers.py", "test_resuming.py"):
            for name in re.findall(r'mark\.long\("([\w-]+)"', file.read_text()):
                tiers.setdefault(name, set()).add(file.relative_to(ROOT).parts[1])
    assert tiers == {part.name: set(part.tiers) for part in (*PARTS, *BENCHMARKS)}


def test_a_part_implies_long_runs_once_and_builds_only_what_it_needs() -> None:
    stages = _stages(Asked(parts=("faults",)))
    assert stages == _stages(Asked((levels.LONG,), parts=("faults", "faults")))
    assert (stages["faults"].complete, stages["faults"].builds) == (True, ())
    assert _stages(Asked(parts=("engine",)))["engine"].builds == (("engine", ("tests.engine.cli.build",)),)


def test_long_is_what_ci_runs_and_then_every_part_but_no_benchmark() -> None:
    stages = _stages(Asked((levels.LONG,)))
    assert list(stages) == ["--all", *(part.name for part in PARTS)]
    assert {tier for level in stages.values() for tier in level.tiers} == set(levels.TIERS)


def test_the_name_of_every_released_part_is_still_taken() -> None:
    assert [name for name in RELEASED.split() if len(parts.named([name])) != 1] == []


@pytest.mark.parametrize("option", ["--part=nope", "--part=", "--fast", "--all", "--all-variants", "--tier=lab"])
def test_an_unknown_part_or_a_contradiction_is_refused_in_one_line(
    option: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("halab.selftest.command._prepare", lambda *_: pytest.fail("the run began"))
    assert run(["test", "--part=soak", option]) == 2
    (refusal,) = capsys.readouterr().err.splitlines()
    assert "--part" in refusal


def test_the_refusal_of_an_unknown_name_lists_every_part_and_benchmark(capsys: pytest.CaptureFixture[str]) -> None:
    run(["test", "--benchmark", "nope"])
    words = re.findall(r"[\w-]+", capsys.readouterr().err)
    assert [part.name for part in (*PARTS, *BENCHMARKS) if part.name not in words] == []
