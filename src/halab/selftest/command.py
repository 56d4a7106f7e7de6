"""`./halab test`: from its options to its closing lines."""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

from halab.errors import DONE, FAILED, RefusedError
from halab.host.equipment import own_tools
from halab.project import INSTALLED
from halab.screen.text import duration
from halab.selftest import CHOICE, durations, levels, parts, variants, workbench
from halab.selftest.levels import TIERS, Level
from halab.selftest.tiers import VARIANTS, Tier, run_tiers
from halab.stack.workspace import Workspace


@dataclass(frozen=True, slots=True)
class Asked:
    """The command line. `levels`: each that it names. `match`: pytest's -k."""

    levels: tuple[Level, ...] = ()
    tiers: tuple[str, ...] = ()
    match: str = ""
    all_variants: bool = False
    install: bool = True
    parts: tuple[str, ...] = ()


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
    _announce(level, asked)
    entering = _prepare(workspace, level, asked) if chosen != ["lint"] else []
    began = time.monotonic()
    with durations.recording(workspace.state / "log", level.name, asked.match) as journal:
        done = run_tiers(workspace.project, chosen, level, journal, asked.match, entering)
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
    if asked.parts:
        if asked.levels not in ((), (levels.LONG,)) or asked.tiers or asked.all_variants:
            raise RefusedError("--part: selects from --long, without --fast, --all, --all-variants and --tier")
        return levels.of_parts(parts.named(asked.parts))
    if asked.levels:
        return asked.levels[0]
    if asked.tiers or asked.all_variants:
        return replace(levels.ALL, runs="a part of what CI runs", complete=False)
    return levels.DEFAULT


def report(done: Sequence[Tier], seconds: float, *, strict: bool) -> tuple[list[str], bool]:
    """The closing lines, and whether the run passed. With `strict` a skipped test fails it."""
    width = max((len(tier.name) for tier in done), default=0)
    lines = [f"{tier.name:<{width}} {_counts([tier]):>32}  {duration(tier.seconds)}" for tier in done]
    if skipped := strict and any(tier.skipped for tier in done):
        lines.append("this level allows no skipped test: the lines above that begin with SKIPPED say what is missing")
    lines += [f"took {duration(seconds)}", _counts(done)]
    return lines, any(tier.passed for tier in done) and not any(tier.failed for tier in done) and not skipped


def _counts(done: Sequence[Tier]) -> str:
    passed, failed, skipped = (sum(getattr(tier, count) for tier in done) for count in ("passed", "failed", "skipped"))
    return f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else "")


def _announce(level: Level, asked: Asked) -> None:
    lines = level.announcement()
    is_partial = asked.tiers or asked.match or asked.all_variants
    print("\n".join([*lines[:-1], lines[-1] + "; this run is a part of that" * bool(is_partial)]), flush=True)


def _prepare(workspace: Workspace, level: Level, asked: Asked) -> list[str]:
    """Set up the programs that the tests use, where that is allowed. Returns the words that run a test among them."""
    say = partial(print, flush=True)
    if asked.install:
        own_tools.ensure(say)
    needs_go = level.markers != levels.FAST.markers
    entering = workbench.entering(workspace.project, say, may_build=asked.install, needs_go=needs_go)
    if entering:
        os.environ.update(workbench.variables())
    else:
        say("tests whose programs this host lacks are skipped; as root and with --install, test brings them all")
    return entering
