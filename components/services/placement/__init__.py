"""Placement: inventories and claims of resources."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.upgrading import Procedure
from halab.components.services import openstack
from halab.components.services.openstack import PLACEMENT
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("placement.sh"), openstack.SHARED)


def config(topology: Topology, node: Node) -> str:
    """placement.conf. Its database options have a section of their own."""
    options = openstack.database(topology, PLACEMENT.user)
    # That section has no such option: each connection sets it itself.
    options["connection"] += f"&init_command=SET+wsrep_sync_wait={options.pop('mysql_wsrep_sync_wait')}"
    return openstack.ini(
        {
            "DEFAULT": {"use_stderr": "true"},
            "api": {"auth_strategy": "keystone"},
            "keystone_authtoken": openstack.authtoken(topology, PLACEMENT, node),
            "oslo_middleware": {
                "enable_proxy_headers_parsing": "true",
                "max_request_body_size": str(openstack.BODY_LIMIT),
            },
            "placement_database": options,
        }
    )


#: It writes its traits and classes while it loads: the schema comes first.
PART = openstack.part(PLACEMENT, RECIPE, "/etc/placement/placement.conf", config, place=2)

UPGRADE = Procedure(
    Service.PLACEMENT,
    checks=("placement-status upgrade check",),
    expand=("placement-manage db sync",),
    migrations=("placement-manage db online_data_migrations",),
)
