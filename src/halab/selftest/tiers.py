"""Runs the tiers: the linters, pytest, and the builds that they wait for."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from halab import children
from halab.debug import ignoring
from halab.host import capacity, owner
from halab.selftest.checkout import tracked
from halab.selftest.levels import Level

#: The part of the lab tier that has all architectures.
VARIANTS = "variants"
_COUNT = re.compile(r"(\d+) (passed|failed|errors?|skipped|xfailed|xpassed|deselected)\b")
#: pytest's exit code for a folder without tests.
_NOTHING = 5
#: MiB of a host that has room for two of the lab's clouds.
_TWO_CLOUDS = 20 * 1024


@dataclass(frozen=True, slots=True)
class Tier:
    """The result of one tier; `failed` counts errors too."""

    name: str
    passed: int
    failed: int
    skipped: int
    seconds: float


def run_tiers(project: Path, chosen: Sequence[str], level: Level, journal: Path, match: str = "") -> list[Tier]:
    """Run the tiers in turn, and meanwhile build the images for the lab, which comes last.

    The lab has the host to itself, and does not start after another tier has failed. `journal` gets the durations.
    """
    # A shell's background jobs and their children ignore SIGINT, so a tier could not be interrupted.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    done: list[Tier] = []
    # A failed build is repeated, and so reported, by the test that needs it.
    builds = [(tier, _in_background(project, module)) for tier, module in level.builds if tier in chosen]
    options = ["-m", level.markers, "-k", match, "-p", "halab.selftest.plugin", f"--selftest-journal={journal}"]
    options += [f"--selftest-part={part.name}" for part in level.parts]
    try:
        for name in chosen:
            failed = any(tier.failed for tier in done)
            if name == "lab" and failed:
                print("=== lab: not run, a cheaper tier failed", flush=True)
                break
            _wait_for_builds(name, [build for tier, build in builds if tier == name])
            print(f"=== {name}", flush=True)
            done.append(_lint(project) if name == "lint" else _pytest(project, name, level, options))
    finally:
        for _, begun in builds:
            begun.terminate()
            begun.wait()
        for made in (*project.glob(".*_cache"), *sorted(project.glob(".*_cache/**/*"))):
            owner.hand_back(made)
    return done


def _wait_for_builds(tier: str, builds: Sequence[subprocess.Popen[bytes]]) -> None:
    if any(build.poll() is None for build in builds):
        print(f"=== {tier}: waits for its builds, which take minutes the first time", flush=True)
    for build in builds:
        build.wait()


def _in_background(project: Path, module: Sequence[str]) -> subprocess.Popen[bytes]:
    """Start the build that a tier needs. It takes minutes the first time."""
    command = ["nice", sys.executable, "-m", *module]
    quiet = subprocess.DEVNULL
    environment = children.environment(**children.modules())
    return children.start(command, cwd=project, env=environment, stdin=quiet, stdout=quiet, stderr=quiet)


def _lint(project: Path) -> Tier:
    """Each linter counts as one test."""
    began = time.monotonic()
    passed = failed = 0
    for name, command in linters(project):
        done = children.ask(command, cwd=project, env=children.environment(**children.modules()))
        if done.returncode:
            failed += 1
            print(f"{name}: FAILED\n{done.stdout}{done.stderr}", flush=True)
        else:
            passed += 1
            print(f"{name}: ok", flush=True)
    return Tier("lint", passed, failed, 0, time.monotonic() - began)


def linters(project: Path) -> Iterator[tuple[str, list[str]]]:
    """Name and command of every linter, all from this Python's own environment."""
    tools = Path(sys.executable).parent
    with ignoring(FileExistsError):  # see src/halab/components.py
        (project / "src/halab/components").symlink_to("../../components")
    files = tracked(project)
    shell = [name for name in files if name.endswith(".sh") or name in ("halab", ".ci/run")]
    shell += [name for name in files if name.startswith("plugins/")]
    yaml = [name for name in files if name.endswith((".yaml", ".yml"))]
    # Ruff's cache keeps a file's verdict even when the modules that it imports have moved.
    yield "ruff check", [str(tools / "ruff"), "check", "--no-cache", "."]
    yield "ruff format", [str(tools / "ruff"), "format", "--check", "."]
    yield "mypy", [str(tools / "mypy"), "src/halab", "__main__.py", "examples"]
    yield "import contracts", [str(tools / "lint-imports")]
    yield "shellcheck", [str(tools / "shellcheck"), "--external-sources", *shell]
    yield "yamllint", [str(tools / "yamllint"), "--strict", *yaml]


def _paths(tier: str, level: Level) -> list[str]:
    if tier == VARIANTS:
        return ["tests/lab/test_architectures.py"]
    if level.parts:
        paths = (selection.path for part in level.parts for selection in part.selections if selection.tier == tier)
        return list(dict.fromkeys(paths))
    return [f"tests/{tier}"]


def _pytest(project: Path, name: str, level: Level, options: Sequence[str]) -> Tier:
    """Run pytest on the level's files of the tier."""
    selection = [*_paths(name, level), *options]
    quiet = any(part.quiet for part in level.parts)
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        # A test's own folder has to be short enough for a socket's path.
        spread = ["--dist=loadfile", f"--basetemp={folder}/t", *selection]
        if name not in ("lab", VARIANTS):
            return _under_pytest(project, name, [*spread, "--numprocesses=auto"])
        if name == "lab" and not quiet and capacity.memory() >= _TWO_CLOUDS:
            # One cloud computes while the other waits for a timer.
            return _under_pytest(project, name, [*spread, "--numprocesses=2", "--no-loadscope-reorder", "-vv"])
        return _under_pytest(project, name, ["-s", *selection])


def _under_pytest(project: Path, name: str, options: Sequence[str]) -> Tier:
    began = time.monotonic()
    # The timeout ends a test that hangs, but not a slow test on a busy host.
    command = [sys.executable, "-m", "pytest", "-q", "--timeout=600", "--durations=12", *options]
    programs = f"{Path(sys.executable).parent}{os.pathsep}{children.search()}"
    process = children.start(
        command,
        cwd=project,
        env=children.environment(PATH=programs, **children.modules()),
        stdout=subprocess.PIPE,
        text=True,
        errors="replace",
        start_new_session=True,
    )
    try:
        last = _pass_on(process)
    except KeyboardInterrupt:
        print(f"=== {name}: taking down its clouds", flush=True)
        os.killpg(process.pid, signal.SIGINT)
        _pass_on(process)
        raise
    code = process.wait()
    counts = {word.rstrip("s"): int(number) for number, word in _COUNT.findall(last)}
    failed = counts.get("failed", 0) + counts.get("error", 0)
    if code not in (0, _NOTHING) and not failed:
        failed = 1
    return Tier(name, counts.get("passed", 0), failed, counts.get("skipped", 0), time.monotonic() - began)


def _pass_on(process: subprocess.Popen[str]) -> str:
    """Print pytest's output until it ends. Returns the line with the counts."""
    assert process.stdout is not None
    last = ""
    for line in process.stdout:
        print(line, end="", flush=True)
        last = line if _COUNT.search(line) and " in " in line else last
    return last
