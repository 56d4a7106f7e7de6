"""halab preview"""

from __future__ import annotations

from typing import Annotated

import typer

from halab.cli import options
from halab.errors import DONE, FAILED

HELP = options.prose(
    """Show a stack's nodes, its steps in order, and the changes that `up` would make, property by property.

Needs no hypervisor and changes nothing. On a running cloud it also lists the manual edits that up would reset."""
)

EPILOG = """Examples:

./halab preview

./halab preview --stack keepalived

./halab preview --model                 only nodes and steps, without the changes

./halab preview --json | jq .changes

After an edit of a stack file or a recipe, the last part shows which steps would run again, and the Pacemaker
configuration (CIB) as a text diff."""


def preview(
    stack: options.Stack = options.DEFAULT_STACK,
    model: Annotated[bool, typer.Option("--model", help="Show only nodes and steps.")] = False,
    as_json: options.Json = False,
) -> int:
    found = options.workspace(stack)
    from halab.up.preview import run

    return DONE if run(found, model_only=model, as_json=as_json) else FAILED
