"""Runs halab's snapshot commands so that they die at a chosen point, and checks what they leave."""

from __future__ import annotations

import os
import random
import subprocess
import sys
from pathlib import Path

from halab.host.waiting import wait_for
from halab.snapshot import store
from halab.snapshot.storage import disks
from halab.stack import intent
from tests.engine.counting_vms import NODES, ROOT, Counting
from tests.engine.support.crash_engine import SEED


def run(stack: Counting, *command: str, who: str = "halab", at: int = 0) -> tuple[int, str, str]:
    """A command's exit code, what it said, and where it or libvirtd died, or how many points it passed."""
    note = stack.folder / "note"
    note.unlink(missing_ok=True)
    script = str(Path(__file__).parent.with_name("crash_halab.py"))
    done = subprocess.run(
        [sys.executable, "-P", script, str(note), who, str(at), *command],
        env=stack.environment | {"PYTHONPATH": f"{ROOT}{os.pathsep}{ROOT / 'src'}"},
        capture_output=True,
        text=True,
        timeout=1200,
    )
    return done.returncode, done.stdout + done.stderr, note.read_text() if note.exists() else ""


def check(stack: Counting, died: str) -> None:
    """All VMs count on, each from its RAM and on the disk that is in the pool, and nothing is left under way."""
    assert intent.read(stack.workspace.paths) is None, died
    assert stack.running() == NODES, died
    before = stack.counts()
    assert wait_for(lambda: all(count > before[node] for node, count in stack.counts().items()), 120), died
    assert stack.hypervisor.fence.listening(), died
    processes = {one.role: one.pid for one in stack.hypervisor.processes()}
    for node in stack.workspace.topology.nodes:
        disk = f"{node.domain}.qcow2"
        assert disks.chain(stack.pool, disk)[-1] == "base.raw", died
        opened = {one.stat().st_ino for one in Path(f"/proc/{processes[f'qemu:{node.domain}']}/fd").iterdir()}
        assert (stack.pool / disk).stat().st_ino in opened, f"{died}: {node.name} has another disk than its pool"
    for place in store.every(stack.state):
        store.check(place, store.read(place))


def spread(points: int, count: int, what: str) -> list[int]:
    """One point in each part of the way."""
    random_ = random.Random(f"{SEED} {what}")
    found = [1 + part * points // count + random_.randrange(points // count) for part in range(count)]
    print(f"HALAB_TEST_SEED={SEED} {what}: {found} of {points} points")
    return found
