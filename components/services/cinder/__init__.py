"""Cinder: the API and the scheduler; the volumes themselves are cinder-volume's."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.observing import AGE, WorkerList, WorkerTable
from halab.components.recipes.parts import Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Bookkeeping, Worker
from halab.components.recipes.steps import Step
from halab.components.recipes.upgrading import Procedure
from halab.components.services import cinder_backup, lost_work, messaging, nfs, openstack, rbd, redis
from halab.components.services.openstack import CINDER, Api
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("cinder.sh"), openstack.SHARED)
CONFIG = "/etc/cinder/cinder.conf"

_POLICY = "/etc/cinder/halab-policy.yaml"


def secrets(topology: Topology) -> frozenset[str]:
    """Those that `common` names for the services which a stack may lack."""
    return messaging.notifier(topology) | ({redis.PASSWORD} if topology.running(Service.REDIS) else set())


def has_snapshots(topology: Topology) -> bool:
    """Whether volumes can have snapshots: on NFS, unless the stack's own settings keep cinder from working as root."""
    if rbd.used(topology):
        return True
    given = {
        setting.option: str(setting.value).lower()
        for setting in topology.stack.settings
        if setting.service in (Service.CINDER, Service.VOLUME) and setting.section == "nfs"
    }
    works_as_root = given.get("nas_secure_file_operations", "false") == "false"
    return works_as_root and given.get("nfs_snapshot_support", "true") not in ("false", "no", "off", "0")


def common(topology: Topology, node: Node) -> dict[str, dict[str, str]]:
    """What the configuration of every process of cinder's has."""
    mine = openstack.credentials(topology, CINDER)
    return {
        "DEFAULT": {
            "use_stderr": "true",
            "host": node.name,
            "my_ip": str(node.ip),
            "transport_url": messaging.url(topology, messaging.CINDER),
            # By default what it tells goes to an exchange of everybody's, to which the notifier has no right.
            "control_exchange": "cinder",
            "rpc_response_timeout": str(topology.timing.work.call),
            "rpc_ping_enabled": "true",
            "report_interval": "20",
            "service_down_time": "120",
            "glance_api_servers": openstack.endpoint(topology, openstack.GLANCE),
            "glance_ca_certificates_file": openstack.CA_FILE,
            "default_volume_type": "__DEFAULT__",
        },
        "database": openstack.database(topology, CINDER.user),
        "keystone_authtoken": openstack.authtoken(topology, CINDER, node),
        "nova": {**mine, "interface": "internal"},
        "oslo_concurrency": {"lock_path": "/var/lib/cinder/tmp"},
        "oslo_messaging_notifications": messaging.notifications(topology),
        "oslo_messaging_rabbit": messaging.options(topology),
        "oslo_middleware": {
            "enable_proxy_headers_parsing": "true",
            "max_request_body_size": str(openstack.BODY_LIMIT),
        },
        "service_user": {"send_service_user_token": "true", **openstack.login(topology, CINDER)},
        "oslo_policy": {"policy_file": _POLICY},
        # Without Redis a lock holds on its own node only.
        **({"coordination": {"backend_url": redis.url(topology)}} if topology.running(Service.REDIS) else {}),
        **openstack.added(topology, Service.CINDER),
    }


def config(topology: Topology, node: Node) -> str:
    """cinder.conf: that of the API and of all that works beside it."""
    sections = common(topology, node)
    return openstack.ini({**sections, "DEFAULT": {**sections["DEFAULT"], **cinder_backup.options(topology)}})


