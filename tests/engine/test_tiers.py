"""`./halab test` with several tiers: the lab's images are built beside the others, the lab comes last or not at all."""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from threading import Thread

import pytest

from halab.errors import RefusedError
from halab.host.waiting import wait_for
from halab.selftest import levels
from halab.selftest.command import Asked, _level, _refuse_contradictions, report
from halab.selftest.tiers import Tier, run_tiers

#: Stands for the build of the lab's images; it ends by itself only where they are `built`.
BUILD = "echo $$ >.building && mv .building building; [ -e built ] || exec sleep 600"
RECIPE = """
import time
from pathlib import Path

def test_it():
    while not Path("building").exists():
        time.sleep(0.05)
    assert RESULT
"""
LAB = """
import time
from pathlib import Path
import pytest

@pytest.fixture(scope="module")
def cloud():
    Path("up").touch()
    yield
    Path("down").touch()

def test_it(cloud):
    while not Path("end").exists():
        time.sleep(0.05)
"""


def project(folder: Path, result: str) -> Path:
    for tier, text in {"recipe": RECIPE.replace("RESULT", result), "lab": LAB}.items():
        (folder / "tests" / tier).mkdir(parents=True)
        (folder / "tests" / tier / "test_it.py").write_text(text)
    return folder


@pytest.fixture(autouse=True)
def _build(monkeypatch: pytest.MonkeyPatch) -> None:
    """Also spares these runs the start of workers that they do not need."""
    monkeypatch.setattr("halab.selftest.tiers._workers", lambda *_: [])
    monkeypatch.setattr(
        "halab.selftest.tiers._in_background", lambda at, *_: subprocess.Popen(["sh", "-c", BUILD], cwd=at)
    )


def test_images_are_built_beside_another_tier_and_the_lab_comes_last(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "end").touch()
    (tmp_path / "built").touch()
    done = run_tiers(project(tmp_path, "not Path('up').exists()"), ["recipe", "lab"], levels.ALL, tmp_path / "journal")
    assert [(tier.name, tier.passed, tier.failed) for tier in done] == [("recipe", 1, 0), ("lab", 1, 0)]
    said = capfd.readouterr().out
    assert said.index("=== recipe") < said.index("1 passed") < said.index("=== lab") < said.rindex("1 passed")
    assert not Path("/proc", (tmp_path / "building").read_text().strip()).exists()


def test_once_a_cheaper_tier_has_failed_the_lab_is_not_begun(tmp_path: Path) -> None:
    done = run_tiers(project(tmp_path, "not 'well'"), ["recipe", "lab"], levels.ALL, tmp_path / "journal")
    assert [(tier.name, tier.passed, tier.failed) for tier in done] == [("recipe", 0, 1)]
    assert not (tmp_path / "up").exists()
    assert not Path("/proc", (tmp_path / "building").read_text().strip()).exists()


@pytest.fixture(params=[signal.default_int_handler, signal.SIG_IGN], ids=["terminal", "background"])
def interrupt(request: pytest.FixtureRequest) -> Iterator[None]:
    """Ctrl-C as a shell leaves it to who is begun at a terminal, and in the background."""
    before = signal.signal(signal.SIGINT, request.param)
    yield
    signal.signal(signal.SIGINT, before)


def interrupt_the_lab(folder: Path, number: signal.Signals = signal.SIGINT) -> None:
    def when_up() -> None:
        if wait_for((folder / "up").exists, 60):
            os.kill(os.getpid(), number)

    (folder / "built").touch()
    interrupter = Thread(target=when_up)
    interrupter.start()
    with pytest.raises(KeyboardInterrupt):
        run_tiers(folder, ["lab"], levels.ALL, folder / "journal")
    interrupter.join()


@pytest.mark.usefixtures("interrupt")
def test_an_interrupted_lab_takes_down_what_it_brought_up(tmp_path: Path) -> None:
    interrupt_the_lab(project(tmp_path, "'well'"))
    assert (tmp_path / "down").exists()


