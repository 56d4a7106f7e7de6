"""Glance: images in a pool of Ceph, or as files on the NFS export that every node mounts."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Worker, folder
from halab.components.recipes.steps import Step
from halab.components.recipes.upgrading import Procedure
from halab.components.services import messaging, nfs, openstack, rbd
from halab.components.services.openstack import GLANCE
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("glance.sh"), (*openstack.SHARED, nfs.MOUNT))
IMAGES = "/var/lib/glance/images"


def _store(topology: Topology) -> tuple[str, str, dict[str, str]]:
    """Its name, its driver and its options."""
    if rbd.used(topology):
        options = {"rbd_store_pool": rbd.IMAGES, "rbd_store_user": rbd.GLANCE.user, "rbd_store_ceph_conf": rbd.CONFIG}
        return "ceph", "rbd", {**options, "rbd_thin_provisioning": "true"}
    return "files", "file", {"filesystem_store_datadir": IMAGES, "filesystem_store_file_perm": "0640"}


def config(topology: Topology, node: Node) -> str:
    """glance-api.conf of a node: `worker_self_reference_url` is how the others reach what only it has staged."""
    store, driver, options = _store(topology)
    return openstack.ini(
        {
            "DEFAULT": {
                "use_stderr": "true",
                "enabled_backends": f"{store}:{driver}",
                # Not copy-image: with one store, glance accepts such a request and does nothing.
                "enabled_import_methods": "[glance-direct,web-download]",
                "worker_self_reference_url": f"http://{node.ip}:{GLANCE.port}",
                "show_multiple_locations": "false",
                # With an image's place in Ceph, nova and cinder clone it instead of copying it.
                **({"show_image_direct_url": "true"} if rbd.used(topology) else {}),
                "transport_url": openstack.NO_QUEUE,
            },
            "database": openstack.database(topology, GLANCE.user),
            store: options,
            "glance_store": {"default_backend": store},
            # The interoperability guideline's tests upload random bytes as images of every format.
            **({"image_format": {"require_image_format_match": "false"}} if topology.running(Service.NOVA) else {}),
            "keystone_authtoken": openstack.authtoken(topology, GLANCE, node),
            "oslo_messaging_notifications": messaging.notifications(topology),
            "oslo_messaging_rabbit": messaging.options(topology),
            "oslo_middleware": {"enable_proxy_headers_parsing": "true"},
            "oslo_policy": {"enforce_new_defaults": "true"},
            "os_glance_staging_store": {"filesystem_store_datadir": "/var/lib/glance/staging"},
            "os_glance_tasks_store": {"filesystem_store_datadir": "/var/lib/glance/tasks"},
            "paste_deploy": {"flavor": "keystone"},
        }
    )


def _mount(topology: Topology) -> str:
    return "" if rbd.used(topology) else IMAGES


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    group, mount = GLANCE.user, _mount(topology)
    return (
        File("/etc/glance/glance-api.conf", config(topology, node), "root", group, 0o640),
        File(openstack.uwsgi_path(GLANCE), openstack.uwsgi(GLANCE, node), "root", group, 0o640),
        *((nfs.mount(topology, nfs.EXPORT, mount),) if mount else ()),
        openstack.unit(GLANCE, mount, environment=(messaging.process(GLANCE.unit),)),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.GLANCE)
    chosen = nodes[1 % len(nodes)]
    schema = openstack.schema(topology, GLANCE, RECIPE, chosen)
    if topology.running(Service.NOVA):
        schema = replace(schema, env={**schema.env, "METADEFS": "yes"})
    common = openstack.steps(
        topology,
        GLANCE,
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=() if rbd.used(topology) else ("nfs.ready",),
        start_after=(),
        ready_after=(schema.name, "keystone.ready"),
        ready_node=chosen,
        more_env={"MOUNT": _mount(topology)},
        more_secrets=messaging.notifier(topology),
    )
    return (*rbd.before(topology, common), schema)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, GLANCE, after=(Service.KEYSTONE,))


PART = ServicePart(Service.GLANCE, steps, resource, lambda topology: openstack.listener(topology, GLANCE))

FILES = nfs.exported("images", nfs.EXPORT, linked=True)
STAGED = folder(Service.GLANCE, "staged images", "/var/lib/glance/staging")
IMPORTER = Worker(
    Service.GLANCE,
    GLANCE.unit,
    work="SELECT CONCAT('image ', id, ': ', status) FROM glance.images WHERE status IN ('saving', 'importing') "
    "UNION SELECT CONCAT('task ', id, ': ', status) FROM glance.tasks "
    "WHERE status IN ('pending', 'processing') AND NOT deleted",
    is_api=True,
)

UPGRADE = Procedure(
    Service.GLANCE,
    checks=("glance-status upgrade check",),
    expand=("glance-manage db expand", "glance-manage db migrate"),
    contract=("glance-manage db contract",),
)
