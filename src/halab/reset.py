"""`halab reset`: back to a baseline while the cloud runs, or else through a snapshot that has that baseline."""

from __future__ import annotations

import time
from collections.abc import Callable, Coroutine, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from halab import debug
from halab.admission import admission
from halab.baseline import marking, model, resetting
from halab.baseline.model import DEFAULT, UnfitError
from halab.baseline.shelf import BaselineEntry
from halab.errors import HalabError, RefusedError
from halab.screen.progress import Reporter
from halab.snapshot import golden, store
from halab.snapshot.manifest import DamagedError
from halab.snapshot.store import Snapshot
from halab.stack.connection import Connection, connected, running
from halab.stack.record import Record
from halab.stack.workspace import DESCRIPTION, Workspace


@dataclass(frozen=True, slots=True)
class ResetResult:
    """A cloud that is at its baseline.

    `changed` has the tables and stores that had differed, `restarted` the units that were restarted, and `parts` the
    seconds of each step. `restored` is the name of the snapshot that was needed, if any, and `why` the reason.
    """

    stack: str
    baseline: str
    changed: tuple[str, ...]
    restarted: tuple[str, ...]
    seconds: float
    parts: Mapping[str, float]
    restored: str = ""
    why: str = ""


def run(workspace: Workspace, name: str, reporter: Reporter, restore: Callable[[Snapshot], None]) -> ResetResult:
    """Raises RefusedError if nothing was changed, and else HalabError."""
    began, stack = time.monotonic(), workspace.stack
    _require_known(workspace, name)
    try:
        done = _in_place(workspace, name)
        return ResetResult(stack, name, done.changed, done.restarted, time.monotonic() - began, done.parts)
    except RefusedError:
        raise
    except HalabError as error:
        why = str(error)
        if (snapshot := _snapshot_with(workspace, name)) is None:
            raise _without_snapshot(workspace, name, error) from None
    reporter.warn(f"{stack} cannot be reset while it runs: {why}")
    reporter.say(f"restoring {snapshot.name}, which has that baseline")
    restoring = time.monotonic()
    restore(snapshot)
    restoring = time.monotonic() - restoring
    done = _after_restore(workspace.as_deployed(), name)
    parts = {"restore": restoring, **done.parts}
    return ResetResult(stack, name, done.changed, done.restarted, time.monotonic() - began, parts, snapshot.name, why)


def mark(workspace: Workspace, name: str) -> None:
    """Raises HalabError."""
    model.require_name(name)
    running(workspace)
    with admission.locked(workspace):
        workspace.mark_touched()
        baseline_id = _asked(workspace, partial(marking.mark, name=name))
        workspace.note(baselines={**_marked(workspace), name: baseline_id})


def forget(workspace: Workspace, name: str) -> None:
    """Raises HalabError."""
    model.require_name(name)
    running(workspace)
    if name == DEFAULT:
        raise RefusedError(f"baseline: {name!r}: a cloud keeps that one; ./halab reset --mark replaces it")
    with admission.locked(workspace):
        _asked(workspace, partial(marking.forget, name=name))
        workspace.note(baselines={other: id for other, id in _marked(workspace).items() if other != name})


def baselines(workspace: Workspace) -> tuple[BaselineEntry, ...]:
    return tuple(_asked(workspace, marking.listing))


def _asked[T](workspace: Workspace, work: Callable[[Connection], Coroutine[Any, Any, T]]) -> T:
    try:
        return connected(workspace, work)
    except UnfitError as error:
        raise RefusedError(f"{workspace.stack}: {error}; see ./halab status --stack {workspace.stack}") from None


def _marked(workspace: Workspace) -> Mapping[str, str]:
    return (workspace.record() or Record()).baselines


def _require_known(workspace: Workspace, name: str) -> None:
    model.require_name(name)
    running(workspace)
    if name not in (known := dict.fromkeys((DEFAULT, *_marked(workspace)))):
        raise RefusedError(f"baseline: {name!r}: {workspace.stack} has {', '.join(known)}")


def _in_place(workspace: Workspace, name: str) -> resetting.Done:
    with admission.locked(workspace):
        workspace.mark_touched()
        return connected(workspace, partial(resetting.reset, name=name))


def _after_restore(workspace: Workspace, name: str) -> resetting.Done:
    """The snapshot may have been saved some time after the mark."""
    try:
        return _in_place(workspace, name)
    except HalabError as error:
        advice = f"see ./halab status --stack {workspace.stack}"
        raise HalabError(f"{workspace.stack} was restored, but is not at its baseline: {error}; {advice}") from None


def _snapshot_with(workspace: Workspace, name: str) -> Snapshot | None:
    """A healthy snapshot of the stack as it is deployed, with that baseline. A golden one has the new cloud's."""
    if workspace.topology.stack.hosts:
        return None
    wanted = _marked(workspace).get(name)
    if wanted is None:
        key = golden.known_key(workspace)
        return snapshot if key and (snapshot := store.golden(workspace.state, key)).exists() else None
    for snapshot in store.of_stack(workspace.state, workspace.stack, workspace.topology.stack.cloud):
        with debug.ignoring(DamagedError, OSError):
            saved = store.read(snapshot)
            is_same_stack = (snapshot.folder / DESCRIPTION).read_text() == workspace.description.read_text()
            if saved.well and is_same_stack and saved.record.get("baselines", {}).get(name) == wanted:
                return snapshot
    return None


def _without_snapshot(workspace: Workspace, name: str, error: HalabError) -> HalabError:
    stack = f"--stack {workspace.stack}"
    named = "" if name == DEFAULT else f" {name}"
    if not isinstance(error, UnfitError):
        advice = f"stop the cloud's clients, and run ./halab reset{named} {stack} again; see ./halab status {stack}"
        return HalabError(f"{workspace.stack} is not reset: {error}; {advice}")
    return RefusedError(
        f"{workspace.stack} cannot be reset while it runs: {error}\n"
        "no snapshot has that baseline, so nothing was changed\n"
        f"to repair the cloud: ./halab up --repair {stack}\n"
        f"to make its present data the baseline: ./halab reset{named} --mark {stack}\n"
        f"to get a new cloud: ./halab snapshot restore golden {stack}"
    )