def test_an_interrupted_worker_gets_the_time_that_it_needs_to_take_its_cloud_down(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("halab.selftest.tiers._workers", lambda *_: ["--numprocesses=2"])
    project(tmp_path, "'well'")
    (tmp_path / "tests/lab/test_it.py").write_text(LAB.replace("    yield", "    yield\n    time.sleep(2)"))
    impatient = "from xdist.workermanage import NodeManager\nNodeManager.EXIT_TIMEOUT = 0.2"
    (tmp_path / "tests/lab/conftest.py").write_text(impatient)
    interrupt_the_lab(tmp_path)
    assert (tmp_path / "down").exists()


def test_a_closed_terminal_is_an_interrupt(tmp_path: Path) -> None:
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    try:
        interrupt_the_lab(project(tmp_path, "'well'"), signal.SIGHUP)
    finally:
        signal.signal(signal.SIGHUP, before)
    assert (tmp_path / "down").exists()


LEVELS = """
import pytest

def test_quick(): ...

@pytest.mark.thorough
def test_thorough(): ...

@pytest.mark.long("faults")
def test_long(): ...
"""


def test_each_level_runs_the_tests_of_the_levels_before_it(tmp_path: Path) -> None:
    (tmp_path / "tests/pure").mkdir(parents=True)
    (tmp_path / "tests/pure/test_it.py").write_text(LEVELS)
    every = (levels.DEFAULT, levels.ALL, levels.LONG)
    assert [run_tiers(tmp_path, ["pure"], level, tmp_path / "journal")[0].passed for level in every] == [1, 2, 3]
    assert (levels.FAST.markers, levels.FAST.builds) == (levels.DEFAULT.markers, ())


OUTCOMES = """
import pytest

@pytest.fixture
def broken():
    raise OSError

def test_prints_what_looks_like_counts():
    print("7 passed, 9 failed in 1 s")

def test_fails(): assert False
def test_has_no_fixture(broken): ...
def test_is_skipped(): pytest.skip()
"""


def test_the_tiers_without_clouds_run_together_and_every_outcome_is_counted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.undo()
    for name, text in {"pure/test_it.py": OUTCOMES, "recipe/test_it.py": "raise ImportError"}.items():
        (tmp_path / "tests" / name).parent.mkdir(parents=True)
        (tmp_path / "tests" / name).write_text(text)
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --import-mode=importlib")
    (tier,) = run_tiers(tmp_path, ["pure", "recipe"], levels.FAST, tmp_path / "journal")
    assert (tier.name, tier.passed, tier.failed, tier.skipped) == ("pure, recipe", 1, 3, 1)


def test_early_files_come_first_and_the_others_alternate_between_their_folders(pytester: pytest.Pytester) -> None:
    files = dict.fromkeys(("a/test_1", "a/test_2", "a/test_3", "a/test_4", "b/test_5", "b/test_6"), "def test(): ...")
    for name, rank in (("c/test_7", 2), ("c/test_8", 1)):
        files[name] = f"import pytest\npytestmark = pytest.mark.early({rank})\ndef test(): ..."
    pytester.makepyfile(**files)
    pytester.makeini("[pytest]\nmarkers = early")
    collected = pytester.inline_run("--collect-only", "-p", "halab.selftest.plugin")
    items = collected.getcall("pytest_collection_finish").session.items
    assert "".join(item.path.stem[-1] for item in items) == "87152364"


def test_a_skipped_test_is_counted_in_the_last_line_and_fails_only_a_complete_level() -> None:
    done = [Tier("pure", 5, 0, 0, 1.0), Tier("engine", 3, 0, 2, 1.0)]
    for level, passes in ((levels.DEFAULT, True), (levels.ALL, False), (levels.LONG, False)):
        lines, ok = report(done, 2.0, strict=level.complete)
        assert (lines[-1], ok) == ("8 passed, 0 failed, 2 skipped", passes)


def test_a_level_says_what_it_builds_and_how_long_it_takes_and_two_levels_are_refused() -> None:
    said = "\n".join(_level(Asked()).announcement())
    assert "a Debian root for the tests, the four images" in said
    assert f"{levels.DEFAULT.minutes[1]} min with an empty cache" in said
    with pytest.raises(RefusedError, match="--fast and --all: take one level"):
        _refuse_contradictions(Asked((levels.FAST, levels.ALL)))
