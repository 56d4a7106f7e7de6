"""The snapshot from before an upgrade. OpenStack has no other way back."""

from __future__ import annotations

from halab.api.cloud import Cloud
from halab.api.inputs import translated
from halab.components.variant import load_deployed
from halab.errors import RefusedError
from halab.snapshot import store
from halab.snapshot.command import SnapshotResult
from halab.snapshot.store import Snapshot
from halab.stack.workspace import DESCRIPTION
from halab.upgrade import target


def save(cloud: Cloud, release: str) -> str:
    """Save the cloud as the snapshot `before-RELEASE`, with a number if that name is taken. Returns the name."""
    taken = {snapshot.name for snapshot in cloud.snapshots()}
    name = f"before-{release}"
    number = 1
    while name in taken:
        number += 1
        name = f"before-{release}-{number}"
    cloud.snapshot(name)
    return name


def latest(cloud: Cloud, release: str) -> Snapshot | None:
    """The newest snapshot that `save` has made before an upgrade to this release."""
    saved = [snapshot for snapshot in cloud.snapshots() if snapshot.name.startswith(f"before-{release}")]
    return max(saved, key=lambda snapshot: store.read(snapshot).created, default=None)


@translated()
def go_back(cloud: Cloud) -> SnapshotResult:
    """Restore the snapshot from before the cloud's last rehearsal, and put its release back into the stack file.

    Whatever the cloud has stored since is lost.
    """
    workspace = cloud.workspace
    release = workspace.topology.stack.release
    snapshot = latest(cloud, release)
    before = load_deployed(cloud.name, snapshot.folder / DESCRIPTION) if snapshot else None
    if snapshot is None or before is None:
        raise RefusedError(f"{cloud.name}: it has no snapshot before-{release}; see ./halab snapshot list")
    restored = cloud.restore(snapshot.name)
    target.write_release(workspace, before.release)
    cloud.follow_file()
    return restored
