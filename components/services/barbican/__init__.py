"""Barbican, the key manager, with its API and its worker.

It stores secrets in Galera, encrypted with a key that each of its nodes has.
"""

from __future__ import annotations

from dataclasses import replace

from halab.components.model.topology import Topology
from halab.components.recipes.resetting import Worker
from halab.components.services import openstack
from halab.components.services.interface import Sections, Site, api_part, service_beside
from halab.components.variant import Service
from halab.components.variant.service import api_of

SERVICE = service_beside(__file__)
BARBICAN = api_of(SERVICE)


def config(site: Site) -> Sections:
    """The sections of barbican.conf."""
    return {
        # With an empty `host_href`, the links in an answer have the host that the client asked for.
        "DEFAULT": {"use_stderr": "true", "host_href": "", "transport_url": site.transport_url},
        "database": site.database,
        "keystone_authtoken": site.authtoken,
        "oslo_concurrency": {"lock_path": "/var/lib/barbican/tmp"},
        "oslo_messaging_rabbit": site.rabbit,
        "oslo_middleware": {
            "enable_proxy_headers_parsing": "true",
            "max_request_body_size": str(openstack.BODY_LIMIT),
        },
        # Under barbican's older rules, a project's members may do nothing without the role `creator`.
        "oslo_policy": {"enforce_new_defaults": "true", "enforce_scope": "true"},
        "queue": {"enable": "true"},
    }


def clients(topology: Topology) -> dict[Service, dict[str, dict[str, str]]]:
    """The sections with which cinder creates the keys of encrypted volumes in barbican, and nova fetches them."""
    sections = {
        "key_manager": {"backend": "barbican"},
        "barbican": {
            "auth_endpoint": f"{openstack.endpoint(topology, openstack.KEYSTONE)}/v3",
            "barbican_endpoint": openstack.endpoint(topology, BARBICAN),
            "verify_ssl_path": openstack.CA_FILE,
        },
    }
    return {Service.CINDER: sections, Service.NOVA: sections}


PART = replace(api_part(__file__, config, secrets=["BARBICAN_KEK"]), clients=clients)

WORKER = Worker(
    SERVICE,
    unit="barbican-worker",
    work="SELECT CONCAT('order ', id, ': ', status) FROM barbican.orders WHERE status = 'PENDING' AND NOT deleted",
    queues="barbican",
)
