"""Save and restore a stack's cloud by the name of a snapshot."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from halab.admission import admission
from halab.backend import selection
from halab.components.model.topology import derive
from halab.components.variant import load_deployed
from halab.errors import RefusedError
from halab.screen.progress import Reporter
from halab.snapshot import golden, store
from halab.snapshot.restore import checked, settle
from halab.snapshot.restore import restore as restore_cloud
from halab.snapshot.save import save as save_cloud
from halab.snapshot.site import Site, refuse_hosts
from halab.snapshot.store import Snapshot
from halab.stack import consistency, hypervisors, pulumi_backend
from halab.stack.connection import refuse_stopped
from halab.stack.workspace import DERIVED, DESCRIPTION, Workspace


@dataclass(frozen=True, slots=True)
class SnapshotResult:
    """A save or a restore. `bytes`: the length of the snapshot's files; `parts`: the seconds of each step."""

    stack: str
    snapshot: Snapshot
    nodes: int
    bytes: int
    seconds: float
    parts: Mapping[str, float]


def save(workspace: Workspace, name: str, reporter: Reporter, *, as_it_is: bool) -> SnapshotResult:
    refuse_hosts(workspace.topology)
    began, snapshot = time.monotonic(), store.named(workspace.state, workspace.stack, name)
    if workspace.record() is None:
        raise RefusedError(f"{workspace.stack}: not up; ./halab up --stack {workspace.stack}")
    workspace.require_state()
    refuse_stopped(workspace.paths)
    site = Site(workspace, hypervisors.expected(workspace), reporter)
    with admission.locked(workspace):
        site.start()
        settle(site)
        made = save_cloud(site, snapshot, as_it_is=as_it_is)
    return SnapshotResult(
        workspace.stack, snapshot, len(made.guests), made.size, time.monotonic() - began, site.seconds
    )


def find(workspace: Workspace, name: str) -> Snapshot:
    """The stack's snapshot of that name; "golden" is the one that `up` would restore. Raises RefusedError."""
    refuse_hosts(workspace.topology)
    key = golden.known_key(workspace) if name == store.GOLDEN else ""
    return store.find(workspace.state, workspace.stack, name, key)


def stack_of(snapshot: Snapshot, project: Path, state: Path) -> Workspace | None:
    """The stack of a named snapshot that came from Python or an import, and so has no file in the project."""
    file = snapshot.folder / DESCRIPTION
    if (stack := load_deployed(snapshot.stack, file)) and (text := file.read_text()).startswith(DERIVED):
        return Workspace(project, derive(stack), state, text)
    return None


def restore(
    workspace: Workspace,
    snapshot: Snapshot,
    reporter: Reporter,
    *,
    overcommit: bool,
    first: Callable[[], None] = lambda: None,
) -> SnapshotResult:
    """`first` is called when the stack has been admitted, before anything is changed."""
    began = time.monotonic()
    saved = store.read(snapshot)
    if pulumi_backend.noted(workspace.state, workspace.stack):
        workspace.require_state()
        consistency.require_passphrase(workspace)  # With another, Pulumi could not read the restored state.
    situation = hypervisors.Situation(workspace)
    selection.require_compatible(situation, saved.kind, f"snapshot {saved.name} is of {saved.kind.words}")
    backend = selection.for_snapshot(situation, saved.kind, is_imported=saved.imported)
    site = Site(workspace, backend, reporter)
    admission.refuse(workspace, backend, overcommit=overcommit)  # Early, because the checksums take a while.
    found = checked(site, snapshot)
    with admission.admitted(workspace, backend, str(saved.record["engine"]), overcommit=overcommit, first=first):
        restore_cloud(site, snapshot, found)
    workspace.hand_over()
    seconds = time.monotonic() - began
    return SnapshotResult(workspace.stack, snapshot, len(found.guests), found.size, seconds, site.seconds)
