"""Show every stack on this host."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import asdict
from pathlib import Path

from rich.console import RenderableType
from rich.text import Text

from halab.admission import ages
from halab.admission.known import Condition
from halab.admission.survey import Row, survey
from halab.backend.hypervisor.paths import state_folder
from halab.components.variant.loading import example_files
from halab.errors import DONE
from halab.host import capacity
from halab.project import ROOT
from halab.screen import text
from halab.screen.model import table

_STYLES = {
    Condition.VERIFIED: "green",
    Condition.UP: "green",
    Condition.BUSY: "yellow",
    Condition.STOPPED: "yellow",
    Condition.INTERRUPTED: "bold red",
    Condition.DESTROYED: "yellow",
    Condition.DOWN: "dim",
}


def run(project: Path, *, as_json: bool) -> int:
    state = state_folder()
    rows = survey(project, state)
    promised, used = sum(row.promised for row in rows), sum(row.memory for row in rows)
    if as_json:
        found = {"memory_mib": capacity.memory(), "promised_mib": promised, "disk_free": capacity.free(state)}
        print(json.dumps({"stacks": [asdict(row) for row in rows], "host": found}, indent=1))
        return DONE
    console = text.console()
    console.print(stacks(rows, str(state)))
    console.print()
    console.print(
        f"memory: nodes may use {promised} of {capacity.memory()} MiB, and use {text.size(used)} now; disk: "
        f"{text.size(capacity.free(state))} free"
    )
    return DONE


def stacks(rows: Iterable[Row], state: str) -> RenderableType:
    """`state`: the folder whose stacks need no saying where they are."""
    sizes = ("nodes", "RAM", "disk")
    made = table("stack", "variant", "state", "owner", "age", *sizes, "hypervisor", "", right=sizes)
    for row in rows:
        up = row.condition is not Condition.DOWN
        made.add_row(
            row.name,
            row.variant or "?",
            Text(row.condition, style=_STYLES[row.condition]),
            row.owner or "-",
            ages.told(row.age) if up else "-",
            f"{row.running}/{'?' if row.defined is None else row.defined}" if up else "-",
            text.size(row.memory) if row.memory else "-",
            text.size(row.disk) if row.disk else "-",
            row.hypervisor or "-",
            _remark(row, state),
        )
    return made


def _remark(row: Row, state: str) -> str:
    if row.state != state:
        return f"in {row.state}"
    if row.condition is Condition.DESTROYED:
        return f"keys and logs are left: ./halab down -s {row.name}"
    if row.stopped is not None:
        return f"stopped {ages.told(row.stopped)} ago: ./halab up -s {row.name}"
    return "" if row.file or row.name in example_files(ROOT) else "no stack file in this project"
