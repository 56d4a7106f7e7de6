"""The layers that snapshots leave in a cloud's pool. No Pulumi resource owns them, but a pool must be empty to go."""

from __future__ import annotations

import os

from halab.admission import admission
from halab.snapshot import disks
from halab.stack import objects
from halab.stack.workspace import Workspace


def sweep(workspace: Workspace) -> None:
    """Remove the layers that no disk stands on. Snapshots have their own links to them."""
    record = workspace.record()
    if record is None:
        return
    pool = admission.pool_folder(workspace.topology, record.hypervisor, workspace.paths.pool)
    # Only root can read a system libvirtd's pool, and only root can have saved a snapshot there.
    if os.access(pool, os.R_OK | os.X_OK):
        volumes = pool.glob(f"{pool.name}-*.qcow2")
        disks.sweep(pool, [volume.name for volume in volumes if objects.node_of(workspace.topology, volume.stem)])
