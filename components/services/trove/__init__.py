"""Trove: databases for users, each in an instance of nova's; its task manager and conductor are one process."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Worker
from halab.components.recipes.steps import Step
from halab.components.services import messaging, openstack
from halab.components.services.openstack import CA_FILE, KEYSTONE, TROVE
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("trove.sh"), openstack.SHARED)
CONFIG = "/etc/trove/trove.conf"
#: Seals what its processes tell each other, and what the database has of instances' own keys and of modules.
KEY = "TROVE_KEY"
_WORKERS = Path(__file__).parent / "files" / "trove_workers.py"
_PLACE = f"/usr/local/lib/halab/{_WORKERS.name}"
#: Those of keystoneauth's options that trove has.
_CREDENTIALS = (
    "auth_url",
    "username",
    "password",
    "user_domain_name",
    "project_name",
    "project_domain_name",
    "region_name",
)
#: Its clients know of no option for the CA.
_ENVIRONMENT = f"REQUESTS_CA_BUNDLE={CA_FILE}"


def config(topology: Topology, node: Node) -> str:
    """trove.conf. `host`, by which a node's queues are named, has to be an address."""
    mine = openstack.credentials(topology, TROVE)
    kinds = ("nova_compute", "neutron", "cinder", "glance")
    return openstack.ini(
        {
            "DEFAULT": {
                "use_stderr": "true",
                "host": str(node.ip),
                "transport_url": messaging.url(topology, messaging.TROVE),
                "taskmanager_rpc_encr_key": f"@{{{KEY}}}",
                "inst_rpc_key_encr_key": f"@{{{KEY}}}",
                "module_aes_cbc_key": f"@{{{KEY}}}",
                **{f"{kind}_endpoint_type": "internalURL" for kind in kinds},
            },
            "database": openstack.database(topology, TROVE.user),
            "keystone_authtoken": openstack.authtoken(topology, TROVE, node),
            "oslo_concurrency": {"lock_path": "/var/lib/trove/tmp"},
            "oslo_messaging_notifications": {"driver": "noop"},
            "oslo_messaging_rabbit": messaging.options(topology),
            "oslo_middleware": {"enable_proxy_headers_parsing": "true"},
            "service_credentials": {key: mine[key] for key in _CREDENTIALS},
        }
    )


def guest(topology: Topology) -> str:
    """trove-guestagent.conf, which trove puts into each database's instance."""
    return openstack.ini(
        {
            "DEFAULT": {"transport_url": messaging.url(topology, messaging.TROVE_GUEST)},
            "oslo_messaging_notifications": {"driver": "noop"},
            "oslo_messaging_rabbit": messaging.options(topology),
            "service_credentials": {
                "auth_url": openstack.endpoint(topology, KEYSTONE),
                "region_name": openstack.REGION,
            },
        }
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    group = TROVE.user
    wait = openstack.wait(topology, TROVE, Service.TROVE)
    environment = (_ENVIRONMENT, messaging.process(TROVE.unit))
    (workers,) = TROVE.workers
    return (
        File(CONFIG, config(topology, node), "root", group, 0o640),
        File("/etc/trove/trove-guestagent.conf", guest(topology), "root", group, 0o640),
        openstack.program(TROVE),
        File(_PLACE, _WORKERS.read_text()),
        File(openstack.uwsgi_path(TROVE), openstack.uwsgi(TROVE, node), "root", group, 0o640),
        *wait.files,
        openstack.unit(TROVE, before=wait.command, environment=environment),
        openstack.worker(TROVE, workers, f"/usr/bin/python3 {_PLACE}", environment=(_ENVIRONMENT,)),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.TROVE)
    chosen = nodes[1 % len(nodes)]
    schema = openstack.schema(topology, TROVE, RECIPE, chosen)
    common = openstack.steps(
        topology,
        TROVE,
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        start_after=(schema.name, "messaging.ready"),
        ready_after=(schema.name, "keystone.ready"),
        ready_node=chosen,
        more_secrets=frozenset({KEY, messaging.TROVE.secret, messaging.TROVE_GUEST.secret}),
    )
    return (*common, schema)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, TROVE, after=(Service.KEYSTONE,))


PART = ServicePart(Service.TROVE, steps, resource, lambda topology: openstack.listener(topology, TROVE))

#: Of the ids in trove/instance/tasks.py, these stand for work. The others are errors, or wait for the user.
TASKS = Worker(
    Service.TROVE,
    TROVE.workers[0],
    work="SELECT CONCAT('database instance ', id, ': ', task_description) FROM trove.instances "
    "WHERE NOT deleted AND task_id IN (2, 3, 4, 5, 6, 8, 9, 10, 11, 12, 89)",
    queues=messaging.TROVE.host,
)
