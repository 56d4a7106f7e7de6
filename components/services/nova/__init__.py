"""Nova on the controllers: the compute API, the metadata API, the conductor and the scheduler.

The cloud has one cell besides cell0.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology, digest
from halab.components.recipes.observing import AGE, WorkerList, WorkerTable
from halab.components.recipes.parts import Listener, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Bookkeeping, Worker
from halab.components.recipes.steps import Step
from halab.components.recipes.upgrading import COMPUTES, Procedure
from halab.components.services import lost_work, messaging, nova_novncproxy, openstack
from halab.components.services.openstack import CINDER, NOVA, Api
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("nova.sh"), (*openstack.SHARED, nova_novncproxy.PEM))
CONFIG = "/etc/nova/nova.conf"
#: The secret with which the computes' metadata agents sign the id of the instance that a request comes from.
METADATA_SECRET = "NOVA_METADATA"
#: The metadata API. Instances reach it through the metadata agent of their compute.
METADATA = replace(NOVA, unit="nova-metadata", port=8775, wsgi="/usr/bin/nova-metadata-wsgi", listed=False)
_METADATA_UWSGI = "/etc/nova/halab-metadata-uwsgi.ini"
#: Turns off eventlet's monkey patching. uwsgi uses native threads, and eventlet's green threads cannot switch between
#: those.
_NO_EVENTLET = "OS_NOVA_DISABLE_EVENTLET_PATCHING=yes"
_CELLS = "/etc/nova/halab-cells.sql"
#: The workers that write heartbeats to nova's table `services`.
_REPORTING = ("nova-conductor", "nova-scheduler")


def common(topology: Topology, node: Node, account: messaging.Account) -> dict[str, dict[str, str]]:
    """The sections of nova.conf that controllers and computes share. None of them gives access to a database."""
    credentials = openstack.credentials(topology, NOVA)
    return {
        "DEFAULT": {
            "use_stderr": "true",
            "state_path": "/var/lib/nova",
            "host": node.name,
            "my_ip": str(node.ip),
            "transport_url": messaging.url(topology, account),
            "rpc_response_timeout": str(topology.timing.work.call),
            "rpc_ping_enabled": "true",
            "report_interval": "20",
            # Nova takes a compute for down after this many silent seconds. A busy emulated compute is slow to report.
            "service_down_time": "120",
        },
        "cinder": {
            "catalog_info": f"{CINDER.catalog_type}:{CINDER.user}:internalURL",
            "os_region_name": openstack.REGION,
            **openstack.login(topology, NOVA),
        },
        # The scheduler reads a host's instances from the database, so computes need no access to its queue.
        "filter_scheduler": {"track_instance_changes": "false"},
        "glance": {"region_name": openstack.REGION, "cafile": openstack.CA_FILE, "valid_interfaces": "internal"},
        "neutron": {**credentials, "valid_interfaces": "internal"},
        "oslo_concurrency": {"lock_path": "/var/lib/nova/tmp"},
        "oslo_messaging_notifications": messaging.notifications(topology),
        "oslo_messaging_rabbit": messaging.options(topology),
        "placement": {**credentials, "valid_interfaces": "internal"},
        "service_user": {"send_service_user_token": "true", **openstack.login(topology, NOVA)},
        **openstack.added(topology, Service.NOVA),
    }


def _api(topology: Topology) -> Api:
    """Nova's API, with all the workers that start and stop with it in this cloud."""
    workers = list(NOVA.workers)
    if topology.running(Service.CONSOLE):
        workers.append(Service.CONSOLE)
    return replace(NOVA, workers=(*workers, lost_work.SERVERS))


