"""halab's own tests, tier by tier, with one line at the end that counts them all."""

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

from components.variant import Variant
from halab import children
from halab.admission import doctor as actions
from halab.errors import DONE, FAILED, RefusedError
from halab.host import capacity, doctor, owner
from halab.project import INSTALLED
from halab.screen import text
from halab.screen.text import duration
from halab.stack.workspace import Workspace

TIERS = ("lint", "pure", "recipe", "program", "engine", "lab")
#: The part of the lab tier that has all architectures.
VARIANTS = "variants"
_FAST = tuple(tier for tier in TIERS if tier != "lab")
#: Environment: the architectures that the lab tries, with commas between.
CHOICE = "HALAB_TEST_VARIANT"
_COUNT = re.compile(r"(\d+) (passed|failed|errors?|skipped|xfailed|xpassed|deselected)\b")
#: pytest's exit code for a folder without tests.
_NOTHING = 5
#: MiB of a host that has room for two of the lab's clouds.
_TWO_CLOUDS = 20 * 1024


@dataclass(frozen=True, slots=True)
class Tier:
    """What one tier came to; `failed` counts errors too."""

    name: str
    passed: int
    failed: int
    skipped: int
    seconds: float


def run(workspace: Workspace, *, fast: bool, install: bool, only: Sequence[str], all_variants: bool = False) -> int:
    """`all_variants`: nothing but every architecture's up, fault and down."""
    if INSTALLED:
        raise RefusedError("test: the package has no tests; run ./halab test in a checkout")
    for name in only:
        if name not in TIERS:
            raise RefusedError(f"--tier {name}: there are {', '.join(TIERS)}")
    if all_variants and (fast or only):
        raise RefusedError("--all-variants: is a run of its own, without --fast and --tier")
    chosen = [tier for tier in (_FAST if fast else TIERS) if not only or tier in only]
    if all_variants:
        chosen = [VARIANTS]
        os.environ[CHOICE] = "all"
    variants(os.environ.get(CHOICE, ""))  # a name that is none is refused before anything runs
    _prepare(workspace, install)
    began, done = time.monotonic(), _tiers(workspace.project, chosen)
    print()
    for tier in done:
        skipped = f", {tier.skipped} skipped" if tier.skipped else ""
        print(f"{tier.name:<8} {tier.passed:>4} passed, {tier.failed} failed{skipped}  {duration(tier.seconds)}")
    passed, failed = sum(tier.passed for tier in done), sum(tier.failed for tier in done)
    print(f"{passed} passed, {failed} failed  {duration(time.monotonic() - began)}")
    return FAILED if failed or not passed else DONE


def variants(asked: str) -> tuple[Variant, ...]:
    """The architectures of a value of CHOICE. Raises RefusedError for a name that is none."""
    names = [name.strip() for name in asked.split(",")] if asked not in ("", "all") else list(Variant)
    for name in names:
        if name not in set(Variant):
            raise RefusedError(f"{CHOICE}: {name!r}: there are {', '.join(sorted(Variant))}, and all")
    return tuple(map(Variant, names))


def _tiers(project: Path, chosen: Sequence[str]) -> list[Tier]:
    """The tiers one after the other; while they run the images are built that the lab, which comes last, needs.

    The lab has the host to itself, and is not begun once another tier has failed.
    """
    # In a shell's background it is ignored, by what is begun there too: a tier could not be ended (_pytest).
    signal.signal(signal.SIGINT, signal.default_int_handler)
    done: list[Tier] = []
    # What goes wrong there the test says that needs it, since it builds what is missing.
    needs = {"engine": "tests.engine.cli.build", "lab": "tests.lab.images"}
    builds = {tier: _in_background(project, module) for tier, module in needs.items() if tier in chosen}
    try:
        for name in chosen:
            failed = any(tier.failed for tier in done)
            if name == "lab" and failed:
                print("=== lab: not run, a cheaper tier failed", flush=True)
                break
            if name in builds and builds[name].poll() is None:
                print(f"=== {name}: waits for {needs[name]}, which takes minutes the first time", flush=True)
                builds[name].wait()
            print(f"=== {name}", flush=True)
            done.append(_lint(project) if name == "lint" else _pytest(project, name))
    finally:
        for begun in builds.values():
            begun.terminate()
            begun.wait()
        for made in (*project.glob(".*_cache"), *sorted(project.glob(".*_cache/**/*"))):
            owner.hand_back(made)
    return done


