"""kill -9 of what starts and removes a stack's hypervisor: the next command finds one of everything, or nothing."""

from __future__ import annotations

import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.backend.hypervisor import Hypervisor
from halab.host.processes import end
from halab.host.waiting import wait_for
from tests.engine import inventory
from tests.engine.private_libvirt import needs_libvirt
from tests.engine.support.crash_engine import ROOT, SEED

pytestmark = [pytest.mark.thorough, pytest.mark.timeout(600), needs_libvirt]
CODE = """
import sys
from pathlib import Path
from halab.backend.hypervisor import Hypervisor
hypervisor = Hypervisor("killed", Path(sys.argv[1]), kvm=False)
print("ready", flush=True)
getattr(hypervisor, sys.argv[2])()
"""


@pytest.fixture
def hypervisor() -> Iterator[Hypervisor]:
    with tempfile.TemporaryDirectory(prefix="hk") as folder:
        made = Hypervisor("killed", Path(folder), kvm=False)
        yield made
        assert made.remove() == []


def begun(hypervisor: Hypervisor, what: str, **environment: str) -> subprocess.Popen[str]:
    process = subprocess.Popen(
        [sys.executable, "-c", CODE, str(hypervisor.paths.root.parent.parent), what],
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, "PYTHONPATH": f"{ROOT}{os.pathsep}{ROOT / 'src'}", **environment},
    )
    assert process.stdout is not None
    assert process.stdout.readline() == "ready\n"
    return process


def check(hypervisor: Hypervisor) -> None:
    hypervisor.start()
    assert inventory.real(hypervisor) == set()
    assert len({process.netns for process in hypervisor.processes()}) == 1
    assert hypervisor.remove() == []


def begun_until(program: str, then: str, hypervisor: Hypervisor, folder: Path, word: str = "") -> subprocess.Popen[str]:
    """A start that has come to `program` with that `word` in its arguments. It touches folder/there and does `then`."""
    pause = f'case "$*" in *{word}*)\ntouch {folder}/there\n{then}\nesac'
    (folder / program).write_text(f'#!/bin/sh\n{pause}\nexec {shutil.which(program)} "$@"\n')
    (folder / program).chmod(0o755)
    process = begun(hypervisor, "start", PATH=f"{folder}{os.pathsep}{os.environ['PATH']}")
    assert wait_for((folder / "there").exists, 60)
    return process


@pytest.mark.parametrize(("program", "word"), [("unshare", ""), ("nsenter", "--daemon")], ids=["namespaces", "daemons"])
def test_what_a_killed_start_still_makes_is_waited_for(
    hypervisor: Hypervisor, program: str, word: str, tmp_path: Path
) -> None:
    over = tmp_path / "over"
    process = begun_until(program, f"sleep 1\ntouch {over}", hypervisor, tmp_path, word)
    process.kill()
    process.wait()
    hypervisor.start()
    assert over.exists()
    assert not wait_for(lambda: [one.role for one in hypervisor.processes()].count("holder") > 1, 1.5)
    check(hypervisor)


def test_a_start_killed_while_qemu_is_asked_what_it_can_do_leaves_no_question_open(hypervisor: Hypervisor) -> None:
    process = begun(hypervisor, "start")
    assert wait_for(hypervisor._capability_probes, 60, interval=0.02)
    process.kill()
    process.wait()
    check(hypervisor)


def test_a_process_that_ends_when_its_network_namespace_is_to_be_shared_is_not_missed(
    hypervisor: Hypervisor, tmp_path: Path
) -> None:
    hypervisor.start()
    end(lambda: [one for one in hypervisor.processes() if one.role == "holder"], grace=0.0)
    ended = f'if mkdir {tmp_path}/once; then kill -9 "$2"; while [ -e "/proc/$2" ]; do sleep 0.1; done; fi'
    assert begun_until("nsenter", ended, hypervisor, tmp_path).wait(60) == 0
    check(hypervisor)


@pytest.mark.parametrize("what", ["start", "remove"])
def test_whenever_it_is_killed_the_next_start_finds_one_of_everything(hypervisor: Hypervisor, what: str) -> None:
    moments = [random.Random(f"{SEED} {what} {number}").random() * 0.4 for number in range(4)]
    print(f"HALAB_TEST_SEED={SEED} {what}: killed after {', '.join(f'{one:.3f}' for one in moments)} s")
    for moment in moments:
        if what == "remove":
            hypervisor.start()
        process = begun(hypervisor, what)
        time.sleep(moment)
        process.kill()
        process.wait()
        check(hypervisor)
