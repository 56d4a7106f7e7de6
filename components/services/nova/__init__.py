"""Nova on the controllers: its API and that of the metadata, conductor and scheduler; one cell beside cell0."""

from __future__ import annotations

import uuid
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
#: By it nova believes what a compute's metadata agent says of who asks.
METADATA_SECRET = "NOVA_METADATA"
#: What instances read of themselves, through the metadata agents of the computes.
METADATA = replace(NOVA, unit="nova-metadata", port=8775, wsgi="/usr/bin/nova-metadata-wsgi", listed=False)
_METADATA_UWSGI = "/etc/nova/halab-metadata-uwsgi.ini"
#: uwsgi's threads are real ones, between which eventlet's own cannot switch.
_THREADS = "OS_NOVA_DISABLE_EVENTLET_PATCHING=yes"
_CELLS = "/etc/nova/halab-cells.sql"
#: Those of its workers that tell the database of themselves.
_REPORTING = ("nova-conductor", "nova-scheduler")


def common(topology: Topology, node: Node, account: messaging.Account) -> dict[str, dict[str, str]]:
    """What nova.conf has on every node; nothing of it is a way to a database.

    A compute is taken for down when it was silent for `service_down_time`: busy emulated ones are slow to tell.
    """
    mine = openstack.credentials(topology, NOVA)
    client = {"region_name": openstack.REGION, "cafile": openstack.CA_FILE, "valid_interfaces": "internal"}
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
            "service_down_time": "120",
        },
        "cinder": {
            "catalog_info": f"{CINDER.catalog_type}:{CINDER.user}:internalURL",
            "os_region_name": openstack.REGION,
            **openstack.login(topology, NOVA),
        },
        # The scheduler asks the database when it has to know; computes have no business with its queue.
        "filter_scheduler": {"track_instance_changes": "false"},
        "glance": client,
        "neutron": {**mine, "valid_interfaces": "internal"},
        "oslo_concurrency": {"lock_path": "/var/lib/nova/tmp"},
        "oslo_messaging_notifications": messaging.notifications(topology),
        "oslo_messaging_rabbit": messaging.options(topology),
        "placement": {**mine, "valid_interfaces": "internal"},
        "service_user": {"send_service_user_token": "true", **openstack.login(topology, NOVA)},
        **openstack.added(topology, Service.NOVA),
    }


def _api(topology: Topology) -> Api:
    """Nova's API with all that works beside it here."""
    consoles = (Service.CONSOLE,) if topology.running(Service.CONSOLE) else ()
    return replace(NOVA, workers=(*NOVA.workers, *consoles, lost_work.SERVERS))


def config(topology: Topology, node: Node) -> str:
    """nova.conf of a controller. The scheduler finds new computes itself: `nova-manage` takes a guest a minute."""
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
            "scheduler": {"workers": "1", "discover_hosts_in_cells_interval": "5"},
            "vnc": nova_novncproxy.proxying(topology, node),
        }
    )


