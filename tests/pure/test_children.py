"""SIGTERM ends halab as Ctrl-C does, and what halab runs ends before halab does."""

from __future__ import annotations

import signal
import subprocess
import sys
from pathlib import Path

import pytest

from halab import children
from halab.errors import EXHAUSTED

_CHILD = """
import signal, sys, time
def end(number, frame):
    time.sleep(0.5)
    open(sys.argv[1], "w").write("ended what it had begun")
    sys.exit(3)
signal.signal(signal.SIGTERM, end)
print("begun", flush=True)
while True:  # a signal that comes just before a sleep begins is heard only after that sleep
    time.sleep(0.1)
"""
_PARENT = f"""
import signal, sys
from halab import children
if sys.argv[2] == "ignored":
    signal.signal(signal.SIGINT, signal.SIG_IGN)
children.terminable()
try:
    children.run([sys.executable, "-c", {_CHILD!r}, sys.argv[1]])
except KeyboardInterrupt:
    sys.exit(0 if open(sys.argv[1]).read() else 1)
"""


@pytest.mark.parametrize("interrupts", ["heard", "ignored"])
def test_a_terminated_halab_waits_for_the_command_that_it_runs_and_that_ends_what_it_has_begun(
    tmp_path: Path, interrupts: str
) -> None:
    note = tmp_path / "note"
    command = [sys.executable, "-c", _PARENT, str(note), interrupts]
    environment = {"PYTHONPATH": ":".join(sys.path)}
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as parent:
        assert parent.stdout is not None
        assert parent.stdout.readline() == "begun\n"
        parent.send_signal(signal.SIGTERM)
        assert parent.wait(60) == 0
    assert note.read_text() == "ended what it had begun"


def test_what_a_command_prints_and_its_exit_code_come_back(tmp_path: Path) -> None:
    from halab import children

    done = children.run(["/bin/sh", "-c", "cat; exit 5"], input="asked", stdout=subprocess.PIPE)
    assert (done.returncode, done.stdout) == (5, "asked")


def test_a_thread_that_starves_ends_halab_which_would_wait_for_it() -> None:
    starves = "threading.Thread(target=bytearray, args=(2**60,)).start(); threading.Event().wait()"
    program = f"import threading; from halab.cli import process; process.prepare(); {starves}"
    done = children.ask([sys.executable, "-c", program], env=children.environment(**children.modules()), timeout=60)
    assert (done.returncode, done.stderr) == (1, f"halab: {EXHAUSTED}\n")
