"""The result of an `up`: how it is reported, and what is recorded of it."""

from __future__ import annotations

import shutil
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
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
from halab.stack.timing import RunTimes, whole
from halab.stack.workspace import Workspace
from halab.status import Report
from halab.up.views.times import times
from halab.verify import Finding

#: Bytes: with less, a failed up is told of it.
_SCARCE = 256 << 20


@dataclass(frozen=True, slots=True)
class Built:
    """The result of one run of the program; `times` and `log` are None if there was nothing to do."""

    summary: Summary
    times: RunTimes | None
    log: Path | None


class Parts:
    """The phases of an up, with the seconds of each."""

    def __init__(self) -> None:
        self.seconds: dict[str, float] = {}
        self._began = time.monotonic()

    @property
    def total(self) -> float:
        return time.monotonic() - self._began

    @contextmanager
    def timed(self, name: str) -> Iterator[None]:
        began = time.monotonic()
        try:
            yield
        finally:
            self.seconds[name] = self.seconds.get(name, 0.0) + time.monotonic() - began


@dataclass(frozen=True, slots=True)
class Accepted:
    """`checks`: what the verification found. `proof`: the seconds of each node's fencing. `kept`: the golden snapshot
    that was saved. `health`: the last status, if one was taken.
    """

    ok: bool
    checks: tuple[Finding, ...] = ()
    proof: Mapping[str, float] = field(default_factory=dict)
    kept: Snapshot | None = None
    health: Report | None = None

    @property
    def verdict(self) -> str:
        """For the last line of an up that succeeded."""
        if self.health:
            return "is up" if self.health.healthy else "is up, but degraded,"
        return "is up" if self.checks else "is built, but not verified,"


@dataclass(frozen=True, slots=True)
class UpResult:
    """`parts`: the seconds of each phase. `restored`: the golden snapshot that was used instead of a build.

    `outputs`: the stack's, without secrets. The last three list manual edits on the nodes.
    """

    stack: str
    ok: bool
    verdict: str
    seconds: float
    parts: Mapping[str, float]
    engine: str
    built: Built
    accepted: Accepted
    restored: Snapshot | None = None
    outputs: Mapping[str, Any] = field(default_factory=dict)
    resets: tuple[str, ...] = ()
    repaired: tuple[Mapping[str, str], ...] = ()
    not_repaired: tuple[Mapping[str, str], ...] = ()

    @property
    def changed(self) -> bool:
        """Whether the program had anything to do."""
        return self.built.times is not None

    def require(self) -> UpResult:
        """Raises unless it is `ok`."""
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
        self.result, found, log = result, result.accepted, result.built.log
        causes = [
            *(f"{_name(failure)}: {readable(failure.error).strip()}" for failure in result.built.summary.failures),
            *(f"{finding.check}: {finding.evidence}" for finding in found.checks if not finding.ok),
            *(found.health.troubles if found.health else ()),
        ]
        super().__init__("\n".join([f"{result.stack} {result.verdict}{f'; log: {log}' if log else ''}", *causes[:6]]))


def _name(failure: Failure) -> str:
    return label(failure.urn) if failure.urn else "the program"


def tell(workspace: Workspace, built: Built, reporter: Reporter) -> None:
    """Report the failures, their logs and how to continue; or that there was nothing to do."""
    summary, stack = built.summary, workspace.stack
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
        parts = ", ".join(f"{name} {text.duration(seconds)}" for name, seconds in result.parts.items())
        console.print(Group("", times(result.built.times, every_step=every_step), f"parts: {parts}"))


def show(result: UpResult, console: Console, *, advice: bool = True) -> None:
    """Print the last lines of `halab up`. With `advice` they say how to use a cloud that was built or changed."""
    verdict = (f"\n{result.stack} {result.verdict}", "bold green" if result.ok else "bold red")
    console.print(Text.assemble(verdict, f" after {text.duration(result.seconds)}"))
    if advice and result.ok and result.changed:
        for name, url in (result.outputs.get("endpoints") or {}).items():
            console.print(f"  {name:<10} {url}")
        console.print(f"  CA         {result.outputs.get('ca_certificate', '')}")
        console.print(f"  next: ./halab status · ./halab fault list · ./halab down   (--stack {result.stack})")


def note_times(workspace: Workspace, found: RunTimes, accelerator: str, parts: Parts, *, ok: bool) -> None:
    """Record the times of this up; those of a complete and successful one also for `compare`."""
    noted = {**found.as_json(), "parts": _rounded(parts.seconds)}
    write_json(workspace.times, noted)
    if ok and whole(noted, workspace.plan.by_name):
        began = datetime.now(UTC) - timedelta(seconds=parts.total)
        machine = {"host": provenance.host(), "accelerator": accelerator, "versions": provenance.versions(workspace)}
        write_json(workspace.build, {**noted, "began": f"{began:%Y-%m-%dT%H:%M:%SZ}", **machine})


def _rounded(seconds: Mapping[str, float]) -> dict[str, float]:
    return {name: round(value, 1) for name, value in seconds.items()}


def document(result: UpResult) -> dict[str, Any]:
    """The output of `up --json`."""
    built, found = result.built, result.accepted
    return {
        "stack": result.stack,
        "ok": result.ok,
        "health": found.health and found.health.health,
        "seconds": round(result.seconds, 1),
        "parts": _rounded(result.parts),
        "engine": result.engine,
        "changed": result.changed,
        "counts": dict(built.summary.counts),
        "failures": [{"resource": key(f.urn), "error": f.error} for f in built.summary.failures],
        "fence_proof": dict(found.proof),
        "checks": [{"check": f.check, "ok": f.ok, "evidence": f.evidence} for f in found.checks],
        "times": built.times.as_json() if built.times else None,
        "log": str(built.log) if built.log else None,
        "outputs": result.outputs,
        "resets": result.resets,
        "repaired": result.repaired,
        "not_repaired": result.not_repaired,
        "golden": {"from": result.restored and result.restored.name, "kept": found.kept and found.kept.name},
    }
