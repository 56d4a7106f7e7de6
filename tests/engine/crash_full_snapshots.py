"""Saves and restores on a file system that is full from one of their points on, in a mount namespace of its own.

Run by test_crash_snapshots.py as `unshare --mount python crash_full_snapshots.py FOLDER`.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from halab.host.waiting import wait_for
from halab.snapshot import store
from tests.engine.counting_vms import Counting
from tests.engine.support.crash_snapshots import check, run, spread

#: Bytes of the file system: RAM images may take as much as RAM, 96 MiB, and a save wants that to be free.
SIZE = 224 << 20
EACH = max(3, int(os.environ.get("HALAB_TEST_SNAPSHOT_KILLS", "1")))


def one_line(said: str) -> str:
    (line,) = [line for line in said.splitlines() if line.startswith("halab: ")]
    assert "No space left on device" in said, said
    assert "Traceback" not in said, said
    return line


def on_a_full_disk(tiny: Counting, at: int, *command: str) -> int:
    """The command's exit code. The disk stays full."""
    code, said, seen = run(tiny, "snapshot", *command, "--stack", "tiny", who="disk", at=at)
    print(f"{command[0]}, {seen}: {code} {one_line(said) if code else ''}")
    assert code in (0, 1), said
    assert "booted" not in said, said
    return code


def saves(tiny: Counting, points: int) -> None:
    """Whatever comes of it, the cloud runs on while the disk is full, and what is listed is whole."""
    for at in spread(points, EACH, "full disk, save"):
        name = f"full-{at}"
        code = on_a_full_disk(tiny, at, "save", name, "--as-it-is")
        check(tiny, f"save {at}")
        (tiny.state / "ballast").unlink()
        known = {"whole"} if code else {"whole", name}
        folder = store.named(tiny.state, "tiny", name).folder.parent
        assert {path.name for path in folder.iterdir()} == known
        if not code:
            assert tiny.halab("snapshot", "rm", name, "--stack", "tiny").returncode == 0


def restores(tiny: Counting, points: int) -> None:
    for at in spread(points, EACH, "full disk, restore"):
        code = on_a_full_disk(tiny, at, "restore", "whole")
        (tiny.state / "ballast").unlink()
        if code:
            code, said, _ = run(tiny, "settle", "tiny")
            assert code == 0, said
        check(tiny, f"restore {at}")


def main(folder: Path) -> None:
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={SIZE},mode=0711", "tmpfs", folder], check=True)
    tiny = Counting(folder)
    try:
        tiny.build()
        assert wait_for(lambda: min(tiny.counts().values()) > 20, 120), tiny.counts()
        code, said, points = run(tiny, "snapshot", "save", "whole", "--as-it-is", "--stack", "tiny")
        assert code == 0, said
        saves(tiny, int(points))
        code, said, points = run(tiny, "snapshot", "restore", "whole", "--stack", "tiny")
        assert code == 0, said
        restores(tiny, int(points))
        assert on_a_full_disk(tiny, 1, "restore", "whole") == 1
        done = tiny.halab("down", "--stack", "tiny")
        assert done.returncode == 0, done.stdout + done.stderr
        assert not tiny.hypervisor.paths.root.exists()
    finally:
        assert tiny.hypervisor.remove() == []


if __name__ == "__main__":
    main(Path(sys.argv[1]))
