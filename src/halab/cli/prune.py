"""halab prune"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from halab import project
from halab.backend.hypervisor.paths import state_folder
from halab.cli import options
from halab.cli.down import take_down
from halab.components.variant import StackError
from halab.errors import DONE, FAILED, HalabError
from halab.screen.text import counted

if TYPE_CHECKING:
    from halab.admission.survey import Row

HELP = options.prose(
    """Take down the stacks that are older than --older-than, and the remains of those that `pulumi destroy` removed.

Asks first; without a terminal it only lists them, unless --yes is given. Their stack files stay. --files deletes your
own stack files too, also those of stacks that are down and were not edited for as long. The age of a stopped stack
counts from ./halab stop."""
)

EPILOG = """Examples:

./halab prune                               stacks older than a week

./halab prune --older-than 12h --yes

./halab prune --older-than 30d --files

./halab prune --json | jq .chosen"""


def prune(
    older_than: Annotated[
        str, typer.Option(metavar="AGE", help="Select stacks older than this: 90m, 12h, 7d, 2w.")
    ] = "7d",
    files: Annotated[bool, typer.Option("--files", help="Delete your own stack files too.")] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do not ask.")] = False,
    as_json: options.Json = False,
) -> int:
    from halab.admission import ages, listing, survey

    seconds, reporter = ages.older_than(older_than), options.reporter(as_json)
    state = state_folder()
    rows = [row for row in survey.survey(project.current(), state) if row.state == str(state)]
    chosen = survey.prunable(rows, seconds, files=files)
    # A destroyed stack is pruned whatever its age, but its file is not.
    unwanted = {row.file for row in chosen if files and row.own_file and (row.age or 0) > seconds}
    if chosen and not yes:
        reporter.say(f"older than {older_than}, or destroyed:")
        reporter.console.print(listing.stacks(chosen, chosen[0].state))
        if unwanted:
            reporter.say(f"their files too: {', '.join(sorted(unwanted))}")
        if as_json or not sys.stdin.isatty():
            reporter.say("nothing was done: there is no terminal to confirm on; --yes takes them down")
        else:
            yes = typer.confirm(f"take down {counted(len(chosen), 'stack')}?")
    failed = {row.name: problem for row in chosen if yes and (problem := _prune(row, row.file in unwanted, as_json))}
    if as_json:
        names = [row.name for row in chosen]
        gone = [name for name in names if yes and name not in failed]
        print(json.dumps({"chosen": names, "gone": gone, "failed": failed}, indent=1))
    elif not chosen:
        reporter.say(f"no stack is older than {older_than}, and none was destroyed without ./halab down")
    for name, problem in failed.items():
        reporter.say(problem, "error", f"{name}: ")
    return FAILED if failed else DONE


def _prune(row: Row, with_file: bool, as_json: bool) -> str:
    """Why the stack could not be removed, or ""."""
    from halab.admission import survey
    from halab.up.down import InterruptedDownError

    try:
        if row.condition != "down" and take_down(survey.workspace(project.current(), row), as_json=as_json).left:
            return f"something is left; run ./halab down --stack {row.name}"
    except InterruptedDownError:
        raise
    except (HalabError, StackError) as error:
        return str(error)
    if with_file:
        Path(row.file).unlink(missing_ok=True)
        options.reporter(as_json).say(f"deleted {row.file}")
    return ""
