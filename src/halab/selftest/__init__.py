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
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from halab import children
from halab.components.variant import Variant
from halab.errors import DONE, FAILED, RefusedError
from halab.host import capacity, doctor, install, owner
from halab.host.requirements import Need, Packages, missing, packages_for
from halab.project import INSTALLED
from halab.screen.text import duration
from halab.selftest import levels
from halab.selftest.checkout import tracked
from halab.selftest.levels import TIERS, Level
from halab.stack.workspace import Workspace

#: The part of the lab tier that has all architectures.
VARIANTS = "variants"
#: Environment: the architectures that the lab tries, with commas between.
CHOICE = "HALAB_TEST_VARIANT"
_COUNT = re.compile(r"(\d+) (passed|failed|errors?|skipped|xfailed|xpassed|deselected)\b")
#: pytest's exit code for a folder without tests.
_NOTHING = 5
#: MiB of a host that has room for two of the lab's clouds.
_TWO_CLOUDS = 20 * 1024


@dataclass(frozen=True, slots=True)
class Asked:
    """The command line. `levels`: each that it names. `match`: pytest's -k."""

    levels: tuple[Level, ...] = ()
    tiers: tuple[str, ...] = ()
    match: str = ""
    all_variants: bool = False
    install: bool = True


@dataclass(frozen=True, slots=True)
class Tier:
    """The result of one tier; `failed` counts errors too."""

    name: str
    passed: int
    failed: int
    skipped: int
    seconds: float


def run(workspace: Workspace, asked: Asked) -> int:
    if INSTALLED:
        raise RefusedError("test: the package has no tests; run ./halab test in a checkout")
    level = _level(asked)
    chosen = [tier for tier in level.tiers if not asked.tiers or tier in asked.tiers]
    if asked.all_variants:
        chosen = [VARIANTS]
        os.environ[CHOICE] = "all"
    if asked.match:
        chosen = [tier for tier in chosen if tier != "lint"]
    variants(os.environ.get(CHOICE, ""))  # refuses an unknown name before anything runs
    _prepare(workspace, level, asked)
    began, done = time.monotonic(), _tiers(workspace.project, chosen, level, asked.match)
    lines, ok = report(done, time.monotonic() - began, strict=level.complete)
    print("\n".join(["", *lines]))
    return DONE if ok else FAILED


def _level(asked: Asked) -> Level:
    """Raises RefusedError for options that contradict each other."""
    for name in asked.tiers:
        if name not in TIERS:
            raise RefusedError(f"--tier {name}: there are {', '.join(TIERS)}")
    if len(asked.levels) > 1:
        raise RefusedError(f"{' and '.join(level.name.split()[-1] for level in asked.levels)}: take one level")
    if asked.all_variants and (asked.levels or asked.tiers):
        raise RefusedError("--all-variants: is a run of its own, without --fast, --all, --long and --tier")
    if asked.levels:
        return asked.levels[0]
    if asked.tiers or asked.all_variants:
        return replace(levels.ALL, runs="a part of what CI runs", complete=False)
    return levels.DEFAULT


def report(done: Sequence[Tier], seconds: float, *, strict: bool) -> tuple[list[str], bool]:
    """The closing lines, and whether the run passed. With `strict` a skipped test fails it."""
    lines = [f"{tier.name:<8} {_counts([tier]):>32}  {duration(tier.seconds)}" for tier in done]
    if skipped := strict and any(tier.skipped for tier in done):
        lines.append("this level allows no skipped test: the lines above that begin with SKIPPED say what is missing")
    lines += [f"took {duration(seconds)}", _counts(done)]
    return lines, any(tier.passed for tier in done) and not any(tier.failed for tier in done) and not skipped


def _counts(done: Sequence[Tier]) -> str:
    passed, failed, skipped = (sum(getattr(tier, count) for tier in done) for count in ("passed", "failed", "skipped"))
    return f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else "")


def variants(asked: str) -> tuple[Variant, ...]:
    """The architectures of a value of CHOICE. Raises RefusedError for an unknown name."""
    names = [name.strip() for name in asked.split(",")] if asked not in ("", "all") else list(Variant)
    for name in names:
        if name not in set(Variant):
            raise RefusedError(f"{CHOICE}: {name!r}: there are {', '.join(sorted(Variant))}, and all")
    return tuple(map(Variant, names))