def _in_background(project: Path, module: str) -> subprocess.Popen[bytes]:
    """The build of what a tier needs: minutes the first time, nothing after that."""
    command = ["nice", sys.executable, "-m", module]
    quiet = subprocess.DEVNULL
    environment = children.environment(**children.modules())
    return children.start(command, cwd=project, env=environment, stdin=quiet, stdout=quiet, stderr=quiet)


def _prepare(workspace: Workspace, install: bool) -> None:
    """The programs that tests run, installed where that may be; without them those tests say that they are skipped."""
    if install:
        actions.packages(workspace, True, True, text.console(), test=True)
    if lacking := doctor.lacks(embedded=True, test=True):
        names = ", ".join(one.name for one in lacking)
        print(f"this host lacks {names}: tests that need them are skipped ({doctor.INSTALL}, as root)", flush=True)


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
    files = tracked(project)
    shell = [name for name in files if name.endswith(".sh") or name in ("halab", ".ci/run")]
    yaml = [name for name in files if name.endswith((".yaml", ".yml"))]
    yield "ruff check", [str(tools / "ruff"), "check", "."]
    yield "ruff format", [str(tools / "ruff"), "format", "--check", "."]
    yield "mypy", [str(tools / "mypy"), "components", "src/halab", "__main__.py", "tests"]
    yield "import contracts", [str(tools / "lint-imports")]
    yield "shellcheck", [str(tools / "shellcheck"), "--external-sources", *shell]
    yield "yamllint", [str(tools / "yamllint"), "--strict", *yaml]


def tracked(project: Path) -> list[str]:
    """The checkout's files, by their paths in it; in a copy without git's folder all but hidden ones."""
    listed = children.git(project, "ls-files", "-z")
    if listed.returncode:
        found = [str(path.relative_to(project)) for path in project.rglob("*")]
        names = [name for name in found if not name.startswith(".")]
    else:
        names = listed.stdout.split("\0")
    return [name for name in names if name and (project / name).is_file()]


def _pytest(project: Path, name: str) -> Tier:
    """The tier's folder under pytest, its output passed on as it comes."""
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        # A test's own folder has to be short enough for a socket's path.
        spread = ["--dist=loadfile", f"--basetemp={folder}/t"]
        if name == "lab" and capacity.memory() >= _TWO_CLOUDS:  # one computes while the other waits for a timer
            return _under_pytest(project, name, [*spread, "--numprocesses=2", "--no-loadscope-reorder", "-vv"])
        return _under_pytest(project, name, ["-s"] if name in ("lab", VARIANTS) else [*spread, "--numprocesses=auto"])


def _under_pytest(project: Path, name: str, options: Sequence[str]) -> Tier:
    began = time.monotonic()
    path = "tests/lab/test_architectures.py" if name == VARIANTS else f"tests/{name}"
    # A test that hangs ends, and on a host so busy that a second of work takes a minute no other does.
    command = [sys.executable, "-m", "pytest", path, "-q", "--timeout=600", "--durations=12", *options]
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
        print(f"=== {name}: taking down what it has brought up", flush=True)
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
    """Print what pytest says until its end; its line with the counts."""
    assert process.stdout is not None
    last = ""
    for line in process.stdout:
        print(line, end="", flush=True)
        last = line if _COUNT.search(line) and " in " in line else last
    return last
