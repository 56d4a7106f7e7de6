"""Octavia with the OVN provider. OVN balances on every chassis, so there are no amphorae and no workers."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.secrets import OVN_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.resetting import Worker
from halab.components.services import openstack, ovn
from halab.components.services.interface import service_beside
from halab.components.variant.service import api_of

SERVICE = service_beside(__file__)
OCTAVIA = api_of(SERVICE)
RECIPE = Recipe(Path(__file__).with_name("octavia.sh"), (*openstack.SHARED, ovn.SHARED))
CONFIG = "/etc/octavia/octavia.conf"
#: A second copy of OVN's certificate and key, because only neutron's group can read the first.
_PEM = "/etc/octavia/ovn.pem"


def config(topology: Topology, node: Node) -> str:
    """The text of octavia.conf."""
    return openstack.ini(
        {
            "DEFAULT": {"use_stderr": "true", "host": node.name, "transport_url": openstack.NO_QUEUE},
            "api_settings": {"enabled_provider_drivers": "ovn:OVN", "default_provider_driver": "ovn"},
            "controller_worker": {"compute_driver": "compute_noop_driver"},
            "database": openstack.database(topology, OCTAVIA.user),
            "keystone_authtoken": openstack.authtoken(topology, OCTAVIA, node),
            "neutron": {**openstack.credentials(topology, OCTAVIA), "valid_interfaces": "internal"},
            "oslo_middleware": {
                "enable_proxy_headers_parsing": "true",
                "max_request_body_size": str(openstack.BODY_LIMIT),
            },
            "ovn": ovn.client(topology, _PEM),
        }
    )


PART = openstack.part(
    OCTAVIA,
    RECIPE,
    CONFIG,
    config,
    # Octavia reads OVN's database while it loads.
    start_after=("ovn.ready",),
    ready_after=("neutron.ready",),
    env={"PEM": _PEM, "CA": ovn.CA},
    secrets=frozenset({OVN_PEM}),
)

DRIVER = Worker(
    SERVICE,
    unit=OCTAVIA.unit,
    work="SELECT CONCAT('load balancer ', id, ': ', provisioning_status) FROM octavia.load_balancer "
    "WHERE provisioning_status LIKE 'PENDING%'",
    is_api=True,
)