def _api(topology: Topology) -> Api:
    """Cinder's API with all that works beside it here."""
    backups = (Service.BACKUP,) if topology.running(Service.BACKUP) else ()
    return replace(CINDER, workers=(*CINDER.workers, *backups, lost_work.VOLUMES))


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    group, api = CINDER.user, _api(topology)
    wait = openstack.wait(topology, CINDER, Service.CINDER)
    uwsgi = openstack.uwsgi(CINDER, node)
    return (
        File(CONFIG, config(topology, node), "root", group, 0o640),
        # Otherwise each snapshot would be accepted, and end in `error`.
        File(_POLICY, "{}" if has_snapshots(topology) else '"volume:create_snapshot": "!"\n', "root", group, 0o640),
        openstack.program(CINDER),
        File(openstack.uwsgi_path(CINDER), uwsgi, "root", group, 0o640),
        *wait.files,
        openstack.unit(api, before=wait.command, environment=(messaging.process(CINDER.unit),)),
        *(openstack.worker(CINDER, name) for name in api.workers if name != lost_work.VOLUMES),
        *lost_work.volumes(topology, CONFIG),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.CINDER)
    chosen = nodes[1 % len(nodes)]
    schema = openstack.schema(topology, CINDER, RECIPE, chosen)
    backups = topology.running(Service.BACKUP)
    shares = nfs.shares(topology, RECIPE.name, cinder_backup.EXPORT, nfs.CINDER_ID, backups)
    common = openstack.steps(
        topology,
        _api(topology),
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=tuple(share.name for share in shares),
        start_after=(schema.name, "messaging.ready"),
        ready_after=(schema.name, "keystone.ready"),
        ready_env={
            "DATABASE_HOST": topology.endpoint_host(Service.GALERA),
            "REPORTING": " ".join(CINDER.workers),
            "COUNT": str(len(nodes)),
        },
        ready_node=chosen,
        more_secrets=frozenset({messaging.CINDER.secret}) | secrets(topology),
    )
    return (*shares, *(rbd.before(topology, common) if backups else common), schema)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, CINDER, after=(Service.KEYSTONE,))


PART = ServicePart(Service.CINDER, steps, resource, lambda topology: openstack.listener(topology, CINDER))

_HEARTBEAT = ("report_count", "updated_at", "modified_at", "rpc_current_version", "object_current_version")
HEARTBEATS = Bookkeeping(Service.CINDER, "cinder.services", _HEARTBEAT, registers=True)
_TRANSITIONS = (
    "'creating', 'deleting', 'downloading', 'uploading', 'extending', 'retyping', 'reverting', 'backing-up', "
    "'restoring', 'restoring-backup', 'updating', 'managing', 'unmanaging', 'maintenance'"
)
WORK = " UNION ".join(
    f"SELECT CONCAT('{kind} ', id, ': ', status) FROM cinder.{kind}s WHERE NOT deleted AND status IN ({_TRANSITIONS})"
    for kind in ("volume", "snapshot", "backup", "group", "group_snapshot")
)
SCHEDULER = Worker(Service.CINDER, "cinder-scheduler", WORK, queues=messaging.CINDER.host)
BACKUPS = Worker(Service.BACKUP, str(Service.BACKUP), WORK, queues=messaging.CINDER.host)

UPGRADE = Procedure(
    Service.CINDER,
    checks=("cinder-status upgrade check",),
    expand=("cinder-manage db sync",),
    groups={
        "scheduler": ("cinder-scheduler",),
        "volume": ("cinder-volume",),
        "backup": ("cinder-backup",),
        "api": (),
    },
    pinned=True,
    migrations=("cinder-manage db online_data_migrations",),
)

WORKER_LIST = WorkerList(
    Service.CINDER, ("cinder-scheduler", "cinder-volume", "cinder-backup"), "/v3/%(project_id)s/os-services"
)
WORKER_TABLE = WorkerTable(
    Service.CINDER,
    fields=f"id, host, `binary`, disabled, HEX(disabled_reason), 0, {AGE.format('updated_at')}",
    source="cinder.services WHERE deleted = 0",
    # This is the statement of `cinder-manage service remove`.
    removal="UPDATE cinder.services SET deleted = 1, deleted_at = UTC_TIMESTAMP() WHERE deleted = 0 AND host = '{}'",
)
