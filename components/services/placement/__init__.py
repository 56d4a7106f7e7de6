"""Runs placement, which tracks the inventories of resources and the claims on them."""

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
    """The text of a node's placement.conf, which has the database options in the section `placement_database`."""
    options = openstack.database(topology, PLACEMENT.user)
    # That section lacks the option mysql_wsrep_sync_wait, so each connection sets the variable itself.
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


#: Placement writes its traits and resource classes to the database while it loads, so it starts after the schema step.
PART = openstack.part(PLACEMENT, RECIPE, "/etc/placement/placement.conf", config, place=2)

UPGRADE = Procedure(
    Service.PLACEMENT,
    checks=("placement-status upgrade check",),
    expand=("placement-manage db sync",),
    migrations=("placement-manage db online_data_migrations",),
)
