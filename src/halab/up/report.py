"""The result of an `up`: how it is reported, and what is recorded of it."""

from __future__ import annotations

import shutil
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from rich.console import Console, Group
from rich.text import Text

from halab.components.recipes.steps import BOOT
from halab.embedded.engine.events import Failure, Summary
from halab.errors import HalabError
from halab.host.files import write_json
from halab.labels import key, label, readable
from halab.screen import text
from halab.screen.progress import Reporter
from halab.snapshot.store import Snapshot
from halab.stack import provenance
from halab.stack.parts import Parts
from halab.stack.timing import RunTimes, whole
from halab.stack.workspace import Workspace
from halab.status import Report
from halab.up.views.times import times
from halab.verify import Finding

#: The released key, in `parts`, of the time that a restore of the golden snapshot takes.
GOLDEN_PART = "golden cloud"
_TITLES = {GOLDEN_PART: "golden snapshot"}
#: A failed `up` mentions the disk if fewer bytes than this are free.
_SCARCE = 256 << 20


@dataclass(frozen=True, slots=True)
class Built:
    """The result of one run of the program; `times` and `log` are None if there was nothing to do."""

    summary: Summary
    times: RunTimes | None
    log: Path | None


@dataclass(frozen=True, slots=True)
class Accepted:
    """The result of the checks that follow a build."""

    ok: bool
    #: What the verification has found.
    checks: tuple[Finding, ...] = ()
    #: The seconds that the test fencing of each node took.
    proof: Mapping[str, float] = field(default_factory=dict)
    #: The golden snapshot, if one was saved.
    kept: Snapshot | None = None
    #: The last status, if one was taken.
    health: Report | None = None

    @property
    def verdict(self) -> str:
        """The words after the stack's name in the last lines of a successful `up`."""
        if self.health:
            return "is up" if self.health.healthy else "is up, but degraded,"
        return "is up" if self.checks else "is built, but not verified,"


@dataclass(frozen=True, slots=True)
class UpResult:
    """The result of an `up` or a `replace`."""

    stack: str
    ok: bool
    verdict: str
    seconds: float
    #: The seconds of each phase.
    parts: Mapping[str, float]
    engine: str
    built: Built
    accepted: Accepted
    #: The golden snapshot, if that was restored instead of a build.
    restored: Snapshot | None = None
    #: The stack's outputs, without secrets.
    outputs: Mapping[str, Any] = field(default_factory=dict)
    #: The manual edits that the repeated steps have undone.
    resets: tuple[str, ...] = ()
    #: The drift that `repair` has undone.
    repaired: tuple[Mapping[str, str], ...] = ()
    #: The drift that remains after `repair`.
    not_repaired: tuple[Mapping[str, str], ...] = ()

    @property
    def changed(self) -> bool:
        """Whether the program had anything to do."""
        return self.built.times is not None

    def require(self) -> UpResult:
        """Return this result if it is `ok`. Otherwise raise UpError, or UpInterrupt after Ctrl-C."""
        if not self.ok:
            raise (UpInterrupt if self.built.summary.cancelled else UpError)(self)
        return self


class UpInterrupt(KeyboardInterrupt):
    """Ctrl-C has stopped the engine."""

    def __init__(self, result: UpResult) -> None:
        self.result = result
        super().__init__(result.stack)


class UpError(HalabError):
    """An `up` or a `replace` ran and did not end with a working cloud."""

    def __init__(self, result: UpResult) -> None:
        self.result = result
        accepted = result.accepted
        log = result.built.log
        causes = [
            *(f"{_name(failure)}: {readable(failure.error).strip()}" for failure in result.built.summary.failures),
            *(f"{finding.check}: {finding.evidence}" for finding in accepted.checks if not finding.ok),
            *(accepted.health.troubles if accepted.health else ()),
        ]
        super().__init__("\n".join([f"{result.stack} {result.verdict}{f'; log: {log}' if log else ''}", *causes[:6]]))


def _name(failure: Failure) -> str:
    return label(failure.urn) if failure.urn else "the program"


