"""cinder-backup stores backups of volumes on NFS or in a Ceph pool. It runs beside cinder's API, on the same nodes."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.steps import Step
from halab.components.services import nfs, openstack, rbd
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("cinder-backup.sh"), (openstack.DATABASE,))
EXPORT = "/srv/halab/backup"
#: A backup reads and stores a volume in chunks of this many bytes. Cinder's default is 2 GB, all held in memory.
_CHUNK_SIZE = 32 << 20


def options(topology: Topology) -> dict[str, str]:
    """The backup options for cinder.conf's section DEFAULT. There are none in a cloud without cinder-backup."""
    if not topology.running(Service.BACKUP):
        return {}
    if rbd.used(topology):
        return {
            "backup_driver": "cinder.backup.drivers.ceph.CephBackupDriver",
            "backup_ceph_user": rbd.CINDER.user,
            "backup_ceph_pool": rbd.BACKUPS,
            "backup_ceph_chunk_size": str(_CHUNK_SIZE),
        }
    return {
        "backup_driver": "cinder.backup.drivers.nfs.NFSBackupDriver",
        "backup_share": f"{topology.running(Service.NFS)[0].name}:{EXPORT}",
        # cinder-backup mounts the share only when it starts. So the mount waits for the storage node, up to a week.
        "backup_mount_options": f"{nfs.MOUNT_OPTIONS},retry=10000",
        "backup_mount_point_base": "/var/lib/cinder/backup",
        "backup_file_size": str(_CHUNK_SIZE),
        # zstd takes a quarter of the time that the default, zlib, takes.
        "backup_compression_algorithm": "zstd",
        "backup_native_threads_pool_size": "20",
    }


def steps(topology: Topology) -> tuple[Step, ...]:
    """The only step waits until cinder-backup is up on every node. Cinder's own steps configure and start it."""
    nodes = topology.running(Service.BACKUP)
    ready = Step(
        name=f"{Service.BACKUP}.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={
            "CA_FILE": openstack.CA_FILE,
            "DATABASE_HOST": topology.endpoint_host(Service.GALERA),
            "COUNT": str(len(nodes)),
        },
        after=frozenset({"cinder.ready"}),
        timeout=1200,
    )
    return (ready,)


PART = ServicePart(Service.BACKUP, steps)

FILES = nfs.exported("backups", EXPORT)
