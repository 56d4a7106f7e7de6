"""cinder-volume on NFS or Ceph: ready on every node that has it, at work on one.

Two at a time could change one volume: Pacemaker runs one and moves it; elsewhere it is on
the first node until someone starts it on another.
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
    """Who makes volumes, who attaches them and who reads them for a backup."""
    services = {Service.VOLUME, Service.COMPUTE, Service.BACKUP}
    return tuple(node for node in topology.nodes if services & set(node.services))


def backend(topology: Topology) -> str:
    return "ceph" if rbd.used(topology) else "nfs"


def _driver(topology: Topology) -> dict[str, str]:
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
        # The driver makes snapshots only as root. An NFS server takes that root for cinder's user (nfs.exports).
        "nas_secure_file_operations": "false" if cinder.has_snapshots(topology) else "true",
        "nfs_snapshot_support": "true" if cinder.has_snapshots(topology) else "false",
        "nas_secure_file_permissions": "true",
    }


def config(topology: Topology, node: Node) -> str:
    """Its own cinder.conf. All nodes have one name for cinder, so that a volume stays whose it was."""
    sections, name = cinder.common(topology, node), backend(topology)
    return openstack.ini(
        {
            **sections,
            # Seconds. An emulated node takes half a minute to see how full the export is.
            "DEFAULT": {**sections["DEFAULT"], "enabled_backends": name, "backend_stats_polling_interval": "600"},
            name: {**_driver(topology), "volume_backend_name": name, "backend_host": topology.stack.cloud},
        }
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """`cinder-volume.share@S` on the storage node, `configure` everywhere, `start` on the one node, the gate."""
    nodes = topology.running(Service.VOLUME)
    managed = topology.managed(Service.VOLUME)
    wait = openstack.wait(topology, CINDER, Service.VOLUME)
    command = f"/usr/bin/cinder-volume --config-file {CONFIG}"
    shares = nfs.shares(topology, RECIPE.name, EXPORT, nfs.CINDER_ID, clients(topology), group_writes=True)
    # cinder-backup, which may be the first on a node to mount the export, is told the options that are named here.
    exports = [
        File(_SHARES, f"{share.node}:{EXPORT} -o {nfs.MOUNT_OPTIONS}\n", "root", CINDER.user, 0o640) for share in shares
    ]
    files = {
        node.name: (
            File(CONFIG, config(topology, node), "root", CINDER.user, 0o640),
            *exports,
            *wait.files,
            openstack.sudoers(CINDER),
            openstack.worker(CINDER, "cinder-volume", command, independent=True, before=wait.command),
        )
        for node in nodes
    }
    env = {"CA_FILE": openstack.CA_FILE, "CONFIGS": " ".join((CONFIG, *(file.path for file in exports))), "UNIT": _UNIT}
    configure = tuple(
        configured(
            RECIPE,
            node.name,
            env={**env, "MANAGED": "yes" if managed else ""},
            files=files[node.name],
            secrets=frozenset(
                {CA_PEM, CINDER.user_secret, CINDER.cache_secret, messaging.CINDER.secret, *CINDER.schemas.values()}
            )
            | cinder.secrets(topology),
            after=(share.name for share in shares),
        )
        for node in nodes
    )
    start = Step(
        name=on(RECIPE, "start", nodes[0].name),
        node=nodes[0].name,
        recipe=RECIPE,
        action="start",
        env={**env, **contents(files[nodes[0].name])},
        after=frozenset({configure[0].name, "cinder.ready"}),
        timeout=openstack.START_LIMIT + 60,
    )
    ready = Step(
        name=f"{Service.VOLUME}.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={**env, "DATABASE_HOST": topology.endpoint_host(Service.GALERA)},
        after=frozenset({"cinder.ready", "pacemaker.ready" if managed else start.name}),
        timeout=1200,
    )
    return (*shares, *rbd.before(topology, configure), *(() if managed else (start,)), ready)


def resource(topology: Topology) -> Resource:
    monitor = Operation("monitor", topology.timing.monitors.others, 60)
    operations = (Operation("start", timeout=1200), Operation("stop", timeout=180), monitor)
    after = (Service.GALERA, Service.RABBITMQ, Service.HAPROXY)
    # It waits for its tables, which come when the cluster has brought the database up.
    unit = {"unit": _UNIT, "block": "no"}
    return Resource(Service.VOLUME, UNIT_AGENT, operations, unit, {"clone-max": "1"}, after=after)


PART = ServicePart(Service.VOLUME, steps, resource)

FILES = nfs.exported("volumes", EXPORT)
#: It counts what it has handed out, and the scheduler goes by that.
MANAGER = Worker(
    Service.VOLUME, str(Service.VOLUME), cinder.WORK, remembers=("cinder.volumes",), queues=messaging.CINDER.host
)
