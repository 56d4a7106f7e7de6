"""`./halab test`: from its options to its closing lines."""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

from halab.errors import DONE, FAILED, HalabError, RefusedError
from halab.host.equipment import own_tools
from halab.screen.text import duration
from halab.selftest import CHOICE, durations, levels, parts, passes, variants, workbench
from halab.selftest.levels import TIERS, Level
from halab.selftest.passes import Pass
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
    resume: bool = False


def run(workspace: Workspace, asked: Asked) -> int:
    _refuse_contradictions(asked)
    variants(os.environ.get(CHOICE, ""))  # refuses an unknown name before anything runs
    stages = _stages(asked)
    try:
        if stages:
            ok = _run_in_turn(workspace, stages, asked)
        else:
            _, ok = _run_level(workspace, _level(asked), asked)
    except KeyboardInterrupt:
        can_resume = len(stages) > 1 and not asked.match
        advice = "; with --resume, the same command leaves out the parts that have passed" if can_resume else ""
        raise HalabError(f"test: interrupted{advice}") from None
    return DONE if ok else FAILED


def _refuse_contradictions(asked: Asked) -> None:
    for name in asked.tiers:
        if name not in TIERS:
            raise RefusedError(f"--tier {name}: there are {', '.join(TIERS)}")
    if len(asked.levels) > 1:
        raise RefusedError(f"{' and '.join(level.name.split()[-1] for level in asked.levels)}: take one level")
    if asked.all_variants and (asked.levels or asked.tiers):
        raise RefusedError("--all-variants: is a run of its own, without --fast, --all, --long and --tier")
    if asked.parts and (asked.levels not in ((), (levels.LONG,)) or asked.tiers or asked.all_variants):
        raise RefusedError("--part: selects from --long, without --fast, --all, --all-variants and --tier")
    if asked.resume and (asked.match or not _stages(asked)):
        raise RefusedError("--resume: goes on with --long or --part, without --tier and --match")


def _stages(asked: Asked) -> dict[str, Level]:
    """What runs in turn, by name. That is nothing for a single level. Raises RefusedError for an unknown part."""
    if asked.parts:
        return {part.name: levels.of_part(part) for part in parts.named(asked.parts)}
    if asked.levels == (levels.LONG,) and not asked.tiers and not asked.match:
        return {"--all": levels.ALL} | {part.name: levels.of_part(part) for part in parts.PARTS}
    return {}


def _level(asked: Asked) -> Level:
    if asked.levels:
        return asked.levels[0]
    if asked.tiers or asked.all_variants:
        return replace(levels.ALL, runs="a part of what CI runs", complete=False)
    return levels.DEFAULT


def _run_level(workspace: Workspace, level: Level, asked: Asked) -> tuple[list[Tier], bool]:
    """Returns the results, and whether the level has passed."""
    chosen = [tier for tier in level.tiers if not asked.tiers or tier in asked.tiers]
    if asked.all_variants:
        chosen = [VARIANTS]
        os.environ[CHOICE] = "all"
    if asked.match:
        chosen = [tier for tier in chosen if tier != "lint"]
    _announce(level, asked)
    entering = _prepare(workspace, level, asked) if chosen != ["lint"] else []
    began = time.monotonic()
    with durations.recording(workspace.state / "log", level.name, asked.match) as journal:
        done = run_tiers(workspace.project, chosen, level, journal, asked.match, entering)
    lines, ok = report(done, time.monotonic() - began, strict=level.complete)
    print("\n".join(["", *lines]), flush=True)
    return done, ok


def _run_in_turn(workspace: Workspace, stages: dict[str, Level], asked: Asked) -> bool:
    """Returns whether all have passed. A stage that fails does not keep the next from running."""
    record = passes.file_of(workspace.project, workspace.state / "log")
    earlier = passes.read(record) if asked.resume else {}
    is_whole = not asked.match and not os.environ.get(CHOICE)
    if is_whole:
        passes.forget(record, [name for name in stages if name not in earlier])
    if not asked.parts:
        _announce(levels.LONG, asked)
    began = time.monotonic()
    results: list[Tier] = []
    for name, level in stages.items():
        if name in earlier:
            print(f"{level.name}: left out, since it has passed at {earlier[name].commit or 'an unknown commit'}")
            results.append(Tier(name, earlier[name].tests, 0, 0, earlier[name].seconds))
            continue
        commit = passes.commit_of(workspace.project)
        done, ok = _run_level(workspace, level, asked)
        results.append(total := _total(name, done))
        if ok and is_whole:
            passes.add(record, name, Pass(total.passed, round(total.seconds, 1), commit))
    lines, ok = report(results, time.monotonic() - began, strict=True)
    if len(stages) > 1 or stages.keys() <= earlier.keys():
        print("\n".join(["", *lines]))
    return ok


def _total(name: str, done: Sequence[Tier]) -> Tier:
    return Tier(
        name,
        passed=sum(tier.passed for tier in done),
        failed=sum(tier.failed for tier in done),
        skipped=sum(tier.skipped for tier in done),
        seconds=sum(tier.seconds for tier in done),
    )


def report(done: Sequence[Tier], seconds: float, *, strict: bool) -> tuple[list[str], bool]:
    """The closing lines, and whether the run passed. With `strict` a skipped test fails it."""
    width = max((len(tier.name) for tier in done), default=0)
    lines = [f"{tier.name:<{width}} {_counts([tier]):>32}  {duration(tier.seconds)}" for tier in done]
    if skipped := strict and any(tier.skipped for tier in done):
        lines.append("this level allows no skipped test: the lines above that begin with SKIPPED say what is missing")
    lines += [f"took {duration(seconds)}", _counts(done)]
    return lines, any(tier.passed for tier in done) and not any(tier.failed for tier in done) and not skipped


def _counts(done: Sequence[Tier]) -> str:
    total = _total("", done)
    skipped = f", {total.skipped} skipped" if total.skipped else ""
    return f"{total.passed} passed, {total.failed} failed{skipped}"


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
