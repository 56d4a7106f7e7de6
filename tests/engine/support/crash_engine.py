"""A stack on a real embedded hypervisor whose engine a test may kill at any point."""

from __future__ import annotations

import json
import os
import random
import signal
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from halab.backend.hypervisor import Hypervisor
from tests.engine import inventory
from tests.engine.crash_world import MACHINES, POOL, PROJECT, STACK
from tests.learned import hand_on

ROOT = Path(__file__).resolve().parents[3]
#: Where things die: at the same points in every run, unless others are asked for; 0: any.
SEED = int(os.environ.get("HALAB_TEST_SEED", "1")) or random.SystemRandom().randrange(1, 10**6)


@dataclass
class World:
    """One state over one hypervisor, and the process that runs the engine on them."""

    folder: Path
    hypervisor: Hypervisor
    server: subprocess.Popen[str]

    def do(self, *what: str, generation: int = 1, running: str = "", **rest: Any) -> dict[str, Any]:
        """What one run came to; `at` is the point at which it dies."""
        order = {
            "folder": str(self.folder),
            "uri": self.hypervisor.uri,
            "disks": str(self.hypervisor.paths.pool / POOL),
        }
        assert self.server.stdin is not None
        assert self.server.stdout is not None
        self.server.stdin.write(
            json.dumps(order | {"do": what, "generation": generation, "running": running} | rest) + "\n"
        )
        self.server.stdin.flush()
        answer: dict[str, Any] = json.loads(self.server.stdout.readline())
        assert answer.get("error") is None, answer
        return answer

    def good(self, *what: str, **rest: Any) -> dict[str, Any]:
        done = self.do(*what, **rest)
        assert done["failures"] == [], (self.died, done["failures"])
        return done

    @property
    def died(self) -> str:
        """Where the last run died that was told to."""
        file = self.folder / "died-last"
        if (self.folder / "died").exists():
            os.replace(self.folder / "died", file)
        return file.read_text() if file.exists() else ""

    def check(self, *, up: bool) -> None:
        """What is there is what the state says; up: all of it, and each command has run on the disk of today."""
        there = inventory.known(self.folder / "state" / PROJECT / f"{STACK}.json")
        assert inventory.real(self.hypervisor) == there, self.died
        wanted = {"pool": 1, "network": 1, "volume": 1 + 2 * len(MACHINES), "domain": len(MACHINES)}
        assert Counter(line.split()[0] for line in there) == (wanted if up else {}), self.died
        notes = {note.name: note.read_text() for note in (self.folder / "done").iterdir()}
        for machine in MACHINES if up else ():
            disk = self.hypervisor.paths.pool / POOL / f"{machine}.qcow2"
            now = subprocess.run(["stat", "-c", "%i %w", disk], check=True, capture_output=True, text=True).stdout
            assert notes[f"{machine}-inside"] == notes[f"{machine}-member"] == now, (self.died, machine)
        if not up:
            assert not [name for name in notes if name.endswith("member")], self.died

    def libvirtd(self) -> int:
        (one,) = [one for one in self.hypervisor.processes() if one.role == "libvirtd"]
        return one.pid


@contextmanager
def opened(folder: Path) -> Iterator[World]:
    """A world below a folder, nothing of which is left."""
    (folder / "lab").mkdir()
    (folder / "lab" / "image.raw").write_bytes(random.Random(1).randbytes(1 << 18) + bytes(1 << 18))
    hand_on(folder)
    hypervisor = Hypervisor("w", folder, kvm=False)
    with subprocess.Popen(
        [sys.executable, "-P", str(Path(__file__).parent.with_name("crash_world.py"))],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, "PYTHONPATH": f"{ROOT}{os.pathsep}{ROOT / 'src'}"},
        start_new_session=True,
    ) as server:
        try:
            hypervisor.start()
            yield World(folder / "lab", hypervisor, server)
        finally:
            # a run that a test gave up waiting for goes too
            os.killpg(server.pid, signal.SIGKILL)
            assert hypervisor.remove() == []


class Worlds:
    """A world for as many tests as go well in it, then another."""

    def __init__(self) -> None:
        self._open = ExitStack()
        self._now: World | None = None

    def now(self) -> World:
        if self._now is None:
            folder = self._open.enter_context(tempfile.TemporaryDirectory(prefix="hw"))
            self._now = self._open.enter_context(opened(Path(folder)))
        return self._now

    def end(self) -> None:
        self._now = None
        self._open.close()


@pytest.fixture(scope="module")
def worlds() -> Iterator[Worlds]:
    found = Worlds()
    yield found
    found.end()


@pytest.fixture
def world(worlds: Worlds, request: pytest.FixtureRequest) -> Iterator[World]:
    failed = request.session.testsfailed
    yield worlds.now()
    if request.session.testsfailed > failed:
        worlds.end()


def made(done: dict[str, Any]) -> dict[str, str]:
    return {name: op for op, name in done["steps"] if op not in ("delete-replaced", "create-replacement")}
