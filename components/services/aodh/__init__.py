"""Aodh raises alarms on gnocchi's measures and on the services' events.

Its nodes share the work through the database: the first node that claims an alarm there evaluates it.
"""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import Recipe
from halab.components.services import messaging, openstack
from halab.components.services.interface import service_beside
from halab.components.variant.service import api_of

SERVICE = service_beside(__file__)
AODH = api_of(SERVICE)
#: Event alarms get their events from ceilometer, so aodh works in ceilometer's virtual host.
ACCOUNT = messaging.Account(SERVICE, "ceilometer")
RECIPE = Recipe(Path(__file__).with_name("aodh.sh"), openstack.SHARED)
CONFIG = "/etc/aodh/aodh.conf"


def config(topology: Topology, node: Node) -> str:
    """The text of aodh.conf."""
    return openstack.ini(
        {
            "DEFAULT": {"use_stderr": "true", "transport_url": messaging.url(topology, ACCOUNT)},
            "api": {"auth_mode": "keystone"},
            "database": openstack.database(topology, AODH.user),
            "keystone_authtoken": openstack.authtoken(topology, AODH, node),
            "oslo_messaging_rabbit": messaging.options(topology),
            "oslo_middleware": {"enable_proxy_headers_parsing": "true"},
            "service_credentials": {**openstack.credentials(topology, AODH), "interface": "internalURL"},
        }
    )


PART = openstack.part(
    AODH,
    RECIPE,
    CONFIG,
    config,
    place=2,
    start_after=("messaging.ready",),
    ready_after=("gnocchi.ready",),
    environment=(messaging.process(AODH.unit),),
    secrets=frozenset({ACCOUNT.secret}),
)
