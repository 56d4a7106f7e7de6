"""While a fault runs only what it begins itself changes the stack; everybody else is told who holds it."""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from rich.console import Console

from halab import Cloud
from halab.admission import admission
from halab.cli.app import run
from halab.components.variant import Service
from halab.embedded.engine.errors import LockedError
from halab.embedded.engine.lock import Lock
from halab.errors import HalabError
from halab.fault import command as fault
from halab.fault.experiment import Experiment
from halab.fault.scene import Fault
from halab.stack import cloud, hypervisors
from halab.stack.claims import EMBEDDED
from halab.stack.keys import Keys
from halab.stack.remote import Remote, RemoteError
from halab.stack.workspace import Workspace
from tests.pure.conftest import PROJECT

COMMAND = ["fault", "run", "vip-owner-off", "--no-restore", "--stack", "mine"]


@pytest.fixture
def mine(tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch) -> Workspace:
    """A stack that counts as up, on a host without any libvirt."""
    (tmp_path / "stacks").mkdir()
    shutil.copy(PROJECT / "stacks" / "Pulumi.collapsed.yaml", tmp_path / "stacks" / "Pulumi.mine.yaml")
    shutil.copy(PROJECT / "Pulumi.yaml", tmp_path)
    monkeypatch.setenv("HALAB_PROJECT", str(tmp_path))
    monkeypatch.setenv("HALAB_STATE", str(state))
    monkeypatch.setattr(hypervisors, "SOCKETS", ())
    monkeypatch.setattr(cloud, "reach", lambda workspace: None)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(sys, "argv", ["halab", *COMMAND])
    workspace = Workspace.load(tmp_path, "mine")
    workspace.note(hypervisor=EMBEDDED, engine="embedded", since="2026-11-21T10:00:00Z", built="2026-11-21T10:00:00Z")
    return workspace


def test_while_a_fault_runs_all_that_would_change_the_stack_is_refused_in_one_line(
    mine: Workspace, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    held = re.compile(
        rf"halab: the stack is locked by pid {os.getpid()} \({' '.join(COMMAND)}\) on \S+ since "
        r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d \(\S+\.mine\.fault\.lock\); wait for it or end it\n"
    )
    others = (
        ["down"],
        ["snapshot", "save", "x"],
        ["recover"],
        ["fault", "run", "api-kill"],
        ["fault", "watch", "true"],
    )

    def meanwhile(*_: object) -> int:
        # As other processes see it: neither they nor their parents hold the lock.
        monkeypatch.setattr(admission, "held_above", lambda file: False)
        monkeypatch.setattr(Cloud, "_connect", lambda cloud: SimpleNamespace(workspace=mine))
        for command in others:
            assert run([*command, "--stack", "mine"]) == 2, command
            assert held.fullmatch(capsys.readouterr().err), command
        with (
            pytest.raises(LockedError, match=f"pid {os.getpid()}"),
            admission.admitted(mine, EMBEDDED, "embedded", emulated=True, overcommit=True),
        ):
            pass
        capsys.readouterr()
        assert run(["list", "--json"]) == 0
        rows = json.loads(capsys.readouterr().out)["stacks"]
        (row,) = [one for one in rows if (one["name"], one["state"]) == ("mine", str(mine.state))]
        assert row["condition"] == "busy"
        return 0

    monkeypatch.setattr(fault, "_carry_out", meanwhile)
    assert run(COMMAND) == 0
    assert mine.record() is not None
    assert run(["down", "--stack", "mine"]) == 0
    assert list((mine.state / "stacks").iterdir()) == []


def test_a_fault_does_not_stand_in_the_way_of_what_it_begins_itself(
    mine: Workspace, monkeypatch: pytest.MonkeyPatch
) -> None:
    done: list[subprocess.CompletedProcess[str]] = []

    def begins_a_down(*_: object) -> int:
        halab = f"exec {sys.executable} -P -m halab down --stack mine"
        environment = {**os.environ, "PYTHONPATH": f"{PROJECT}:{PROJECT / 'src'}"}
        # through a shell, as ./halab is one
        command = ["/bin/sh", "-c", f"({halab}); exit $?"]
        done.append(subprocess.run(command, env=environment, capture_output=True, text=True, check=False))
        return 0

    monkeypatch.setattr(fault, "_carry_out", begins_a_down)
    assert run(COMMAND) == 0
    assert done[0].returncode == 0, done[0].stderr
    assert mine.record() is None


def test_a_watched_command_may_change_what_the_cloud_consists_of(
    mine: Workspace, monkeypatch: pytest.MonkeyPatch
) -> None:
    Keys.create("mine", mine.state)
    file = mine.project / "stacks" / "Pulumi.mine.yaml"
    experiment = Experiment(mine, "test:///", 0, "", 60, Console(quiet=True))
    asked: list[int] = []

    async def ask(workspace: Workspace, remote: Remote, vms: object) -> object:
        nodes = workspace.topology.running(Service.GALERA)
        asked.append(len(nodes))
        # whoever joined can be asked: there is an address to dial
        with pytest.raises(RemoteError, match=r"ssh to|no answer"):
            await remote.dial(nodes[-1].name, limit=0.01)
        raise HalabError("seen")

    monkeypatch.setattr("halab.status.command.ask", ask)
    monkeypatch.setattr("halab.stack.cloud.domains", lambda workspace, uri: {})

    async def look() -> None:
        async with cloud.remote(mine) as remote:
            for count in (3, 5, 3):
                mine.description.write_text(file.read_text().replace("count: 3", f"count: {count}"))
                with pytest.raises(HalabError, match="seen"):
                    await experiment._look(remote)

    asyncio.run(look())
    assert asked == [3, 5, 3]


def test_of_several_faults_those_after_one_that_failed_are_left_out(
    mine: Workspace, monkeypatch: pytest.MonkeyPatch
) -> None:
    Keys.create("mine", mine.state)
    experiment = Experiment(mine, "test:///", 0, "", 60, Console(quiet=True))
    kept: list[str] = []

    async def one(remote: Remote, chosen: Fault, instance: object) -> SimpleNamespace:
        return SimpleNamespace(fault=chosen.name, ok=chosen.name != "queue-kill")

    monkeypatch.setattr(experiment, "_one", one)
    names = ("proxy-kill", "queue-kill", "all-reset")
    faults = [fault.named(mine, name) for name in names]
    assert not asyncio.run(experiment.carry_out(faults, lambda found: kept.append(found.fault)))
    assert kept == ["proxy-kill", "queue-kill"]


def test_no_fault_begins_while_another_command_changes_the_stack(
    mine: Workspace, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    begun: list[Any] = []
    monkeypatch.setattr(fault, "_carry_out", lambda *_: begun.append("fault"))
    monkeypatch.setattr(fault, "_restore", lambda *_: begun.append("restore"))
    with admission.alone(mine):
        assert run(["fault", "run", "vip-owner-off", "--stack", "mine"]) == 2
        assert f"locked by pid {os.getpid()}" in capsys.readouterr().err
    assert begun == []


def test_a_fault_that_was_killed_holds_nobody_up_and_leaves_no_lock(mine: Workspace) -> None:
    lock = Lock(mine.fault_lock, lambda line: None)
    lock.acquire()
    kept = mine.fault_lock.read_text()
    lock.release()
    dead = subprocess.Popen(["true"])
    dead.wait()
    mine.fault_lock.write_text(kept.replace(str(os.getpid()), str(dead.pid), 1))
    assert run(["down", "--stack", "mine"]) == 0
    assert list((mine.state / "stacks").iterdir()) == []
