"""cinder-volume keeps volumes on NFS or in Ceph. It is configured on each of its nodes, and runs on one of them.

Two running at once could change the same volume. So Pacemaker runs a single one, and moves it when its node fails.
Without Pacemaker it runs on the first node, until someone starts it on another.
"""

from __future__ import annotations

from pathlib import Path

from halab.components.model.secrets import CA_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import UNIT_AGENT, Operation, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Worker
from halab.components.recipes.steps import Step, configured, contents, on
from halab.components.services import cinder, messaging, nfs, openstack, rbd
from halab.components.services.openstack import CINDER
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("cinder-volume.sh"), (openstack.DATABASE,))
EXPORT = "/srv/halab/cinder"
CONFIG = "/etc/cinder/cinder-volume.conf"
_SHARES = "/etc/cinder/halab-shares"
_UNIT = "cinder-volume.service"


def clients(topology: Topology) -> tuple[Node, ...]:
    """The nodes that need access to the volumes, because they create them, attach them or back them up."""
    services = {Service.VOLUME, Service.COMPUTE, Service.BACKUP}
    return tuple(node for node in topology.nodes if services & set(node.services))


def backend(topology: Topology) -> str:
    """The name of cinder's only backend."""
    return "ceph" if rbd.used(topology) else "nfs"


def _driver(topology: Topology) -> dict[str, str]:
    """The driver and its options, for the backend's section of the configuration."""
    if rbd.used(topology):
        return {
            "volume_driver": "cinder.volume.drivers.rbd.RBDDriver",
            "rbd_pool": rbd.VOLUMES,
            "rbd_user": rbd.CINDER.user,
            "rbd_ceph_conf": rbd.CONFIG,
            "rbd_secret_uuid": rbd.libvirt_secret(topology, rbd.CINDER),
        }
    return {
        "volume_driver": "cinder.volume.drivers.nfs.NfsDriver",
        "nfs_shares_config": _SHARES,
        "nfs_mount_options": nfs.MOUNT_OPTIONS,
        "nfs_mount_point_base": "/var/lib/cinder/mnt",
        # The driver makes snapshots only if it works as root. The NFS server maps that root to cinder's user.
        "nas_secure_file_operations": "false" if cinder.has_snapshots(topology) else "true",
        "nfs_snapshot_support": "true" if cinder.has_snapshots(topology) else "false",
        "nas_secure_file_permissions": "true",
    }


def config(topology: Topology, node: Node) -> str:
    """The text of cinder-volume's own configuration file."""
    sections = cinder.common(topology, node)
    name = backend(topology)
    # The statistics are polled only every ten minutes. An emulated node takes 30 s to see how full the export is.
    sections["DEFAULT"] |= {"enabled_backends": name, "backend_stats_polling_interval": "600"}
    # All nodes use the same `backend_host`, so that the volumes keep their owner when the service moves.
    sections[name] = {**_driver(topology), "volume_backend_name": name, "backend_host": topology.stack.cloud}
    return openstack.ini(sections)


def _share_files(shares: tuple[Step, ...]) -> list[File]:
    """The file that names the NFS share for the driver. A cloud with Ceph has no share, and so no such file."""
    # The mount options are repeated here, because cinder-backup gets them from this file. It may be the first on a
    # node to mount the export.
    return [
        File(_SHARES, f"{share.node}:{EXPORT} -o {nfs.MOUNT_OPTIONS}\n", group=CINDER.user, mode=0o640)
        for share in shares
    ]


def _files(topology: Topology, node: Node, share_files: list[File]) -> tuple[File, ...]:
    """The configuration files and the systemd unit of cinder-volume on one node."""
    wait = openstack.wait(topology, CINDER, Service.VOLUME)
    command = f"/usr/bin/cinder-volume --config-file {CONFIG}"
    return (
        File(CONFIG, config(topology, node), group=CINDER.user, mode=0o640),
        *share_files,
        *wait.files,
        openstack.sudoers(CINDER),
        openstack.worker(CINDER, "cinder-volume", command=command, independent=True, before=wait.command),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that export the volumes' folder, configure cinder-volume on each node, and wait until it is up.

    Unless Pacemaker runs the service, a further step starts it on the first node.
    """
    nodes = topology.running(Service.VOLUME)
    managed = topology.managed(Service.VOLUME)
    shares = nfs.shares(
        topology, RECIPE.name, EXPORT, owner=nfs.CINDER_ID, clients=clients(topology), group_writes=True
    )
    share_files = _share_files(shares)
    config_paths = [CONFIG, *(file.path for file in share_files)]
    env = {"CA_FILE": openstack.CA_FILE, "CONFIGS": " ".join(config_paths), "UNIT": _UNIT}
    secrets = {CA_PEM, CINDER.user_secret, CINDER.cache_secret, messaging.CINDER.secret, *CINDER.schemas.values()}
    secrets |= cinder.secrets(topology)
    configure = [
        configured(
            RECIPE,
            node.name,
            env={**env, "MANAGED": "yes" if managed else ""},
            files=_files(topology, node, share_files),
            secrets=frozenset(secrets),
            after=(share.name for share in shares),
        )
        for node in nodes
    ]
    setup = [*shares, *rbd.before(topology, configure)]
    if managed:
        started = "pacemaker.ready"
    else:
        start = Step(
            name=on(RECIPE, "start", nodes[0].name),
            node=nodes[0].name,
            recipe=RECIPE,
            action="start",
            env={**env, **contents(configure[0].files)},
            after=frozenset({configure[0].name, "cinder.ready"}),
            timeout=openstack.START_LIMIT + 60,
        )
        setup.append(start)
        started = start.name
    ready = Step(
        name=f"{Service.VOLUME}.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={**env, "DATABASE_HOST": topology.endpoint_host(Service.GALERA)},
        after=frozenset({"cinder.ready", started}),
        timeout=1200,
    )
    return (*setup, ready)


def resource(topology: Topology) -> Resource:
    """The Pacemaker resource, which runs cinder-volume on one node at a time."""
    return Resource(
        Service.VOLUME,
        agent=UNIT_AGENT,
        operations=(
            Operation("start", timeout=1200),
            Operation("stop", timeout=180),
            Operation("monitor", interval=topology.timing.monitors.others, timeout=60),
        ),
        # The start must not block the cluster. The unit waits for cinder's tables, and those are created only after
        # the cluster has brought the database up.
        parameters={"unit": _UNIT, "block": "no"},
        meta={"clone-max": "1"},
        after=(Service.GALERA, Service.RABBITMQ, Service.HAPROXY),
    )


PART = ServicePart(Service.VOLUME, steps, resource)

FILES = nfs.exported("volumes", EXPORT)
#: cinder-volume counts the allocated capacity in memory, and the scheduler relies on that count.
MANAGER = Worker(
    Service.VOLUME,
    unit=str(Service.VOLUME),
    work=cinder.WORK,
    remembers=("cinder.volumes",),
    queues=messaging.CINDER.host,
)
