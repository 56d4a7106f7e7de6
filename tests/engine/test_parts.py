"""`./halab test --part`: the parts cover the long tests, and each runs only what is its own."""

from __future__ import annotations

import re
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from halab import children
from halab.cli.app import run
from halab.project import ROOT
from halab.selftest import CHOICE, levels
from halab.selftest.command import Asked, _level
from halab.selftest.parts import PARTS
from halab.selftest.tiers import run_tiers

SELECTIONS = [selection for part in PARTS for selection in part.selections]
STORY = """
def test_it_comes_up_verified(): ...

def test_a_host_is_lost():
    raise AssertionError("of another part")

def test_a_node_is_replaced(worker_id):
    assert worker_id == "master"
"""


def paths_with_long_tests() -> list[Path]:
    """Collecting all tests is slow. A helper with the marker stands for its tier, as any file there may import it."""
    paths: set[Path] = set()
    for tier in levels.TIERS:
        folder = ROOT / "tests" / tier
        marked_files = [file for file in folder.rglob("*.py") if re.search(r"mark\.long\b", file.read_text())]
        has_marked_helper = any(not file.name.startswith("test_") for file in marked_files)
        paths.update([folder] if has_marked_helper else marked_files)
    return sorted(paths)


@pytest.fixture(scope="module")
def long_tests() -> list[str]:
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-m", "long", "--assert=plain"]
    environment = children.environment(**children.modules(), **{CHOICE: ""})
    collection = children.ask([*command, *paths_with_long_tests()], cwd=ROOT, env=environment)
    assert collection.returncode == 0, collection.stdout + collection.stderr
    return re.findall(r"^tests/\S+::.*", collection.stdout, re.MULTILINE)


@pytest.mark.thorough
def test_every_long_test_is_in_exactly_one_part(long_tests: list[str]) -> None:
    assert long_tests
    owner_counts = {test: sum(selection.owns(test) for selection in SELECTIONS) for test in long_tests}
    assert {test: count for test, count in owner_counts.items() if count != 1} == {}


@pytest.mark.thorough
def test_every_name_that_divides_a_file_matches_a_long_test(long_tests: list[str]) -> None:
    for selection in SELECTIONS:
        for piece in (*selection.only, *selection.without, *selection.borrows):
            assert any(selection.matches(test, [piece]) for test in long_tests), f"{selection.path}: {piece}"


def test_every_file_of_a_part_exists() -> None:
    assert [selection.path for selection in SELECTIONS if not (ROOT / selection.path).exists()] == []


def test_a_quiet_part_runs_its_own_and_its_borrowed_tests_in_one_process(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("halab.host.capacity.memory", lambda: 64 * 1024)
    lab = tmp_path / "tests/lab"
    lab.mkdir(parents=True)
    (lab / "test_hosts_cloud.py").write_text(STORY)
    (lab / "test_soak.py").write_text("raise AssertionError('of another part')")
    level = replace(_level(Asked(parts=("hosts-life",))), builds=())
    (tier,) = run_tiers(tmp_path, level.tiers, level, tmp_path / "journal")
    assert (tier.name, tier.passed, tier.failed) == ("lab", 2, 0)


@pytest.mark.parametrize(("subject", "expected"), [("collapsed", True), ("architectures", False)])
def test_a_test_that_is_not_long_runs_unless_the_long_ones_stand_alone(subject: str, expected: bool) -> None:
    node_id = f"tests/lab/test_{subject}.py::test_it"
    assert any(selection.runs(node_id, long=False) for selection in SELECTIONS) == expected


def test_a_part_implies_long_and_builds_only_what_it_needs_and_that_once() -> None:
    soak = _level(Asked(parts=("soak",)))
    assert soak == _level(Asked((levels.LONG,), parts=("soak", "soak")))
    assert soak.complete
    assert soak.builds == ()
    assert _level(Asked(parts=("pulumi", "engine"))).builds == (("engine", ("tests.engine.cli.build",)),)


@pytest.mark.parametrize("option", ["--part=nope", "--part=", "--fast", "--all", "--all-variants", "--tier=lab"])
def test_an_unknown_part_or_a_contradiction_is_refused_in_one_line(
    option: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("halab.selftest.command._prepare", lambda *_: pytest.fail("the run began"))
    assert run(["test", "--part=soak", option]) == 2
    (refusal,) = capsys.readouterr().err.splitlines()
    assert "--part" in refusal


def test_the_help_lists_every_part(capsys: pytest.CaptureFixture[str]) -> None:
    run(["test", "--help"])
    words = re.findall(r"[\w-]+", capsys.readouterr().out)
    assert [part.name for part in PARTS if part.name not in words] == []
