"""`halab fault report`"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from halab.access import masking
from halab.components.variant.problems import shown
from halab.errors import DONE, HalabError, RefusedError
from halab.fault import result, store
from halab.fault.history import History
from halab.fault.report import page
from halab.fault.result import Result
from halab.host import owner
from halab.stack.workspace import Workspace

_HISTORY = ".history.jsonl"
#: Bytes. A history grows by about 30 MiB an hour.
_LARGEST_RESULT, _LARGEST_HISTORY = 16 << 20, 256 << 20


def report(workspace: Workspace, file: Path | None, output: Path | None) -> int:
    """`file`: a result or a history; None for the stack's latest. Raises RefusedError before it writes anything."""
    history_file, run = _run_of(workspace, file or _latest(workspace))
    output = output or history_file.with_name(history_file.name.removesuffix(_HISTORY) + ".html")
    require_report_file(output, "--output")
    try:
        history = store.load(history_file)
    except HalabError as error:
        raise RefusedError(f"FILE: {error}") from None
    write(output, page.run_page(masked(history, masking.Mask.of_stack(workspace).text), run))
    print(output)
    return DONE


def require_report_file(output: Path, option: str) -> None:
    """Raises RefusedError unless a report can be written there. The suffix keeps it from replacing other data."""
    if output.suffix.lower() not in (".html", ".htm") or output.is_dir() or not output.parent.is_dir():
        raise RefusedError(f"{option}: {shown(str(output), 200)}: a name with .html in an existing folder is needed")
    owner.require_writable(output)


def write(output: Path, text: str) -> None:
    try:
        owner.write(output, text)
    except OSError as error:
        raise HalabError(f"{output}: {error.strerror}") from None


def masked(history: History, mask: Callable[[str], str]) -> History:
    """Older releases stored errors and events as they came."""
    tracks = {
        name: replace(
            track,
            operations=tuple(
                replace(operation, error=mask(operation.error)) if operation.error else operation
                for operation in track.operations
            ),
        )
        for name, track in history.tracks.items()
    }
    events = tuple(replace(event, text=mask(event.text)) for event in history.events)
    logs = history.logs and replace(
        history.logs, events=tuple(replace(event, text=mask(event.text)) for event in history.logs.events)
    )
    return replace(history, tracks=tracks, events=events, logs=logs)


def _latest(workspace: Workspace) -> Path:
    histories = result.folder(workspace.state, workspace.stack).glob(f"*{_HISTORY}")
    if (latest := max(histories, default=None)) is None:
        stack = workspace.stack
        raise RefusedError(f"--stack: {stack!r}: no fault has run on it; run ./halab fault run NAME --stack {stack}")
    return latest


def _run_of(workspace: Workspace, file: Path) -> tuple[Path, Result | None]:
    """The history's file, and its result if it has one. Both may have been copied into another folder."""
    named = f"FILE: {shown(str(file), 200)}"
    is_history = file.suffix == ".jsonl"
    if not file.is_file():
        raise RefusedError(f"{named}: a result or a history is needed, as in {result.folder(workspace.state, 'STACK')}")
    if file.stat().st_size > (largest := _LARGEST_HISTORY if is_history else _LARGEST_RESULT):
        raise RefusedError(f"{named}: at most {largest >> 20} MiB are read")
    if is_history:
        beside = (path for path in file.parent.glob("*.json") if path.stat().st_size <= _LARGEST_RESULT)
        runs = filter(None, map(result.read, beside))
        return file, next((run for run in runs if Path(run.history).name == file.name), None)
    if (run := result.read(file)) is None:
        raise RefusedError(f"{named}: a result of ./halab fault run, or a file named *{_HISTORY}, is needed")
    histories = (file.with_name(Path(run.history).name), Path(run.history)) if run.history else ()
    if (history := next((path for path in histories if path.is_file()), None)) is None:
        raise RefusedError(f"{named}: its history is needed too, and {run.history or 'it'} is missing")
    return history, run
