"""Build a missing golden cloud in place of the stack's cloud.

This removes what a restore replaces: nodes, disks, networks, state and keys. Unlike `down`, it keeps the hypervisor
with its network namespace and logs, and the stack's owner and timer profile.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable

from halab.embedded.engine.lock import locked
from halab.embedded.hypervisor.egress import Egress
from halab.errors import HalabError, RefusedError
from halab.screen.progress import Reporter
from halab.snapshot import store
from halab.snapshot.command import SnapshotResult
from halab.snapshot.site import Site
from halab.stack import consistency, hypervisors, image, intent, nodes, objects, undo
from halab.stack.deployed import NETWORK, Deployed, properties
from halab.stack.record import STOPPED
from halab.stack.workspace import Workspace
from halab.up import up
from halab.up.options import UpOptions


def run(
    workspace: Workspace, reporter: Reporter, *, overcommit: bool, first: Callable[[], None] = lambda: None
) -> SnapshotResult:
    """The present cloud is removed only after all checks of `up` have passed. `first` is called before that."""
    stack, site = workspace.stack, Site(workspace, hypervisors.choose(workspace), reporter)
    if store.quota() == 0:
        raise RefusedError(f"{stack}: {store.QUOTA}=0 disables golden snapshots; unset it, or use a named snapshot")
    workspace.require_state()
    workspace = workspace.with_contents()
    reporter.say("no golden snapshot matches the stack file, recipes and images: building one")
    if workspace.record():
        reporter.say("as in a restore, the present cloud's data is lost; the new cloud gets the current images")
        image.ensure_current(workspace, reporter, containers=nodes.contained(workspace))

    def admitted() -> None:
        first()
        if workspace.record():
            with site.step("present cloud removed"):
                _remove_cloud(site)

    options = UpOptions(fence_proof=False, at_once=True, overcommit=overcommit)
    result = up.run(workspace, options, reporter, admitted).require()
    if (snapshot := result.accepted.kept or result.restored) is None:
        raise HalabError(f"{stack} was rebuilt and runs, but its golden snapshot was not saved; see the lines above")
    saved = store.read(snapshot)
    return SnapshotResult(stack, snapshot, len(saved.guests), saved.size, result.seconds, result.parts)


def _remove_cloud(site: Site) -> None:
    """The state goes last: after an interruption it still identifies the objects that are left."""
    workspace = site.workspace.as_deployed()
    with locked(workspace.checkpoint, site.warn):
        site.start()
        found = set(objects.named(workspace.topology, site.uri, objects.Owner.of(workspace)))
        if foreign := sorted(str(item) for item in found if item.stranger):
            raise RefusedError(f"{workspace.stack}: {foreign[0]} is in the way of a rebuild; nothing was changed")
        (workspace.paths.root / STOPPED).unlink(missing_ok=True)
        undo.discard(workspace)
        workspace.note(built="", verified="")
        intent.discard(workspace)
        site.fence.remove()
        Egress(workspace.paths).remove()
        # Only the state knows the extra networks of containers.
        networks = (item for item in Deployed.of(workspace).resources if item["type"] == NETWORK)
        found |= {objects.Object("network", properties(item)["name"], item["id"]) for item in networks}
        if problems := objects.remove(site.uri, found):
            raise HalabError(f"{'; '.join(problems)}; run ./halab down --stack {workspace.stack}")
        if workspace.in_users_backend:
            consistency.empty(workspace)
        else:
            for file in workspace.checkpoint.parent.glob(f"{workspace.checkpoint.name}*"):
                file.unlink()
        shutil.rmtree(workspace.paths.keys, ignore_errors=True)
        workspace.note(fenced={}, used="", cloud_id="")
        workspace.mark_untouched()