def cells(topology: Topology) -> str:
    """The rows that `nova-manage cell_v2 map_cell0` and `create_cell` would write, which a changed address renews."""
    first = uuid.UUID(bytes=digest("cell", topology.stack.cloud)[:16], version=4)
    rows = (
        (uuid.UUID(int=0), "cell0", "none:///", openstack.connection(topology, "nova_cell0")),
        (first, "cell1", messaging.url(topology, messaging.NOVA), openstack.connection(topology, "nova")),
    )
    values = ",\n".join(
        f"(UTC_TIMESTAMP(), '{key}', '{name}', '{queue}', '{data}', 0)" for key, name, queue, data in rows
    )
    return (
        "INSERT INTO cell_mappings (created_at, uuid, name, transport_url, database_connection, disabled) VALUES\n"
        f"{values}\nON DUPLICATE KEY UPDATE transport_url = VALUES(transport_url),\n"
        "database_connection = VALUES(database_connection);\n"
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    group = NOVA.user
    api, wait = _api(topology), openstack.wait(topology, NOVA, Service.NOVA)
    consoles = (openstack.worker(NOVA, Service.CONSOLE, kind="exec"),) if Service.CONSOLE in api.workers else ()
    # A compute's start mostly waits for the workers' answers. Begun early, it falls into the starts of the other APIs.
    starts_early = len(topology.running(Service.NOVA)) == 1 and not topology.managed(Service.NOVA)
    return (
        File(CONFIG, config(topology, node), "root", group, 0o640),
        openstack.program(NOVA),
        File(openstack.uwsgi_path(NOVA), openstack.uwsgi(NOVA, node), "root", group, 0o640),
        File(_METADATA_UWSGI, openstack.uwsgi(METADATA, node), "root", group, 0o640),
        *wait.files,
        openstack.unit(api, before=wait.command, environment=(messaging.process(NOVA.unit), _THREADS)),
        openstack.worker(
            NOVA, METADATA.unit, f"/usr/bin/uwsgi_python3 --ini {_METADATA_UWSGI}", environment=(_THREADS,)
        ),
        *(openstack.worker(NOVA, name, early=starts_early) for name in _REPORTING),
        *consoles,
        *lost_work.servers(topology, CONFIG),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.NOVA)
    chosen = nodes[2 % len(nodes)]
    schema = openstack.schema(topology, NOVA, RECIPE, chosen)
    common = openstack.steps(
        topology,
        _api(topology),
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        # It writes down that it is there while it loads; its workers end where there is no placement.
        start_after=(schema.name, "messaging.ready", "placement.ready"),
        ready_after=(schema.name, "keystone.ready"),
        ready_env={
            "DATABASE_HOST": topology.endpoint_host(Service.GALERA),
            "REPORTING": " ".join(_REPORTING),
            "COUNT": str(len(nodes)),
        },
        ready_node=chosen,
        more_env=nova_novncproxy.placed(topology, NOVA.user),
        more_secrets=frozenset({METADATA_SECRET, messaging.NOVA.secret})
        | nova_novncproxy.secrets(topology)
        | messaging.notifier(topology),
    )
    mapped = File(_CELLS, cells(topology), "root", NOVA.user, 0o640)
    secrets = frozenset({messaging.NOVA.secret, *NOVA.schemas.values()})
    return (*common, replace(schema, env={**schema.env, "CELLS": _CELLS}, files=(mapped,), secrets=secrets))


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, NOVA, after=(Service.KEYSTONE, Service.PLACEMENT))


def _metadata(topology: Topology) -> Listener:
    return replace(openstack.listener(topology, METADATA), name=METADATA.unit, inside=True)


PART = ServicePart(Service.NOVA, steps, resource, lambda topology: openstack.listener(topology, NOVA), _metadata)

_HEARTBEAT = ("report_count", "updated_at", "last_seen_up")
HEARTBEATS = Bookkeeping(Service.NOVA, "nova.services", _HEARTBEAT, registers=True)
API_HEARTBEATS = Bookkeeping(Service.NOVA, "nova_cell0.services", _HEARTBEAT, registers=True)
WORK = (
    "SELECT CONCAT('server ', instance_uuid, ': scheduling') FROM nova_api.build_requests "
    "UNION SELECT CONCAT('server ', uuid, ': ', IFNULL(task_state, vm_state)) FROM nova.instances "
    "WHERE NOT deleted AND (task_state IS NOT NULL OR vm_state = 'building')"
)
CONDUCTOR = Worker(Service.NOVA, "nova-conductor", WORK, queues=messaging.NOVA.host)
SCHEDULER = Worker(
    Service.NOVA,
    "nova-scheduler",
    WORK,
    remembers=("nova_api.aggregates", "nova_api.aggregate_hosts", "nova_api.aggregate_metadata"),
    queues=messaging.NOVA.host,
)

UPGRADE = Procedure(
    Service.NOVA,
    checks=(),
    # Its check reads the new schema.
    expand=("nova-manage api_db sync", "nova-manage db sync", "nova-status upgrade check"),
    groups={
        "conductor": ("nova-conductor", "nova-scheduler", lost_work.SERVERS),
        "api": (),
        COMPUTES: ("nova-compute",),
    },
    pinned=True,
    migrations=("nova-manage db online_data_migrations",),
)

WORKER_LIST = WorkerList(Service.NOVA, ("nova-conductor", "nova-scheduler", "nova-compute"), "/v2.1/os-services")
WORKER_TABLE = WorkerTable(
    Service.NOVA,
    fields=f"uuid, host, `binary`, disabled, HEX(disabled_reason), forced_down, {AGE.format('last_seen_up')}",
    source="nova.services WHERE deleted = 0",
)
