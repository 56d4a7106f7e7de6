"""The report of a rehearsal, for people."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from rich.console import RenderableType
from rich.text import Text

from halab.screen.model import table
from halab.screen.text import duration
from halab.upgrade.findings import GOAL, PhaseResult, Rehearsal

_STYLES = {"pass": "green", "fail": "bold red", "unknown": "yellow"}


def report(result: Rehearsal, file: Path) -> Iterator[RenderableType]:
    yield from ("", _phases(result), "")
    for check in result.checks:
        evidence = f": {check['evidence']}" if check["evidence"] and not check["ok"] else ""
        yield Text.assemble((f"{check['verdict']:<8}", _STYLES[check["verdict"]]), check["check"], evidence)
    yield ""
    for service, releases in result.releases.items():
        if len(releases) > 1:
            yield Text(f"{service}: " + "; ".join(f"{name} on {', '.join(nodes)}" for name, nodes in releases.items()))
    stack = f"--stack {result.stack}"
    yield Text(f"result: {file}\nlog of the steps: {result.log}\nreport: ./halab fault report {result.history}")
    if result.until or result.failed_phase:
        yield Text(f"continue: ./halab upgrade {result.release.partition('-')[0]} {stack}")
    if result.snapshot:
        yield Text(f"way back: ./halab upgrade --back {stack} restores the snapshot {result.snapshot}")
    yield last_line(result)


def _phases(result: Rehearsal) -> RenderableType:
    creates = any(phase.created for phase in result.phases)
    phases = table("phase", "took", "lost service", *(["created"] if creates else []), "", right=("took",))
    for phase in result.phases:
        created = ", ".join(f"{count} {kind}{'s' * (count > 1)}" for kind, count in phase.created.items() if count)
        phases.add_row(
            phase.name, duration(phase.seconds), _lost(phase), *([created] if creates else []), _remark(phase)
        )
    return phases


def _lost(phase: PhaseResult) -> str:
    worst_first = sorted(phase.lost.items(), key=lambda item: -item[1])
    return ", ".join(f"{probe} {seconds:.1f} s" for probe, seconds in worst_first if seconds >= 0.05) or "none"


def _remark(phase: PhaseResult) -> Text:
    if phase.problem:
        return Text("failed", _STYLES["fail"])
    remarks = ["under the fault"] if phase.under_fault else []
    if phase.saturated >= 1:
        remarks.append(f"host saturated for {phase.saturated:.0f} s")
    return Text("; ".join(remarks))


def last_line(result: Rehearsal) -> Text:
    upgrade = f"{result.previous} → {result.release}" + (f" until {result.until}" if result.until else "")
    if result.failed_phase:
        return Text(f"{upgrade}: fail in the phase {result.failed_phase}", _STYLES["fail"])
    probe, seconds = max(result.lost.items(), key=lambda item: item[1])
    lost = f"{probe} lost the most, {seconds:.1f} s" if seconds >= 0.05 else "no probe lost service"
    missed = f"; goal of {GOAL:g} s not met: {', '.join(result.missed)}" if result.missed else ""
    style = _STYLES["unknown" if result.ok and missed else result.verdict]
    return Text(f"{upgrade}: {result.verdict} after {duration(result.seconds)}; {lost}{missed}", style)
