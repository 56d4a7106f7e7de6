"""`./halab test` records how long each test file took."""

from __future__ import annotations

import json
from contextlib import suppress
from pathlib import Path
from unittest.mock import Mock

import pytest

from halab.selftest import command, durations, journal

EVERY_PHASE_TAKES_A_SECOND = """
import pytest

@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    report = yield
    report.duration = 1
    return report
"""


def test_a_run_under_xdist_counts_every_phase_once_and_still_ends_with_its_counts(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    tier = tmp_path / "tests/pure"
    tier.mkdir(parents=True)
    (tier / "conftest.py").write_text(EVERY_PHASE_TAKES_A_SECOND)
    (tier / "test_quick.py").write_text("def test_passes(): ...")
    (tier / "test_slow.py").write_text("def test_passes(): ...\ndef test_fails(): assert False")
    workspace = Mock(project=tmp_path, state=tmp_path / "state")
    assert command.run(workspace, command.Asked(tiers=("pure",), install=False)) == 1

    (path,) = (tmp_path / "state/log").iterdir()
    document = json.loads(path.read_text())
    assert document["version"] == 1
    assert document["seconds"] == {"tests/pure/test_slow.py": 6, "tests/pure/test_quick.py": 3}
    ending = capsys.readouterr().out.partition("slowest files:\n")[2]
    lines = [line.strip() for line in ending.splitlines()]
    assert lines[:3] == ["6.0 s  tests/pure/test_slow.py", "3.0 s  tests/pure/test_quick.py", f"durations: {path}"]
    assert lines[-1] == "2 passed, 1 failed"


def test_an_interrupted_run_keeps_its_durations(tmp_path: Path) -> None:
    with suppress(KeyboardInterrupt), durations.recording(tmp_path, "test", "") as results:
        journal.append(results, journal.Entry("test_it.py::test_it", 2))
        raise KeyboardInterrupt
    (path,) = tmp_path.iterdir()
    assert json.loads(path.read_text())["seconds"] == {"test_it.py": 2}


def test_a_folder_that_cannot_be_written_is_named_and_fails_no_run(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "log").touch()
    with durations.recording(tmp_path / "log", "test", ""):
        pass
    assert f"durations: not saved in {tmp_path}/log" in capsys.readouterr().out
