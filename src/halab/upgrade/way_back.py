"""The snapshot from before an upgrade. OpenStack has no other way back."""

from __future__ import annotations

from itertools import count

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
    """Returns the snapshot's name. An earlier one of that name stays."""
    taken = {snapshot.name for snapshot in cloud.snapshots()}
    names = (f"before-{release}" + (f"-{number}" if number > 1 else "") for number in count(1))
    name = next(name for name in names if name not in taken)
    cloud.snapshot(name)
    return name


def latest(cloud: Cloud, release: str) -> Snapshot | None:
    saved = [snapshot for snapshot in cloud.snapshots() if snapshot.name.startswith(f"before-{release}")]
    return max(saved, key=lambda snapshot: store.read(snapshot).created, default=None)


@translated()
def go_back(cloud: Cloud) -> SnapshotResult:
    """Restore the snapshot from before the cloud's last rehearsal, and set the stack file's release to that one's.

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
