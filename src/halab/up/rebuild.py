"""Builds a missing golden snapshot, in place of the stack's present cloud.

This removes what a restore would replace: nodes, disks, networks, state and keys. Unlike `down`, it keeps the
hypervisor with its network namespace and logs, and the stack's owner and timer profile.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable
from dataclasses import replace

from halab.backend import objects
from halab.backend.deployed import NETWORK, properties
from halab.backend.hypervisor.egress import Egress
from halab.embedded.engine.storage.lock import locked
from halab.errors import HalabError, RefusedError
from halab.screen.progress import Reporter
from halab.snapshot import store
from halab.snapshot.command import SnapshotResult
from halab.snapshot.site import Site
from halab.stack import consistency, hypervisors, image, intent
from halab.stack.connection import undo
from halab.stack.record import STOPPED
from halab.stack.workspace import Workspace
from halab.up import up
from halab.up.options import UpOptions


def run(
    workspace: Workspace, reporter: Reporter, *, overcommit: bool, first: Callable[[], None] = lambda: None
) -> SnapshotResult:
    """Replace the cloud by a new one. The old one is removed only after the checks of `up`, and after a call of
    `first`.
    """
    stack = workspace.stack
    site = Site(workspace, hypervisors.expected(workspace), reporter)
    if store.quota() == 0:
        raise RefusedError(f"{stack}: {store.QUOTA}=0 disables golden snapshots; unset it, or use a named snapshot")
    workspace.require_state()
    workspace = replace(workspace, starts_anew=True).with_contents().timed()
    reporter.say("no golden snapshot matches the stack file, recipes and images: building one")
    if workspace.record():
        reporter.say("as in a restore, the present cloud's data is lost; the new cloud gets the current images")
        image.ensure_current(workspace.topology, site.backend.kind.images, reporter.console)

    def admitted() -> None:
        first()
        if workspace.record():
            with site.step("present cloud removed"):
                _remove_cloud(site)

    options = UpOptions(fence_proof=False, at_once=True, overcommit=overcommit)
    result = up.run(workspace, options, reporter, admitted).require()
    snapshot = result.accepted.kept or result.restored
    if snapshot is None:
        raise HalabError(f"{stack} was rebuilt and runs, but its golden snapshot was not saved; see the lines above")
    saved = store.read(snapshot)
    return SnapshotResult(stack, snapshot, len(saved.guests), saved.size, result.seconds, result.parts)


def _remove_cloud(site: Site) -> None:
    """Delete the cloud's objects, and then its state. After an interruption, that still identifies what is left."""
    workspace = site.workspace.as_deployed()
    backend = site.backend
    with locked(workspace.checkpoint, site.warn):
        site.start()
        doomed = set(objects.named(workspace.topology, backend.uri, hypervisors.owner_of(workspace)))
        if foreign := sorted(str(item) for item in doomed if item.stranger):
            raise RefusedError(f"{workspace.stack}: {foreign[0]} is in the way of a rebuild; nothing was changed")
        (workspace.paths.root / STOPPED).unlink(missing_ok=True)
        undo.discard(workspace)
        workspace.note(built="", verified="")
        intent.discard(workspace.paths)
        backend.fence.remove()
        Egress(workspace.paths).remove()
        # Only the state knows the extra networks of containers.
        networks = [resource for resource in workspace.resources().resources if resource["type"] == NETWORK]
        doomed |= {objects.Object("network", properties(network)["name"], network["id"]) for network in networks}
        if failures := objects.remove(backend.uri, doomed):
            raise HalabError(f"{'; '.join(failures)}; run ./halab down --stack {workspace.stack}")
        _forget_cloud(workspace)


def _forget_cloud(workspace: Workspace) -> None:
    """Leave the stack as one whose first up has just been admitted."""
    if workspace.in_users_backend:
        consistency.empty(workspace)
    else:
        for file in workspace.checkpoint.parent.glob(f"{workspace.checkpoint.name}*"):
            file.unlink()
    shutil.rmtree(workspace.paths.keys, ignore_errors=True)
    workspace.note(fenced={}, guests={}, baselines={}, used="", cloud_id="")
    workspace.mark_untouched()
