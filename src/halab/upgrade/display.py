"""The report of a rehearsal, for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from rich.console import RenderableType
from rich.text import Text

from halab.screen.model import table
from halab.screen.text import duration
from halab.upgrade.findings import GOAL, PhaseResult, Rehearsal

_STYLES = {"pass": "green", "fail": "bold red", "unknown": "yellow"}
#: A loss of fewer seconds would be printed as 0.0 s.
_NOTICEABLE = 0.05


def report(result: Rehearsal, file: Path) -> Iterator[RenderableType]:
    """The table of phases, the checks, the commands to run next, and a summary. `file` holds the stored result."""
    yield ""
    yield _phase_table(result)
    yield ""
    for check in result.checks:
        yield _check_line(check)
    yield ""
    yield from _mixed_services(result)
    yield Text(f"result: {file}\nlog of the steps: {result.log}\nreport: ./halab fault report {result.history}")
    yield from _next_commands(result)
    yield last_line(result)


def last_line(result: Rehearsal) -> Text:
    """The verdict, with the phase that failed or the probe that lost the most service."""
    upgrade = f"{result.previous} → {result.release}"
    if result.until:
        upgrade += f" until {result.until}"
    if result.failed_phase:
        return Text(f"{upgrade}: fail in the phase {result.failed_phase}", _STYLES["fail"])
    line = f"{upgrade}: {result.verdict} after {duration(result.seconds)}; {_worst_loss(result)}"
    style = _STYLES[result.verdict]
    if result.missed:
        line += f"; goal of {GOAL:g} s not met: {', '.join(result.missed)}"
        if result.ok:
            style = _STYLES["unknown"]
    return Text(line, style)


def _phase_table(result: Rehearsal) -> RenderableType:
    creates_resources = any(phase.created for phase in result.phases)
    columns = ["phase", "took", "lost service"]
    if creates_resources:
        columns.append("created")
    phases = table(*columns, "", right=("took",))
    for phase in result.phases:
        cells = [phase.name, duration(phase.seconds), _losses(phase)]
        if creates_resources:
            cells.append(_created(phase))
        phases.add_row(*cells, _remark(phase))
    return phases


def _losses(phase: PhaseResult) -> str:
    worst_first = sorted(phase.lost.items(), key=lambda item: -item[1])
    losses = [f"{probe} {seconds:.1f} s" for probe, seconds in worst_first if seconds >= _NOTICEABLE]
    return ", ".join(losses) or "none"


def _created(phase: PhaseResult) -> str:
    amounts = []
    for kind, count in phase.created.items():
        if count == 1:
            amounts.append(f"1 {kind}")
        elif count > 1:
            amounts.append(f"{count} {kind}s")
    return ", ".join(amounts)


def _remark(phase: PhaseResult) -> Text:
    if phase.problem:
        return Text("failed", _STYLES["fail"])
    remarks = []
    if phase.under_fault:
        remarks.append("under the fault")
    if phase.saturated >= 1:
        remarks.append(f"host saturated for {phase.saturated:.0f} s")
    return Text("; ".join(remarks))


def _check_line(check: Mapping[str, Any]) -> Text:
    verdict = check["verdict"]
    line = Text.assemble((f"{verdict:<8}", _STYLES[verdict]), check["check"])
    if check["evidence"] and not check["ok"]:
        line.append(f": {check['evidence']}")
    return line


def _mixed_services(result: Rehearsal) -> Iterator[Text]:
    """A line for each service whose nodes run different releases."""
    for service, releases in result.releases.items():
        if len(releases) > 1:
            places = [f"{release} on {', '.join(nodes)}" for release, nodes in releases.items()]
            yield Text(f"{service}: {'; '.join(places)}")


def _next_commands(result: Rehearsal) -> Iterator[Text]:
    stack = f"--stack {result.stack}"
    if result.until or result.failed_phase:
        release, _, _lock_digest = result.release.partition("-")
        yield Text(f"continue: ./halab upgrade {release} {stack}")
    if result.snapshot:
        yield Text(f"way back: ./halab upgrade --back {stack} restores the snapshot {result.snapshot}")


def _worst_loss(result: Rehearsal) -> str:
    probe, seconds = max(result.lost.items(), key=lambda item: item[1])
    if seconds < _NOTICEABLE:
        return "no probe lost service"
    return f"{probe} lost the most, {seconds:.1f} s"