def config(topology: Topology, node: Node) -> str:
    """The text of nova.conf on a controller."""
    sections = common(topology, node, messaging.NOVA)
    return openstack.ini(
        {
            **sections,
            # Otherwise the search for computes begins up to a minute after the scheduler's start.
            "DEFAULT": {**sections["DEFAULT"], "periodic_fuzzy_delay": "0"},
            "api_database": openstack.database(topology, "nova_api"),
            "conductor": {"workers": "1"},
            "database": openstack.database(topology, "nova"),
            "keystone_authtoken": openstack.authtoken(topology, NOVA, node),
            "neutron": {
                **sections["neutron"],
                "service_metadata_proxy": "true",
                "metadata_proxy_shared_secret": f"@{{{METADATA_SECRET}}}",
            },
            "oslo_middleware": {
                "enable_proxy_headers_parsing": "true",
                "max_request_body_size": str(openstack.BODY_LIMIT),
            },
            # The scheduler discovers new computes itself, because a run of `nova-manage` takes a node a minute.
            "scheduler": {"workers": "1", "discover_hosts_in_cells_interval": "5"},
            "vnc": nova_novncproxy.proxying(topology, node),
        }
    )


def cells(topology: Topology) -> str:
    """The SQL that maps both cells, in place of `nova-manage cell_v2 map_cell0` and `create_cell`.

    If the rows exist already, it updates their URLs, so that they follow a changed address.
    """
    cell1_uuid = uuid.UUID(bytes=digest("cell", topology.stack.cloud)[:16], version=4)
    rows = (
        (uuid.UUID(int=0), "cell0", "none:///", openstack.connection(topology, "nova_cell0")),
        (cell1_uuid, "cell1", messaging.url(topology, messaging.NOVA), openstack.connection(topology, "nova")),
    )
    values = ",\n".join(
        f"(UTC_TIMESTAMP(), '{cell_uuid}', '{name}', '{transport_url}', '{database_url}', 0)"
        for cell_uuid, name, transport_url, database_url in rows
    )
    return (
        "INSERT INTO cell_mappings (created_at, uuid, name, transport_url, database_connection, disabled) VALUES\n"
        f"{values}\nON DUPLICATE KEY UPDATE transport_url = VALUES(transport_url),\n"
        "database_connection = VALUES(database_connection);\n"
    )


def _files(topology: Topology, node: Node) -> Iterator[File]:
    """The configuration files, programs and systemd units of nova on one controller."""
    api = _api(topology)
    wait = openstack.wait(topology, NOVA, Service.NOVA)
    yield File(CONFIG, config(topology, node), group=NOVA.user, mode=0o640)
    yield openstack.program(NOVA)
    yield File(openstack.uwsgi_path(NOVA), openstack.uwsgi(NOVA, node), group=NOVA.user, mode=0o640)
    yield File(_METADATA_UWSGI, openstack.uwsgi(METADATA, node), group=NOVA.user, mode=0o640)
    yield from wait.files
    yield openstack.unit(api, before=wait.command, environment=(messaging.process(NOVA.unit), _NO_EVENTLET))
    metadata_command = f"/usr/bin/uwsgi_python3 --ini {_METADATA_UWSGI}"
    yield openstack.worker(NOVA, METADATA.unit, command=metadata_command, environment=(_NO_EVENTLET,))
    # A starting compute mostly waits for these workers' answers. If they start together with nova's API, the compute's
    # start overlaps with the starts of the other APIs.
    starts_early = len(topology.running(Service.NOVA)) == 1 and not topology.managed(Service.NOVA)
    for name in _REPORTING:
        yield openstack.worker(NOVA, name, early=starts_early)
    if Service.CONSOLE in api.workers:
        yield openstack.worker(NOVA, Service.CONSOLE, kind="exec")
    yield from lost_work.servers(topology, CONFIG)


