"""Heat. Each node serves both of its APIs from one process, and runs an engine that shares the work with the others."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.observing import AGE, WorkerList, WorkerTable
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.resetting import Bookkeeping, Worker
from halab.components.services import keystone, messaging, openstack
from halab.components.services.interface import service_beside
from halab.components.services.openstack import KEYSTONE
from halab.components.variant import Service
from halab.components.variant.service import api_of

SERVICE = service_beside(__file__)
HEAT = api_of(SERVICE)
#: Heat's account in RabbitMQ. An engine gets a new name at each start, and leaves two queues with its old name behind.
ACCOUNT = messaging.Account(SERVICE, "heat", left="^(engine_worker|heat-engine-listener)\\.")
#: Heat uses this keystone account to create the users that its stacks need, in their own domain
#: (image/fill_keystone.py).
STACK_ADMIN = keystone.Account("heat_domain_admin", SERVICE, "HEAT_DOMAIN", "68656174686561746865617468656174")
#: The secret that encrypts users' credentials. Its length is in service.yaml.
KEY = "HEAT_KEY"
RECIPE = Recipe(Path(__file__).with_name("heat.sh"), openstack.SHARED)
CONFIG = "/etc/heat/heat.conf"
#: The login options with which heat acts on a user's trust. They name no project, because the trust does.
_TRUSTEE = ("auth_url", "auth_type", "username", "password", "user_domain_name")


def config(topology: Topology, node: Node) -> str:
    """The text of heat.conf."""
    credentials = openstack.credentials(topology, HEAT)
    return openstack.ini(
        {
            "DEFAULT": {
                "use_stderr": "true",
                "host": node.name,
                "transport_url": messaging.url(topology, ACCOUNT),
                "rpc_response_timeout": "180",
                "num_engine_workers": "1",
                # An engine that does not answer for this many seconds loses its stacks to another engine.
                "engine_life_check_timeout": "30",
                "region_name_for_services": openstack.REGION,
                "auth_encryption_key": f"@{{{KEY}}}",
                "stack_user_domain_id": STACK_ADMIN.domain,
                "stack_domain_admin": STACK_ADMIN.name,
                "stack_domain_admin_password": f"@{{{STACK_ADMIN.secret}}}",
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
            "trustee": {key: credentials[key] for key in _TRUSTEE},
        }
    )


def _ready_variables(topology: Topology) -> dict[str, str]:
    """The variables with which the step `heat.ready` counts the engines in heat's database."""
    return {
        "DATABASE_HOST": topology.endpoint_host(Service.GALERA),
        "COUNT": str(len(topology.running(SERVICE))),
    }


PART = openstack.part(
    HEAT,
    RECIPE,
    CONFIG,
    config,
    place=2,
    start_after=("messaging.ready",),
    ready_env=_ready_variables,
    environment=(messaging.process(HEAT.unit),),
    secrets=frozenset({KEY, STACK_ADMIN.secret, ACCOUNT.secret}),
)

HEARTBEATS = Bookkeeping(SERVICE, table="heat.service")
ENGINE = Worker(
    SERVICE,
    unit=HEAT.engine,
    work="SELECT CONCAT('stack ', id, ': ', action, '_', status) FROM heat.stack "
    "WHERE status = 'IN_PROGRESS' AND deleted_at IS NULL",
    queues=ACCOUNT.host,
)
WORKER_LIST = WorkerList(SERVICE, units=(HEAT.engine,), path="/v1/%(project_id)s/services", field="status")
WORKER_TABLE = WorkerTable(
    SERVICE,
    fields=f"id, host, `binary`, 0, NULL, 0, {AGE.format('updated_at')}",
    source="heat.service WHERE deleted_at IS NULL",
    removal="UPDATE heat.service SET deleted_at = UTC_TIMESTAMP() WHERE deleted_at IS NULL AND host = '{}'",
)
