"""`./halab test --long` runs its parts in turn, and `--resume` goes on with those that have not passed."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from halab.errors import HalabError, RefusedError
from halab.selftest import CHOICE, command, levels, passes
from halab.selftest.command import Asked
from halab.selftest.parts import PARTS
from halab.selftest.tiers import Tier

LONG = Asked((levels.LONG,))
RESUMED = replace(LONG, resume=True)
EVERY_STAGE = ["--all", *(part.name for part in PARTS)]
VERSION_1 = """{"version": 1, "passes": {"api": {"tests": 21, "seconds": 1500.2, "commit": "d3ba60d4-dirty"}}}"""


@dataclass
class Checkout:
    """Its stages have one test each, which passes unless `outcomes` says otherwise."""

    folder: Path
    outcomes: dict[str, str] = field(default_factory=dict)
    ran: list[str] = field(default_factory=list)

    @property
    def record(self) -> Path:
        return passes.file_of(self.folder, self.folder / "log")

    def test(self, asked: Asked) -> int:
        self.ran.clear()
        return command.run(Mock(project=self.folder, state=self.folder), asked)

    def run_tiers(self, project: Path, chosen: list[str], level: levels.Level, *_: object) -> list[Tier]:
        self.ran.append(name := level.part.name if level.part else "--all")
        outcome = self.outcomes.get(name, "passed")
        if outcome == "interrupted":
            raise KeyboardInterrupt
        return [Tier("lab", outcome == "passed", outcome == "failed", outcome == "skipped", 90.0)]


@pytest.fixture
def checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Checkout:
    made = Checkout(tmp_path)
    monkeypatch.delenv(CHOICE, raising=False)
    monkeypatch.setattr(command, "run_tiers", made.run_tiers)
    monkeypatch.setattr(command, "_prepare", lambda *_: [])
    return made


def test_a_part_that_fails_or_skips_stops_no_other_and_is_all_that_a_resumed_run_repeats(
    checkout: Checkout, capsys: pytest.CaptureFixture[str]
) -> None:
    checkout.outcomes = {"api": "failed", "ceph": "skipped"}
    assert (checkout.test(LONG), checkout.ran) == (1, EVERY_STAGE)
    checkout.outcomes = {}
    assert (checkout.test(RESUMED), checkout.ran) == (0, ["api", "ceph"])
    said = capsys.readouterr().out.splitlines()
    assert said[-1] == f"{len(EVERY_STAGE)} passed, 0 failed"
    assert said[-3].split() == [EVERY_STAGE[-1], "1", "passed,", "0", "failed", "1", "min", "30", "s"]
    assert (checkout.test(RESUMED), checkout.ran) == (0, [])


def test_after_an_interrupt_the_passes_of_the_run_before_do_not_count(checkout: Checkout) -> None:
    checkout.test(LONG)
    checkout.outcomes = {"api": "interrupted"}
    with pytest.raises(HalabError, match="test: interrupted; with --resume, the same command"):
        checkout.test(LONG)
    checkout.outcomes = {}
    checkout.test(RESUMED)
    assert checkout.ran == EVERY_STAGE[EVERY_STAGE.index("api") :]


def test_a_part_that_has_passed_by_itself_counts_but_only_if_it_was_whole(
    checkout: Checkout, monkeypatch: pytest.MonkeyPatch
) -> None:
    checkout.test(Asked(parts=("api",)))
    checkout.test(Asked(parts=("ceph",), match="reset"))
    monkeypatch.setenv(CHOICE, "cloned")
    checkout.test(Asked(parts=("architectures",)))
    assert list(passes.read(checkout.record)) == ["api"]


def test_another_checkout_s_passes_do_not_count(tmp_path: Path) -> None:
    assert passes.file_of(tmp_path / "one", tmp_path) != passes.file_of(tmp_path / "other", tmp_path)


def test_a_record_of_version_1_is_read(checkout: Checkout, capsys: pytest.CaptureFixture[str]) -> None:
    checkout.record.parent.mkdir()
    checkout.record.write_text(VERSION_1)
    assert (checkout.test(Asked(parts=("api",), resume=True)), checkout.ran) == (0, [])
    said = capsys.readouterr().out.splitlines()
    assert (said[0], said[-1]) == (
        "test --part api: left out, since it has passed at d3ba60d4-dirty",
        "21 passed, 0 failed",
    )


@pytest.mark.parametrize(
    "text", ["", "[]", VERSION_1[:40], VERSION_1.replace("1,", "2,", 1), VERSION_1.replace("21", "[]")]
)
def test_a_damaged_or_newer_record_is_refused_and_a_new_run_replaces_it(checkout: Checkout, text: str) -> None:
    checkout.record.parent.mkdir()
    checkout.record.write_text(text)
    with pytest.raises(RefusedError, match="a record of version 1 is needed"):
        checkout.test(RESUMED)
    assert checkout.test(LONG) == 0
    assert list(passes.read(checkout.record)) == EVERY_STAGE


@pytest.mark.parametrize(
    "asked", [Asked(), Asked((levels.ALL,)), replace(LONG, tiers=("lab",)), Asked(parts=("api",), match="export")]
)
def test_only_whole_parts_are_resumed(checkout: Checkout, asked: Asked) -> None:
    with pytest.raises(RefusedError, match="--resume: goes on with --long or --part"):
        checkout.test(replace(asked, resume=True))
