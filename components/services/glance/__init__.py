"""Runs glance, which keeps images in a Ceph pool, or as files on an NFS export that each of its nodes mounts."""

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
    """The name, the driver and the options of the store in which glance keeps images."""
    if rbd.used(topology):
        options = {"rbd_store_pool": rbd.IMAGES, "rbd_store_user": rbd.GLANCE.user, "rbd_store_ceph_conf": rbd.CONFIG}
        return "ceph", "rbd", {**options, "rbd_thin_provisioning": "true"}
    return "files", "file", {"filesystem_store_datadir": IMAGES, "filesystem_store_file_perm": "0640"}


def config(topology: Topology, node: Node) -> str:
    """The text of a node's glance-api.conf."""
    store, driver, store_options = _store(topology)
    defaults = {
        "use_stderr": "true",
        "enabled_backends": f"{store}:{driver}",
        # copy-image is left out, because with one store glance accepts such a request and does nothing.
        "enabled_import_methods": "[glance-direct,web-download]",
        # The other nodes use this URL to reach an image that only this node has staged.
        "worker_self_reference_url": f"http://{node.ip}:{GLANCE.port}",
        "show_multiple_locations": "false",
    }
    if rbd.used(topology):
        # If nova and cinder know where an image is in Ceph, they clone it instead of copying it.
        defaults["show_image_direct_url"] = "true"
    defaults["transport_url"] = openstack.NO_QUEUE
    sections = {
        "DEFAULT": defaults,
        "database": openstack.database(topology, GLANCE.user),
        store: store_options,
        "glance_store": {"default_backend": store},
    }
    if topology.running(Service.NOVA):
        # The interoperability guideline's tests upload random bytes as images of every format.
        sections["image_format"] = {"require_image_format_match": "false"}
    sections |= {
        "keystone_authtoken": openstack.authtoken(topology, GLANCE, node),
        "oslo_messaging_notifications": messaging.notifications(topology),
        "oslo_messaging_rabbit": messaging.options(topology),
        "oslo_middleware": {"enable_proxy_headers_parsing": "true"},
        "oslo_policy": {"enforce_new_defaults": "true"},
        "os_glance_staging_store": {"filesystem_store_datadir": "/var/lib/glance/staging"},
        "os_glance_tasks_store": {"filesystem_store_datadir": "/var/lib/glance/tasks"},
        "paste_deploy": {"flavor": "keystone"},
    }
    return openstack.ini(sections)


def _mount(topology: Topology) -> str:
    """The folder at which glance's nodes mount the NFS export, or "" if the images are in Ceph."""
    return "" if rbd.used(topology) else IMAGES


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    mount = _mount(topology)
    files = [
        File("/etc/glance/glance-api.conf", config(topology, node), group=GLANCE.user, mode=0o640),
        File(openstack.uwsgi_path(GLANCE), openstack.uwsgi(GLANCE, node), group=GLANCE.user, mode=0o640),
    ]
    if mount:
        files.append(nfs.mount(topology, nfs.EXPORT, mount))
    files.append(openstack.unit(GLANCE, mounts=mount, environment=(messaging.process(GLANCE.unit),)))
    return tuple(files)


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
