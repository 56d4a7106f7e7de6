"""Golden snapshots: `up` keeps a verified, untouched cloud, and restores it instead of building the same one again."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from halab import debug
from halab.backend.interface import Backend
from halab.components.model.topology import derive
from halab.embedded.engine.errors import PassphraseError
from halab.errors import HalabError, RefusedError
from halab.screen import text
from halab.screen.progress import Reporter
from halab.snapshot import host, restore, save, store
from halab.snapshot.key import key as compute
from halab.snapshot.manifest import DamagedError, NewerSnapshotError
from halab.snapshot.site import Site
from halab.snapshot.store import Snapshot
from halab.stack import hypervisors, intent, pinned
from halab.stack.workspace import Workspace


def key(workspace: Workspace, backend: Backend) -> str:
    """The key of the golden snapshot of the cloud that `up` would build today. Raises RefusedError."""
    kind = backend.kind
    stack = workspace.timed(kind).sized(kind).topology.stack
    stack = stack.with_history((stack.build,))  # A new cloud has had no upgrade.
    images = pinned.select(derive(stack), workspace.paths, workspace.resources(), kind.images)
    return compute(stack, images, host.here(backend))


def known_key(workspace: Workspace) -> str:
    """`key` on the backend that `up` would choose, or "" if there is none, or the images are not built."""
    with debug.ignoring(RefusedError):
        return key(workspace, hypervisors.choose(workspace).backend)
    return ""


def settle(workspace: Workspace, backend: Backend, reporter: Reporter) -> Snapshot | None:
    """Deal with an interrupted save or restore. Returns the golden snapshot if that was restored by it."""
    restored = restore.settle(Site(workspace, backend, reporter)) if intent.read(workspace.paths) else None
    return restored if restored and restored.golden else None


def use(workspace: Workspace, backend: Backend, reporter: Reporter) -> Snapshot | None:
    """Restore the golden snapshot of the cloud that `up` would build. None if there is no intact one."""
    try:
        site = Site(workspace, backend, reporter)
    except RefusedError:
        debug.handled()
        return None
    snapshot = store.golden(workspace.state, key(workspace, backend))
    if not snapshot.exists():
        return None
    reporter.say(f"restoring {snapshot.name}, a snapshot of the same cloud (--fresh builds it instead)")
    try:
        found = restore.checked(site, snapshot)
    except (DamagedError, PassphraseError) as error:
        reporter.warn(f"{error}; building the cloud instead")
        return None
    restore.restore(site, snapshot, found)
    return snapshot


def keep(workspace: Workspace, backend: Backend, reporter: Reporter, *, anew: bool) -> Snapshot | None:
    """Save a verified cloud as the golden snapshot. An intact one is only replaced with `anew`.

    A cloud that may have been changed, or was upgraded, is never saved.
    A failure only raises if the cloud does not run afterwards.
    """
    if store.quota() == 0 or len(workspace.topology.stack.history) > 1:
        return None
    try:
        site = Site(workspace, backend, reporter)
    except RefusedError:
        debug.handled()
        return None
    snapshot = store.golden(workspace.state, key(workspace, backend))
    if not workspace.untouched:
        if anew or not snapshot.exists():
            reporter.say("no golden snapshot is saved, since this cloud may have been used; fault run builds one")
        return None
    if snapshot.exists():
        if not anew and _is_readable(snapshot):
            return None
        store.remove(snapshot)
    reporter.say("saving a golden snapshot, which the next up of the same stack restores (--no-golden skips this)")
    try:
        save.save(site, snapshot)
    except (HalabError, OSError) as error:
        if intent.read(workspace.paths) is not None:
            raise
        reporter.warn(f"not saved: {error}")
        return None
    if not workspace.untouched:
        store.remove(snapshot)
        reporter.warn("not saved: the cloud was used while it was being saved")
        return None
    took, size = text.duration(sum(site.seconds.values())), text.size(store.exclusive_size(snapshot))
    reporter.say(f"  {snapshot.name} after {took}: {size}; see ./halab snapshot list")
    _evict(workspace, reporter)
    return snapshot if snapshot.exists() else None


@contextmanager
def returning(workspace: Workspace, backend: Backend, snapshot: Snapshot, reporter: Reporter) -> Iterator[None]:
    """Restore the snapshot, which this `up` has saved or restored, after the block, however that ends."""
    with restore.returning(Site(workspace, backend, reporter), snapshot, store.read(snapshot)):
        yield


def _is_readable(snapshot: Snapshot) -> bool:
    """By this halab, or by a newer one."""
    try:
        store.read(snapshot)
    except DamagedError as error:
        return isinstance(error, NewerSnapshotError)
    return True


def _evict(workspace: Workspace, reporter: Reporter) -> None:
    """Remove the least recently used golden snapshots until all snapshots fit into the quota."""
    snapshots = store.every(workspace.state)
    evictable = {snapshot for snapshot in snapshots if snapshot.golden and not store.is_needed(snapshot.folder)}
    goldens = [(snapshot, snapshot.used, snapshot.inodes()) for snapshot in evictable]
    others = [snapshot.inodes() for snapshot in snapshots if snapshot not in evictable]
    for snapshot in store.evicted(goldens, others, store.quota()):
        freed, quota = text.size(store.remove(snapshot)), text.size(store.quota())
        reporter.say(f"  evicted {snapshot.name}: the quota of {quota} ({store.QUOTA}) was exceeded; {freed} freed")
