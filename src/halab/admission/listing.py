"""Show every stack on this host."""

from __future__ import annotations

import json
from dataclasses import asdict
from pathlib import Path

from halab.admission.display import stacks
from halab.admission.survey import survey
from halab.embedded.hypervisor.paths import state_folder
from halab.errors import DONE
from halab.host import capacity
from halab.screen import text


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