def tell(workspace: Workspace, built: Built, reporter: Reporter) -> None:
    """Report the failures, their logs and how to continue; or that there was nothing to do."""
    summary = built.summary
    stack = workspace.stack
    if built.times is None and summary.ok:
        reporter.say(f"nothing to do: {text.counted(len(summary.steps), 'resource')} unchanged")
    for failure in summary.failures:
        lines = readable(failure.error).strip().splitlines()[:16] or ["no reason given"]
        reporter.say(": " + "\n    ".join(lines), "error", f"failed: {_name(failure)}")
        if _name(failure).startswith(BOOT):
            node = _name(failure).removeprefix(BOOT)
            reporter.say(f"    its console log: ./halab console {node} --log --stack {stack}")
    if not summary.ok:
        outcome = "interrupted" if summary.cancelled else text.counted(len(summary.failures), "failure")
        log = f"; log: {built.log}" if built.log else ""
        if (free := shutil.disk_usage(workspace.state).free) < _SCARCE:
            reporter.say(f"the file system of {workspace.state} is full: {free >> 20} MiB left; make room first")
        reporter.say(f"{outcome}{log}; a node's logs: ./halab logs NODE; to continue: ./halab up --stack {stack}")


def show_times(result: UpResult, console: Console, *, every_step: bool) -> None:
    """Print where the time went, if the program had anything to do. By default only the slowest steps are listed."""
    if result.built.times:
        titled = {_TITLES.get(name, name): seconds for name, seconds in result.parts.items()}
        parts = ", ".join(f"{title} {text.duration(seconds)}" for title, seconds in titled.items())
        console.print(Group("", times(result.built.times, every_step=every_step), f"parts: {parts}"))


def show(result: UpResult, console: Console, *, advice: bool = True) -> None:
    """Print the last lines of `halab up`. With `advice` they say how to use a cloud that was built or changed."""
    verdict = (f"\n{result.stack} {result.verdict}", "bold green" if result.ok else "bold red")
    console.print(Text.assemble(verdict, f" after {text.duration(result.seconds)}"))
    if advice and result.ok and result.changed:
        endpoints = sorted((result.outputs.get("endpoints") or {}).items())
        rows = [*endpoints, ("CA", result.outputs.get("ca_certificate", ""))]
        width = max(len(name) for name, _ in rows)
        for name, place in rows:
            console.print(f"  {name:<{width}}  {place}")
        console.print(f"  next: ./halab status · ./halab fault list · ./halab down   (--stack {result.stack})")


def note_times(workspace: Workspace, run_times: RunTimes, accelerator: str, parts: Parts, *, ok: bool) -> None:
    """Store the times of this `up` for `graph`. If it has built a whole cloud, store them for `compare` too."""
    noted = {**run_times.as_json(), "parts": _rounded(parts.seconds)}
    write_json(workspace.times, noted)
    if ok and whole(noted, workspace.plan.by_name):
        began = datetime.now(UTC) - timedelta(seconds=parts.total)
        machine = {"host": provenance.host(), "accelerator": accelerator, "versions": provenance.versions(workspace)}
        write_json(workspace.build, {**noted, "began": f"{began:%Y-%m-%dT%H:%M:%SZ}", **machine})


def _rounded(seconds: Mapping[str, float]) -> dict[str, float]:
    return {name: round(value, 1) for name, value in seconds.items()}


def document(result: UpResult) -> dict[str, Any]:
    """The output of `up --json`."""
    built = result.built
    accepted = result.accepted
    return {
        "stack": result.stack,
        "ok": result.ok,
        "health": accepted.health and accepted.health.health,
        "seconds": round(result.seconds, 1),
        "parts": _rounded(result.parts),
        "engine": result.engine,
        "changed": result.changed,
        "counts": dict(built.summary.counts),
        "failures": [{"resource": key(f.urn), "error": f.error} for f in built.summary.failures],
        "fence_proof": dict(accepted.proof),
        "checks": [{"check": f.check, "ok": f.ok, "evidence": f.evidence} for f in accepted.checks],
        "times": built.times.as_json() if built.times else None,
        "log": str(built.log) if built.log else None,
        "outputs": result.outputs,
        "resets": result.resets,
        "repaired": result.repaired,
        "not_repaired": result.not_repaired,
        "golden": {"from": result.restored and result.restored.name, "kept": accepted.kept and accepted.kept.name},
    }
