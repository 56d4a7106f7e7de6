"""The tables that `up --times` prints."""

from __future__ import annotations

from collections.abc import Iterator

from rich.console import Group, RenderableType
from rich.table import Table
from rich.text import Text

from halab.screen.text import counted, duration
from halab.stack.timing import RunTimes

_SLOWEST = 15


def times(run: RunTimes, *, every_step: bool = False) -> RenderableType:
    """The time of each stage and of the slowest steps, the critical path, and the efficiency of the build."""
    stages = Table(box=None, pad_edge=False, header_style="bold")
    stages.add_column("stage")
    for name in ("steps", "from", "to", "busy"):
        stages.add_column(name, justify="right")
    for stage in run.stages:
        stages.add_row(stage.name, str(stage.steps), duration(stage.start), duration(stage.end), duration(stage.busy))
    critical = {step.urn for step in run.critical_path}
    ranked = sorted(run.steps, key=lambda step: -step.seconds)
    chosen = ranked if every_step else ranked[:_SLOWEST]
    steps = Table(box=None, pad_edge=False, header_style="bold")
    steps.add_column("step" if every_step else "slowest steps")
    steps.add_column("from", justify="right")
    steps.add_column("seconds", justify="right")
    steps.add_column("")
    for step in chosen:
        mark = "critical" if step.urn in critical else ""
        steps.add_row(step.label, duration(step.start), f"{step.seconds:.1f}", mark if step.ok else "failed")
    chain = " → ".join(f"{step.label} {step.seconds:.0f}" for step in run.critical_path)
    return Group(
        stages,
        "",
        steps,
        "",
        Text(f"critical path {duration(run.critical)}: {chain}"),
        *(Text(line) for line in _efficiency(run)),
    )


def _efficiency(run: RunTimes) -> Iterator[str]:
    busy = "?"
    if run.cpu is not None and run.busy is not None:
        busy = f"{run.busy:.2f}"
        yield (
            f"CPU of the nodes {duration(run.cpu.vms)} and of halab {duration(run.cpu.own)} ÷ "
            f"{counted(run.cores, 'core')} = {duration(run.cpu.total / run.cores)}"
        )
    else:
        yield "CPU unknown: the nodes are on another host, or libvirt did not answer; only the critical path counts"
    yield (
        f"{counted(len(run.steps), 'step')} of {duration(run.total)} in all, in {duration(run.makespan)}; "
        f"efficiency max(critical path {run.chained:.2f}, cores {busy}) of the run = "
        f"{run.efficiency:.2f}"
    )
