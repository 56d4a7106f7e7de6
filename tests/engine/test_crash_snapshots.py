"""kill -9 of halab and libvirtd, Ctrl-C, a full disk in a save, a restore, a fork: the next command brings them back.

RAM and disks are in step, and no VM has been booted in the place of one that was to be resumed.
"""

from __future__ import annotations

import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.backend.hypervisor import Hypervisor
from halab.host.waiting import wait_for
from tests.engine.counting_vms import NODES, ROOT, Counting
from tests.engine.private_libvirt import needs_libvirt
from tests.engine.support.crash_engine import SEED
from tests.engine.support.crash_snapshots import check, run, spread

pytestmark = [pytest.mark.early(2), pytest.mark.thorough, pytest.mark.timeout(600), needs_libvirt]
#: Of each process in each command; more of them than a test run has time for find what a change broke.
KILLS = int(os.environ.get("HALAB_TEST_SNAPSHOT_KILLS", "1"))
#: Of halab in a fork: at least one for each way on.
FORKS = max(3, KILLS)


@pytest.fixture
def tiny() -> Iterator[Counting]:
    with tempfile.TemporaryDirectory(prefix="hs") as folder:
        made = Counting(Path(folder))
        try:
            made.build()
            assert wait_for(lambda: min(made.counts().values()) > 20, 120), made.counts()
            yield made
        finally:
            assert made.hypervisor.remove() == []


@pytest.mark.parametrize("what", ["save", "restore"])
def test_a_snapshot_command_in_which_anything_is_killed_loses_no_cloud(tiny: Counting, what: str) -> None:
    began = time.monotonic()
    save = ("snapshot", "save", "whole", "--as-it-is", "--stack", "tiny")
    code, said, points = run(tiny, *save)
    assert code == 0, said
    if what == "restore":
        code, said, points = run(tiny, "snapshot", "restore", "whole", "--stack", "tiny")
        assert code == 0, said
    for who in ("halab", "libvirtd", "Ctrl-C"):
        chosen = sorted(random.Random(f"{SEED} {what} {who}").sample(range(1, int(points) + 1), KILLS))
        print(f"HALAB_TEST_SEED={SEED} {what}, {who}: {chosen} of {points} points")
        for at in chosen:
            command: tuple[str, ...] = (*save[:2], f"{who}-{at}".lower(), *save[3:])
            if what == "restore":
                command = ("snapshot", "restore", "whole", "--stack", "tiny")
            least = dict.fromkeys(NODES, 0) if what == "restore" else tiny.counts()
            code, said, died = run(tiny, *command, who=who, at=at)
            reached = not (died.isdigit() and int(died) < at)
            assert code in ([-9] if who == "halab" and reached else [0, 1]), (at, died, said)
            assert "Traceback" not in said, said
            assert "booted" not in said, (died, said)
            code, said, _ = run(tiny, "settle", "tiny")
            assert code == 0, (died, said)
            assert "booted" not in said, (died, said)
            tiny.hypervisor.start()
            check(tiny, f"{what} {at}: {died}")
            assert all(count >= least[node] for node, count in tiny.counts().items()), (died, least)
    print(f"{what}: {time.monotonic() - began:.1f} s")


FORK = ("fork", "tiny", "mine", "--snapshot", "whole", "--overcommit")


@pytest.mark.long("engine")
def test_a_fork_in_which_halab_is_killed_goes_on_or_goes_and_its_original_lives_on(tiny: Counting) -> None:
    began = time.monotonic()
    code, said, _ = run(tiny, "snapshot", "save", "whole", "--as-it-is", "--stack", "tiny")
    assert code == 0, said
    code, said, points = run(tiny, *FORK)
    assert code == 0, said
    file = tiny.project / "stacks" / "Pulumi.mine.yaml"
    take_down(tiny, "a fork")
    file.unlink()
    for number, at in enumerate(spread(int(points), FORKS, "fork")):
        then = ("fork", "down", "up")[number % 3]
        before = tiny.counts()
        code, said, died = run(tiny, *FORK, at=at)
        assert code == -9, (at, died, said)
        if then != "down":
            # before its stack has a file only `fork` goes on with it
            next_ = ("settle", "mine") if then == "up" and file.exists() else FORK
            code, said, _ = run(tiny, *next_)
            assert code == 0, (died, next_, said)
            check(Counting(tiny.folder, "mine"), f"fork {at}: {died}, then {next_[0]}")
            assert file.exists()
            # what `down` cannot read it does without
            state = Counting(tiny.folder, "mine").workspace.checkpoint
            os.truncate(state, state.stat().st_size // 2)
        check(tiny, f"fork {at}: {died}")
        assert all(count >= before[node] for node, count in tiny.counts().items()), died
        take_down(tiny, died)
        assert file.exists() == (then != "down"), died
        file.unlink(missing_ok=True)
    print(f"fork: {time.monotonic() - began:.1f} s")


def take_down(tiny: Counting, died: str) -> None:
    """`down` of the fork, after which the host has nothing of it but its logs and its file."""
    done = tiny.halab("down", "--stack", "mine")
    assert done.returncode == 0, (died, done.stdout + done.stderr)
    mine = Hypervisor("mine", tiny.state)
    assert mine.processes() == []
    assert mine.leftovers() == []
    kept = [
        path for path in tiny.state.rglob("*mine*") if path.relative_to(tiny.state).parts[0] not in ("log", "history")
    ]
    assert kept == [], died


@pytest.mark.long("engine")
def test_on_a_full_disk_a_save_leaves_the_cloud_running_and_a_restore_is_done_again() -> None:
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="hs") as folder:
        done = subprocess.run(
            [
                "unshare",
                "--mount",
                sys.executable,
                "-P",
                str(Path(__file__).with_name("crash_full_snapshots.py")),
                folder,
            ],
            env={**os.environ, "PYTHONPATH": f"{ROOT}{os.pathsep}{ROOT / 'src'}"},
            capture_output=True,
            text=True,
        )
    print(done.stdout)
    assert done.returncode == 0, done.stderr
    print(f"full disk: {time.monotonic() - began:.1f} s")