def _schema(topology: Topology, node: Node) -> Step:
    """The step that brings nova's databases up to date and maps the cells."""
    step = openstack.schema(topology, NOVA, RECIPE, node)
    return replace(
        step,
        env={**step.env, "CELLS": _CELLS},
        files=(File(_CELLS, cells(topology), group=NOVA.user, mode=0o640),),
        secrets=frozenset({messaging.NOVA.secret, *NOVA.schemas.values()}),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure and start nova on its nodes, set up its databases, and wait until it answers."""
    nodes = topology.running(Service.NOVA)
    schema_node = nodes[2 % len(nodes)]
    schema = _schema(topology, schema_node)
    secrets = {
        METADATA_SECRET,
        messaging.NOVA.secret,
        *nova_novncproxy.secrets(topology),
        *messaging.notifier(topology),
    }
    api_steps = openstack.steps(
        topology,
        _api(topology),
        RECIPE,
        files={node.name: tuple(_files(topology, node)) for node in nodes},
        configure_after=(),
        # The API registers in the database while it loads, and the workers exit if they cannot reach placement.
        start_after=(schema.name, "messaging.ready", "placement.ready"),
        ready_after=(schema.name, "keystone.ready"),
        ready_env={
            "DATABASE_HOST": topology.endpoint_host(Service.GALERA),
            "REPORTING": " ".join(_REPORTING),
            "COUNT": str(len(nodes)),
        },
        ready_node=schema_node,
        more_env=nova_novncproxy.placed(topology, NOVA.user),
        more_secrets=frozenset(secrets),
    )
    return (*api_steps, schema)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, NOVA, after=(Service.KEYSTONE, Service.PLACEMENT))


def _listener(topology: Topology) -> Listener:
    return openstack.listener(topology, NOVA)


def _metadata_listener(topology: Topology) -> Listener:
    return replace(openstack.listener(topology, METADATA), name=METADATA.unit, inside=True)


PART = ServicePart(Service.NOVA, steps, resource=resource, listener=_listener, beside=_metadata_listener)

_HEARTBEAT_COLUMNS = ("report_count", "updated_at", "last_seen_up")
HEARTBEATS = Bookkeeping(Service.NOVA, table="nova.services", columns=_HEARTBEAT_COLUMNS, registers=True)
API_HEARTBEATS = Bookkeeping(Service.NOVA, table="nova_cell0.services", columns=_HEARTBEAT_COLUMNS, registers=True)
#: This query lists the servers that nova is still scheduling, building or changing.
WORK = (
    "SELECT CONCAT('server ', instance_uuid, ': scheduling') FROM nova_api.build_requests "
    "UNION SELECT CONCAT('server ', uuid, ': ', IFNULL(task_state, vm_state)) FROM nova.instances "
    "WHERE NOT deleted AND (task_state IS NOT NULL OR vm_state = 'building')"
)
CONDUCTOR = Worker(Service.NOVA, unit="nova-conductor", work=WORK, queues=messaging.NOVA.host)
SCHEDULER = Worker(
    Service.NOVA,
    unit="nova-scheduler",
    work=WORK,
    remembers=("nova_api.aggregates", "nova_api.aggregate_hosts", "nova_api.aggregate_metadata"),
    queues=messaging.NOVA.host,
)

UPGRADE = Procedure(
    Service.NOVA,
    checks=(),
    # Nova's upgrade check reads the new schema, so it can run only after the schema is expanded.
    expand=("nova-manage api_db sync", "nova-manage db sync", "nova-status upgrade check"),
    groups={
        "conductor": ("nova-conductor", "nova-scheduler", lost_work.SERVERS),
        "api": (),
        COMPUTES: ("nova-compute",),
    },
    pinned=True,
    migrations=("nova-manage db online_data_migrations",),
)

WORKER_LIST = WorkerList(
    Service.NOVA, units=("nova-conductor", "nova-scheduler", "nova-compute"), path="/v2.1/os-services"
)
WORKER_TABLE = WorkerTable(
    Service.NOVA,
    fields=f"uuid, host, `binary`, disabled, HEX(disabled_reason), forced_down, {AGE.format('last_seen_up')}",
    source="nova.services WHERE deleted = 0",
)
