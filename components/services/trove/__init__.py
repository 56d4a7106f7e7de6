"""Trove runs users' databases in nova's instances. Its task manager and its conductor share one process."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Listener, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Worker
from halab.components.recipes.steps import Step
from halab.components.services import messaging, openstack
from halab.components.services.interface import service_beside
from halab.components.services.openstack import CA_FILE, KEYSTONE
from halab.components.variant import Service
from halab.components.variant.service import api_of

SERVICE = service_beside(__file__)
TROVE = api_of(SERVICE)
ACCOUNT = messaging.Account(SERVICE, "trove")
#: The guest agents in database instances may read their own queues, and write to the conductor.
GUEST_ACCOUNT = messaging.Account(
    SERVICE,
    ACCOUNT.host,
    configure="^(openstack|guestagent\\..*)$",
    write="^(openstack|guestagent\\..*|reply_.*|amq\\.default)$",
    read="^(openstack|guestagent\\..*)$",
    other="trove-guest",
    in_instances=True,
)
RECIPE = Recipe(Path(__file__).with_name("trove.sh"), openstack.SHARED)
CONFIG = "/etc/trove/trove.conf"
#: The secret that encrypts its RPC messages, and the instances' keys and the modules in its database.
KEY = "TROVE_KEY"
_WORKERS = Path(__file__).parent / "files" / "trove_workers.py"
_WORKERS_PATH = f"/usr/local/lib/halab/{_WORKERS.name}"
#: The options of keystoneauth that trove's section `service_credentials` accepts.
_CREDENTIALS = (
    "auth_url",
    "username",
    "password",
    "user_domain_name",
    "project_name",
    "project_domain_name",
    "region_name",
)
#: Trove's clients for the other APIs have no option for the CA, so they get it from the environment.
_ENVIRONMENT = f"REQUESTS_CA_BUNDLE={CA_FILE}"


def config(topology: Topology, node: Node) -> str:
    """The text of trove.conf. Trove names a node's queues after `host`, and requires that to be an address."""
    credentials = openstack.credentials(topology, TROVE)
    clients = ("nova_compute", "neutron", "cinder", "glance")
    return openstack.ini(
        {
            "DEFAULT": {
                "use_stderr": "true",
                "host": str(node.ip),
                "transport_url": messaging.url(topology, ACCOUNT),
                "taskmanager_rpc_encr_key": f"@{{{KEY}}}",
                "inst_rpc_key_encr_key": f"@{{{KEY}}}",
                "module_aes_cbc_key": f"@{{{KEY}}}",
                **{f"{client}_endpoint_type": "internalURL" for client in clients},
            },
            "database": openstack.database(topology, TROVE.user),
            "keystone_authtoken": openstack.authtoken(topology, TROVE, node),
            "oslo_concurrency": {"lock_path": "/var/lib/trove/tmp"},
            "oslo_messaging_notifications": {"driver": "noop"},
            "oslo_messaging_rabbit": messaging.options(topology),
            "oslo_middleware": {"enable_proxy_headers_parsing": "true"},
            "service_credentials": {key: credentials[key] for key in _CREDENTIALS},
        }
    )


def guest(topology: Topology) -> str:
    """The text of trove-guestagent.conf, which trove puts into each database instance."""
    return openstack.ini(
        {
            "DEFAULT": {"transport_url": messaging.url(topology, GUEST_ACCOUNT)},
            "oslo_messaging_notifications": {"driver": "noop"},
            "oslo_messaging_rabbit": messaging.options(topology),
            "service_credentials": {
                "auth_url": openstack.endpoint(topology, KEYSTONE),
                "region_name": openstack.REGION,
            },
        }
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    wait = openstack.wait(topology, TROVE, SERVICE)
    environment = (_ENVIRONMENT, messaging.process(TROVE.unit))
    (workers,) = TROVE.workers
    return (
        File(CONFIG, config(topology, node), group=TROVE.user, mode=0o640),
        File("/etc/trove/trove-guestagent.conf", guest(topology), group=TROVE.user, mode=0o640),
        openstack.program(TROVE),
        File(_WORKERS_PATH, _WORKERS.read_text()),
        File(openstack.uwsgi_path(TROVE), openstack.uwsgi(TROVE, node), group=TROVE.user, mode=0o640),
        *wait.files,
        openstack.unit(TROVE, before=wait.command, environment=environment),
        openstack.worker(TROVE, workers, f"/usr/bin/python3 {_WORKERS_PATH}", environment=(_ENVIRONMENT,)),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure and start trove on its nodes, set up its database, and wait until it answers."""
    nodes = topology.running(SERVICE)
    schema_node = nodes[1 % len(nodes)]
    schema = openstack.schema(topology, TROVE, RECIPE, schema_node)
    api_steps = openstack.steps(
        topology,
        TROVE,
        RECIPE,
        files={node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        start_after=(schema.name, "messaging.ready"),
        ready_after=(schema.name, "keystone.ready"),
        ready_node=schema_node,
        more_secrets=frozenset({KEY, ACCOUNT.secret, GUEST_ACCOUNT.secret}),
    )
    return (*api_steps, schema)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, TROVE, after=(Service.KEYSTONE,))


def _listener(topology: Topology) -> Listener:
    return openstack.listener(topology, TROVE)


PART = ServicePart(SERVICE, steps, resource=resource, listener=_listener)

#: The query has those task ids of trove/instance/tasks.py that mean work under way. The other ids mean an error, or
#: that the instance waits for its user.
TASKS = Worker(
    SERVICE,
    unit=TROVE.workers[0],
    work="SELECT CONCAT('database instance ', id, ': ', task_description) FROM trove.instances "
    "WHERE NOT deleted AND task_id IN (2, 3, 4, 5, 6, 8, 9, 10, 11, 12, 89)",
    queues=ACCOUNT.host,
)
