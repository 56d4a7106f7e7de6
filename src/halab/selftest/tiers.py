"""Runs the tiers: the linters, pytest, and the builds that they wait for."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from halab import children
from halab.host import capacity, owner
from halab.selftest import journal, lint
from halab.selftest.levels import Level
from halab.selftest.parts import BENCHMARK_FOLDER

#: The part of the lab tier that has all architectures.
VARIANTS = "variants"
_WITH_CLOUDS = ("lab", VARIANTS, BENCHMARK_FOLDER)
#: pytest's exit code for a folder without tests.
_NO_TESTS = 5
#: MiB of a host that has room for two of the lab's clouds.
_TWO_CLOUDS = 20 * 1024
#: Many tests without a cloud wait for a timer or a program, so they get more workers than there are cores.
_SPARE_WORKERS = 2


@dataclass(frozen=True, slots=True)
class Tier:
    """The result of one tier, or of several that ran together; `failed` counts errors too."""

    name: str
    passed: int
    failed: int
    skipped: int
    seconds: float


def run_tiers(
    project: Path, chosen: Sequence[str], level: Level, results: Path, match: str = "", entering: Sequence[str] = ()
) -> list[Tier]:
    """Run the linters, then the tiers without clouds together, then the lab. Its images are built meanwhile.

    The lab has the host to itself, and does not start after another tier has failed. `results` is the journal.
    `entering` has the words that run a command among the programs that the tests use.
    """
    # A shell's background jobs and their children ignore SIGINT, so a tier could not be interrupted.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # pytest has its own session, so it would not notice that the terminal is closed.
    if signal.getsignal(signal.SIGHUP) is signal.SIG_DFL:
        signal.signal(signal.SIGHUP, signal.default_int_handler)
    done: list[Tier] = []
    # A failed build is repeated, and so reported, by the test that needs it.
    builds = [(tier, _in_background(project, module, entering)) for tier, module in level.builds if tier in chosen]
    options = ["-m", level.markers, "-k", match]
    if level.part:
        options.append(f"--selftest-part={level.part.name}")
    try:
        for tiers in _rounds(chosen):
            name = ", ".join(tiers)
            if name == "lab" and any(tier.failed for tier in done):
                print("=== lab: not run, a cheaper tier failed", flush=True)
                break
            _wait_for_builds(name, [build for tier, build in builds if tier in tiers])
            print(f"=== {name}", flush=True)
            if name == "lint":
                done.append(_lint(project))
            else:
                arguments = [*_paths(tiers), *_workers(name, level), *options]
                done.append(_pytest(project, name, arguments, results, entering))
    finally:
        for _, begun in builds:
            begun.terminate()
            begun.wait()
        for made in (*project.glob(".*_cache"), *sorted(project.glob(".*_cache/**/*"))):
            owner.hand_back(made)
    return done


def _rounds(chosen: Sequence[str]) -> list[list[str]]:
    """The tiers that run together, in their order."""
    linters = [tier for tier in chosen if tier == "lint"]
    with_clouds = [tier for tier in chosen if tier in _WITH_CLOUDS]
    without_clouds = [tier for tier in chosen if tier not in (*linters, *with_clouds)]
    return [tiers for tiers in (linters, without_clouds, with_clouds) if tiers]


def _wait_for_builds(tier: str, builds: Sequence[subprocess.Popen[bytes]]) -> None:
    if any(build.poll() is None for build in builds):
        print(f"=== {tier}: waits for its builds, which take minutes the first time", flush=True)
    for build in builds:
        build.wait()


def _in_background(project: Path, module: Sequence[str], entering: Sequence[str]) -> subprocess.Popen[bytes]:
    """Start the build that a tier needs. It takes minutes the first time."""
    command = [*entering, "nice", sys.executable, "-m", *module]
    quiet = subprocess.DEVNULL
    environment = children.environment(**children.modules())
    return children.start(command, cwd=project, env=environment, stdin=quiet, stdout=quiet, stderr=quiet)


def _lint(project: Path) -> Tier:
    """Each linter counts as one test."""
    began = time.monotonic()
    linters = lint.linters(project)
    failed = 0
    with ThreadPoolExecutor(_cores()) as pool:
        complaints = pool.map(partial(lint.complaint, project), linters.values())
        for name, complaint in zip(linters, complaints, strict=True):
            print(f"{name}: ok" if complaint is None else f"{name}: FAILED\n{complaint}", flush=True)
            failed += complaint is not None
    return Tier("lint", len(linters) - failed, failed, 0, time.monotonic() - began)


def search_path() -> str:
    """The tests' PATH. It lacks halab's tools, as a user's does."""
    given = os.environ.get("PATH") or os.defpath
    return os.pathsep.join([str(Path(sys.executable).parent), given, "/usr/sbin", "/usr/bin"])


def _cores() -> int:
    return len(os.sched_getaffinity(0))


def _paths(tiers: Sequence[str]) -> list[str]:
    return ["tests/lab/test_architectures.py" if tier == VARIANTS else f"tests/{tier}" for tier in tiers]


def _workers(name: str, level: Level) -> list[str]:
    """pytest's options for running files side by side, in the order of plugin.py."""
    side_by_side = ["--dist=loadfile", "--no-loadscope-reorder"]
    if name not in _WITH_CLOUDS:
        return [*side_by_side, f"--numprocesses={_cores() + _SPARE_WORKERS}"]
    is_quiet = level.part is not None and level.part.quiet
    if name == "lab" and not is_quiet and capacity.memory() >= _TWO_CLOUDS:
        return [*side_by_side, f"--numprocesses={level.lab_workers}", "-vv"]
    return ["-s"]


def _pytest(project: Path, name: str, options: Sequence[str], results: Path, entering: Sequence[str]) -> Tier:
    began = time.monotonic()
    earlier = len(journal.read(results))
    # A test's own folder has to be short enough for a socket's path.
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        own = ["-p", "halab.selftest.plugin", f"--selftest-journal={results}", f"--basetemp={folder}/t"]
        # The timeout ends a test that hangs, but not a slow test on a busy host.
        code = _run(project, name, ["-q", "--timeout=600", "--durations=12", *own, *options], entering)
    counts = Counter(entry.outcome for entry in journal.read(results)[earlier:])
    has_broken_down = code not in (0, _NO_TESTS) and not counts["failed"]
    failed = 1 if has_broken_down else counts["failed"]
    return Tier(name, counts["passed"], failed, counts["skipped"], time.monotonic() - began)


def _run(project: Path, name: str, options: Sequence[str], entering: Sequence[str]) -> int:
    """Returns pytest's exit code. After an interrupt, it waits until pytest has cleaned up."""
    environment = children.environment(PATH=search_path(), **children.modules())
    # Unbuffered, so that a log shows what an hour-long test prints while it runs.
    command = [*entering, sys.executable, "-u", "-m", "pytest", *options]
    process = children.start(command, cwd=project, env=environment, start_new_session=True)
    try:
        return process.wait()
    except KeyboardInterrupt:
        os.killpg(process.pid, signal.SIGINT)
        print(f"=== {name}: taking down its clouds", flush=True)
        process.wait()
        raise
