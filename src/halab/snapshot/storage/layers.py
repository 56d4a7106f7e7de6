"""The layers that snapshots leave in a cloud's pool. No Pulumi resource owns them, but a pool must be empty to go."""

from __future__ import annotations

import os

from halab.backend import objects
from halab.backend.interface import Backend
from halab.snapshot.storage import disks


def sweep(backend: Backend) -> None:
    """Remove the layers that no disk stands on. Snapshots have their own links to them."""
    pool = backend.pool_folder
    # Only root can read a system libvirtd's pool, and only root can have saved a snapshot there.
    if os.access(pool, os.R_OK | os.X_OK):
        volumes = pool.glob(f"{pool.name}-*.qcow2")
        disks.sweep(pool, [volume.name for volume in volumes if objects.node_of(backend.topology, volume.stem)])
