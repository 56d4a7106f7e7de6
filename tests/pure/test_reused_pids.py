"""A process id that another process or thread has taken over does not stand for the process that had it before."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from halab.backend.hypervisor import leftovers
from halab.host.processes import processes_with, running


@pytest.fixture
def emulator(tmp_path: Path) -> Iterator[subprocess.Popen[bytes]]:
    command = [sys.executable, "-uc", "print(); input()", "--name", str(tmp_path)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        process.stdout.readline()
        yield process
        process.kill()


def test_a_process_runs_until_it_exits_and_its_successor_is_not_taken_for_it(
    emulator: subprocess.Popen[bytes], tmp_path: Path
) -> None:
    (process,) = processes_with(Path(sys.executable).name, str(tmp_path))
    assert running(process)
    assert not running(replace(process, started=process.started - 1))
    emulator.kill()
    os.waitid(os.P_PID, emulator.pid, os.WEXITED | os.WNOWAIT)
    assert not running(process), "a zombie"
    emulator.wait()
    assert not running(process)


def test_a_container_s_group_is_removed_although_its_id_was_reused(
    emulator: subprocess.Popen[bytes], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(leftovers, "_GROUPS", tmp_path)
    machine = tmp_path / "memory" / "machine"
    used, reused, ended = (machine / f"lxc-{pid}-halab-a.libvirt-lxc" for pid in (emulator.pid, os.getpid(), 2**23))
    for group in (used, reused, ended):
        (group / "init.scope").mkdir(parents=True)
    leftovers.drop_groups()
    assert sorted(machine.rglob("*")) == [used, used / "init.scope"]
