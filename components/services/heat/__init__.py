"""Heat: its two APIs in one process, and the engine, which shares the work with those of the other nodes."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.secrets import HEAT_KEY
from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.resetting import Bookkeeping, Worker
from halab.components.services import keystone, messaging, openstack
from halab.components.services.openstack import HEAT, KEYSTONE
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("heat.sh"), openstack.SHARED)
CONFIG = "/etc/heat/heat.conf"
#: By these heat is itself where it acts for others: in their projects, not in its own.
_TRUSTEE = ("auth_url", "auth_type", "username", "password", "user_domain_name")


def config(topology: Topology, node: Node) -> str:
    """heat.conf. An engine that does not answer for `engine_life_check_timeout` seconds loses its stacks to another."""
    mine = openstack.credentials(topology, HEAT)
    return openstack.ini(
        {
            "DEFAULT": {
                "use_stderr": "true",
                "host": node.name,
                "transport_url": messaging.url(topology, messaging.HEAT),
                "rpc_response_timeout": "180",
                "num_engine_workers": "1",
                "engine_life_check_timeout": "30",
                "region_name_for_services": openstack.REGION,
                "auth_encryption_key": f"@{{{HEAT_KEY}}}",
                "stack_user_domain_id": keystone.STACK_ADMIN.domain,
                "stack_domain_admin": keystone.STACK_ADMIN.name,
                "stack_domain_admin_password": f"@{{{keystone.STACK_ADMIN.secret}}}",
            },
            "clients": {"endpoint_type": "internalURL", "ca_file": openstack.CA_FILE},
            "clients_keystone": {"auth_uri": openstack.endpoint(topology, KEYSTONE)},
            "database": openstack.database(topology, HEAT.user),
            "ec2authtoken": {"ca_file": openstack.CA_FILE},
            "keystone_authtoken": openstack.authtoken(topology, HEAT, node),
            "oslo_concurrency": {"lock_path": "/var/lib/heat/tmp"},
            "oslo_messaging_notifications": {"driver": "noop"},
            "oslo_messaging_rabbit": messaging.options(topology),
            "oslo_middleware": {"enable_proxy_headers_parsing": "true"},
            "trustee": {key: mine[key] for key in _TRUSTEE},
        }
    )


def _ready(topology: Topology) -> dict[str, str]:
    return {
        "DATABASE_HOST": topology.endpoint_host(Service.GALERA),
        "COUNT": str(len(topology.running(Service.HEAT))),
    }


PART = openstack.part(
    HEAT,
    RECIPE,
    CONFIG,
    config,
    place=2,
    start_after=("messaging.ready",),
    ready_env=_ready,
    environment=(messaging.process(HEAT.unit),),
    secrets=frozenset({HEAT_KEY, keystone.STACK_ADMIN.secret, messaging.HEAT.secret}),
)

HEARTBEATS = Bookkeeping(Service.HEAT, "heat.service")
ENGINE = Worker(
    Service.HEAT,
    "heat-engine",
    work="SELECT CONCAT('stack ', id, ': ', action, '_', status) FROM heat.stack "
    "WHERE status = 'IN_PROGRESS' AND deleted_at IS NULL",
    queues=messaging.HEAT.host,
)