def _tiers(project: Path, chosen: Sequence[str], level: Level, match: str = "") -> list[Tier]:
    """Run the tiers in turn, and meanwhile build the images for the lab, which comes last.

    The lab has the host to itself, and does not start after another tier has failed.
    """
    # A shell's background jobs and their children ignore SIGINT, so a tier could not be interrupted.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    done: list[Tier] = []
    # A failed build is repeated, and so reported, by the test that needs it.
    builds = {tier: _in_background(project, module) for tier, module in level.builds if tier in chosen}
    selection = ["-m", level.markers, "-k", match]
    try:
        for name in chosen:
            failed = any(tier.failed for tier in done)
            if name == "lab" and failed:
                print("=== lab: not run, a cheaper tier failed", flush=True)
                break
            if name in builds and builds[name].poll() is None:
                print(f"=== {name}: waits for its builds, which take minutes the first time", flush=True)
                builds[name].wait()
            print(f"=== {name}", flush=True)
            done.append(_lint(project) if name == "lint" else _pytest(project, name, selection))
    finally:
        for begun in builds.values():
            begun.terminate()
            begun.wait()
        for made in (*project.glob(".*_cache"), *sorted(project.glob(".*_cache/**/*"))):
            owner.hand_back(made)
    return done


def _in_background(project: Path, module: Sequence[str]) -> subprocess.Popen[bytes]:
    """Start the build that a tier needs. It takes minutes the first time."""
    command = ["nice", sys.executable, "-m", *module]
    quiet = subprocess.DEVNULL
    environment = children.environment(**children.modules())
    return children.start(command, cwd=project, env=environment, stdin=quiet, stdout=quiet, stderr=quiet)


def _prepare(workspace: Workspace, level: Level, asked: Asked) -> None:
    """Say what the run does, then install the programs that its tests use, where that is allowed."""
    lacking, host = doctor.lacks(embedded=True, test=True), doctor.release()
    if level.markers != levels.FAST.markers:
        lacking += missing(install.exists, [Need.ALL_TESTS])
    wanted = packages_for(lacking, host) if host and asked.install and os.geteuid() == 0 else Packages((), ())
    lines = level.announcement([*wanted.backports, *wanted.plain])
    partial = asked.tiers or asked.match or asked.all_variants
    print("\n".join([*lines[:-1], lines[-1] + "; this run is a part of that" * bool(partial)]), flush=True)
    if host and wanted:
        install.install(lacking, host, workspace.state / "log" / "install.log", print)
    elif lacking:
        names = ", ".join(requirement.name for requirement in lacking)
        print(f"this host lacks {names}: tests that need them are skipped; as root, test installs them", flush=True)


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
    with suppress(FileExistsError):  # see src/halab/components.py
        (project / "src/halab/components").symlink_to("../../components")
    files = tracked(project)
    shell = [name for name in files if name.endswith(".sh") or name in ("halab", ".ci/run")]
    shell += [name for name in files if name.startswith("plugins/")]
    yaml = [name for name in files if name.endswith((".yaml", ".yml"))]
    yield "ruff check", [str(tools / "ruff"), "check", "."]
    yield "ruff format", [str(tools / "ruff"), "format", "--check", "."]
    yield "mypy", [str(tools / "mypy"), "src/halab", "__main__.py", "examples"]
    yield "import contracts", [str(tools / "lint-imports")]
    yield "shellcheck", [str(tools / "shellcheck"), "--external-sources", *shell]
    yield "yamllint", [str(tools / "yamllint"), "--strict", *yaml]


def _pytest(project: Path, name: str, selection: Sequence[str]) -> Tier:
    """Run pytest on the tier's folder."""
    with tempfile.TemporaryDirectory(prefix="hl-") as folder:
        # A test's own folder has to be short enough for a socket's path.
        spread = ["--dist=loadfile", f"--basetemp={folder}/t", *selection]
        if name not in ("lab", VARIANTS):
            return _under_pytest(project, name, [*spread, "--numprocesses=auto"])
        if name == "lab" and capacity.memory() >= _TWO_CLOUDS:  # one computes while the other waits for a timer
            return _under_pytest(project, name, [*spread, "--numprocesses=2", "--no-loadscope-reorder", "-vv"])
        return _under_pytest(project, name, ["-s", *selection])


def _under_pytest(project: Path, name: str, options: Sequence[str]) -> Tier:
    began = time.monotonic()
    path = "tests/lab/test_architectures.py" if name == VARIANTS else f"tests/{name}"
    # The timeout ends a test that hangs, but not a slow test on a busy host.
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
