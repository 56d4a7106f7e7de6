"""`./halab --debug`, and what goes into its log."""

from __future__ import annotations

import asyncio
import logging
import os
import subprocess
import sys
from pathlib import Path

import pytest

from halab import debug
from halab.host.waiting import Wait, wait_for
from halab.project import ROOT


@pytest.fixture
def log(caplog: pytest.LogCaptureFixture) -> pytest.LogCaptureFixture:
    caplog.set_level(logging.DEBUG, logger="halab")
    return caplog


def python(state: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    environment = os.environ | {"HALAB_STATE": str(state), "PYTHONPATH": str(ROOT / "src")}
    command = [sys.executable, *arguments]
    return subprocess.run(command, env=environment, cwd=ROOT, capture_output=True, text=True, check=False)


def test_debug_names_a_private_log_that_has_the_traceback_of_a_failure(tmp_path: Path) -> None:
    command = python(tmp_path, "-m", "halab", "--debug", "ssh", "controller-1")
    (file,) = tmp_path.glob("log/debug-*.log")
    assert command.returncode != 0
    assert f"halab: debug log: {file}\n" in command.stderr
    assert "Traceback" not in command.stderr
    assert "Traceback" in file.read_text()
    assert file.stat().st_mode & 0o777 == 0o600


def test_without_debug_no_log_is_written(tmp_path: Path) -> None:
    python(tmp_path, "-m", "halab", "ssh", "controller-1")
    assert list(tmp_path.glob("log/debug-*")) == []


def test_debug_after_the_command_is_refused_with_the_right_order(tmp_path: Path) -> None:
    command = python(tmp_path, "-m", "halab", "status", "--debug")
    assert command.returncode == 2
    assert command.stderr == "halab: --debug: it belongs before the command: ./halab --debug status\n"


def test_a_process_that_halab_starts_appends_to_the_same_log(tmp_path: Path) -> None:
    file = tmp_path / "debug.log"
    child = "from halab import debug; debug.join_parent(); debug.log.debug('from the child')"
    parent = (
        "import pathlib, subprocess, sys; from halab import debug; "
        f"debug.start(pathlib.Path({str(file)!r})); subprocess.run([sys.executable, '-c', {child!r}], check=True)"
    )
    assert python(tmp_path, "-c", parent).returncode == 0
    assert file.read_text().endswith(" from the child\n")


def test_an_ignored_exception_is_logged_with_the_place_that_ignores_it(log: pytest.LogCaptureFixture) -> None:
    with debug.ignoring(OSError):
        raise FileNotFoundError("no such file")
    (record,) = log.records
    assert record.getMessage() == "handled FileNotFoundError: no such file"
    assert record.pathname == __file__


def test_an_exception_of_another_type_is_not_ignored() -> None:
    with pytest.raises(KeyError), debug.ignoring(OSError):
        raise KeyError


def test_the_message_of_a_parser_stays_out_of_the_log_because_it_may_quote_a_secret(
    log: pytest.LogCaptureFixture,
) -> None:
    try:
        int("hunter2")
    except ValueError:
        debug.handled()
    assert log.messages == ["handled ValueError: (its message is left out)"]


def test_a_wait_logs_what_it_awaits_and_each_change_of_what_it_sees(log: pytest.LogCaptureFixture) -> None:
    wait = Wait("a quorum", timeout=60, interval=0)
    assert wait.again("1 of 3 votes")
    assert wait.again("1 of 3 votes")
    assert asyncio.run(wait.again_async("no answer"))
    assert [message.partition(",")[0] for message in log.messages] == ["waiting for a quorum"] * 2
    assert [message.partition("saw: ")[2] for message in log.messages] == ["1 of 3 votes", "no answer"]


def test_a_wait_whose_time_is_up_says_so(log: pytest.LogCaptureFixture) -> None:
    assert not wait_for(lambda: False, timeout=0, awaited="the socket")
    assert log.messages[-1].startswith("gave up on the socket after ")
