"""Take down the stacks that have been up for long."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import typer
from rich.console import Console
from rich.text import Text

from halab.admission import ages
from halab.admission.display import stacks
from halab.admission.known import Condition
from halab.admission.survey import Row, survey, workspace
from halab.components.variant import StackError
from halab.embedded.engine.errors import EngineError
from halab.embedded.hypervisor.paths import HypervisorError, state_folder
from halab.errors import DONE, FAILED, HalabError
from halab.provider import ProviderError
from halab.screen import text
from halab.up import down


def run(project: Path, older_than: str, *, files: bool, yes: bool, as_json: bool) -> int:
    limit = ages.older_than(older_than)
    console = text.console(error=as_json)
    chosen = _chosen(project, limit, files=files)
    # a stack that was destroyed goes whatever its age, but not its file
    unwanted = frozenset(row.file for row in chosen if files and row.own_file and (row.age or 0) > limit)
    agreed = bool(chosen) and (yes or _agreed(chosen, older_than, console, unwanted, ask=not as_json))
    failed = {row.name: problem for row in chosen if agreed and (problem := _prune(project, row, console, unwanted))}
    if as_json:
        names = [row.name for row in chosen]
        gone = [name for name in names if agreed and name not in failed]
        print(json.dumps({"chosen": names, "gone": gone, "failed": failed}, indent=1))
    elif not chosen:
        console.print(f"no stack is older than {older_than}, and none was destroyed without ./halab down")
    for name, problem in failed.items():
        console.print(Text.assemble((f"{name}: ", "bold red"), problem))
    return FAILED if failed else DONE


def _chosen(project: Path, limit: int, *, files: bool) -> list[Row]:
    state = state_folder()
    rows = {row.name: row for row in survey(project, state) if row.state == str(state)}
    aged = [
        ages.Aged(
            row.name,
            row.age,
            is_down=row.condition is Condition.DOWN,
            busy=row.condition is Condition.BUSY,
            file=row.own_file,
            destroyed=row.condition is Condition.DESTROYED,
        )
        for row in rows.values()
    ]
    return [rows[name] for name in ages.choose(aged, limit, files=files)]


def _agreed(chosen: list[Row], older_than: str, console: Console, unwanted: frozenset[str], *, ask: bool) -> bool:
    """Show what would go, and ask where there is somebody to."""
    console.print(f"older than {older_than}, or destroyed:")
    console.print(stacks(chosen, chosen[0].state))
    if unwanted:
        console.print(f"their files too: {', '.join(sorted(unwanted))}")
    if not ask or not sys.stdin.isatty():
        console.print("nothing was done: nobody to ask here; --yes takes them down")
        return False
    return typer.confirm(f"take down {text.counted(len(chosen), 'stack')}?")


def _prune(project: Path, row: Row, console: Console, unwanted: frozenset[str]) -> str:
    """Why it could not go, "" when it did."""
    try:
        if row.condition is not Condition.DOWN:
            stack = workspace(project, row)
            gone = down.take_down(stack, console)
            down.show(stack, gone, console)
            if gone.left:
                return f"something is left; run ./halab down --stack {row.name}"
    except down.InterruptedDownError:
        raise
    except (HalabError, EngineError, HypervisorError, ProviderError, StackError) as error:
        return str(error)
    if row.file in unwanted:
        Path(row.file).unlink(missing_ok=True)
        console.print(f"deleted {row.file}")
    return ""
