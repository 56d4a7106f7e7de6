"""Barbican: the key manager's API and its worker. Secrets are in Galera, encrypted with a key that its nodes have."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.resetting import Worker
from halab.components.services import messaging, openstack
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"), openstack.SHARED)
BARBICAN = openstack.Api(
    Service.BARBICAN,
    "barbican-api",
    "barbican",
    9311,
    "/usr/bin/barbican-wsgi-api",
    "key-manager",
    "OpenStack Key Manager",
    workers=("barbican-worker",),
    listing="/v1/secrets?limit=1",
)
QUEUE = messaging.Account(Service.BARBICAN, "barbican")


def config(topology: Topology, node: Node) -> str:
    """barbican.conf. Without a `host_href` the links in an answer have the host that its client asked for."""
    return openstack.ini(
        {
            "DEFAULT": {"use_stderr": "true", "host_href": "", "transport_url": messaging.url(topology, QUEUE)},
            "database": openstack.database(topology, BARBICAN.user),
            "keystone_authtoken": openstack.authtoken(topology, BARBICAN, node),
            "oslo_concurrency": {"lock_path": "/var/lib/barbican/tmp"},
            "oslo_messaging_rabbit": messaging.options(topology),
            "oslo_middleware": {
                "enable_proxy_headers_parsing": "true",
                "max_request_body_size": str(openstack.BODY_LIMIT),
            },
            # By its older rules a project's members may do nothing without a role `creator`.
            "oslo_policy": {"enforce_new_defaults": "true", "enforce_scope": "true"},
            "queue": {"enable": "true"},
        }
    )


def clients(topology: Topology) -> dict[Service, dict[str, dict[str, str]]]:
    """Cinder makes the keys of encrypted volumes here, and nova fetches them."""
    sections = {
        "key_manager": {"backend": "barbican"},
        "barbican": {
            "auth_endpoint": f"{openstack.endpoint(topology, openstack.KEYSTONE)}/v3",
            "barbican_endpoint": openstack.endpoint(topology, BARBICAN),
            "verify_ssl_path": openstack.CA_FILE,
        },
    }
    return {Service.CINDER: sections, Service.NOVA: sections}


PART = replace(
    openstack.part(
        BARBICAN,
        RECIPE,
        "/etc/barbican/barbican.conf",
        config,
        probe="/v1/",
        start_after=("messaging.ready",),
        environment=(messaging.process(BARBICAN.unit),),
        secrets=frozenset({"BARBICAN_KEK", QUEUE.secret}),
    ),
    clients=clients,
)

WORKER = Worker(
    Service.BARBICAN,
    "barbican-worker",
    work="SELECT CONCAT('order ', id, ': ', status) FROM barbican.orders WHERE status = 'PENDING' AND NOT deleted",
    queues=QUEUE.host,
)
