"""Options that several commands share, and the checkout they work on."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from halab import project

if TYPE_CHECKING:
    from halab.api.cloud import Cloud
    from halab.screen.progress import Reporter
    from halab.stack.workspace import Workspace

DEFAULT_STACK = "collapsed"
Stack = Annotated[
    str,
    typer.Option(
        "--stack", "-s", metavar="NAME", envvar="HALAB_STACK", help="Use stacks/Pulumi.NAME.yaml, or the example NAME."
    ),
]
Json = Annotated[bool, typer.Option("--json", help="Print JSON on stdout (see docs/reference/json.md).")]
Verbose = Annotated[bool, typer.Option("--verbose", "-v", help="Print every line that a step writes.")]


def _writable(context: typer.Context, parameter: typer.CallbackParam, value: Path | None) -> Path | None:
    """Raises RefusedError for what no file can be written to, before the work whose result it is for."""
    if value is None:
        return None
    from halab.components.variant.problems import shown
    from halab.errors import RefusedError

    folder = value.absolute().parent
    rule = ""
    if value.is_dir():
        rule = "a file is needed; this is a folder"
    elif not folder.is_dir():
        rule = f"a file in a folder that exists is needed; {shown(str(folder), 200)} does not"
    elif not os.access(value if value.exists() else folder, os.W_OK, effective_ids=True):
        rule = "this user may not write there"
    if rule:
        raise RefusedError(f"--{parameter.name}: {shown(str(value), 200)}: {rule}")
    return value


def output(help: str) -> Any:
    """An option that names a file to write, checked before anything is done."""
    return typer.Option(metavar="FILE", help=help, callback=_writable)


def folder(option: str, path: Path) -> Path:
    """A folder that may not exist yet. Raises RefusedError unless files can be written there."""
    from halab.components.variant.problems import shown
    from halab.errors import RefusedError

    nearest = next(place for place in (path, *path.absolute().parents) if os.path.lexists(place))
    if not nearest.is_dir() or not os.access(nearest, os.W_OK, effective_ids=True):
        raise RefusedError(f"{option}: {shown(str(path), 200)}: a folder in which this user may write is needed")
    return path


def workspace(stack: str, *, deployed: bool = False) -> Workspace:
    """The stack as its file describes it. Raises StackError or RefusedError for a stack that cannot be used.

    To be called before an action is imported: bad input is answered without loading what only running needs.
    """
    from halab.backend.hypervisor.paths import HypervisorError
    from halab.errors import RefusedError
    from halab.stack.record import refuse_newer
    from halab.stack.workspace import Workspace

    try:
        found = (Workspace.deployed if deployed else Workspace.load)(project.current(), stack)
        refuse_newer(found.state, found.paths.stack)
    except HypervisorError as error:
        # A state folder that is too deep for sockets is bad input, and not a failure.
        raise RefusedError(str(error)) from None
    return found


def deployed(stack: str) -> Workspace:
    """The stack as it was last brought up, whatever became of its file. Raises as `workspace` does."""
    return workspace(stack, deployed=True)


def reporter(as_json: bool = False) -> Reporter:
    """Prints progress; on stderr if stdout is for JSON."""
    from halab.screen import progress, text

    return progress.Reporter(text.console(error=as_json))


def cloud(found: Workspace, as_json: bool = False) -> Cloud:
    """The handle of a stack, which prints its progress."""
    from halab.api.cloud import Cloud

    return Cloud(found, reporter(as_json))


def confirmed(action: str, question: str) -> bool:
    """Ask the user. Raises RefusedError, which names the `action`, if there is no terminal."""
    from halab.errors import RefusedError

    if not sys.stdin.isatty():
        raise RefusedError(f"{action}: needs a confirmation, and there is no terminal: use --yes")
    return typer.confirm(question, err=True)


def prose(text: str) -> str:
    """Help text whose paragraphs, separated by empty lines, are wrapped by the terminal and not by this file."""
    return "\n\n".join(" ".join(paragraph.split()) for paragraph in text.split("\n\n"))
