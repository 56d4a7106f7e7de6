"""Cinder's API and scheduler. The volumes themselves are managed by cinder-volume, which is a separate service here."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.observing import AGE, WorkerList, WorkerTable
from halab.components.recipes.parts import Listener, Resource, ServicePart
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
    """The names of the secrets that cinder's configuration needs for notifications and Redis, if the cloud has them."""
    names = messaging.notifier(topology)
    if topology.running(Service.REDIS):
        names |= {redis.PASSWORD}
    return names


def has_snapshots(topology: Topology) -> bool:
    """Whether volumes can have snapshots.

    With Ceph they always can. On NFS they can unless the stack's settings turn snapshots off, or keep cinder from
    working as root.
    """
    if rbd.used(topology):
        return True
    nfs_settings = {
        setting.option: str(setting.value).lower()
        for setting in topology.stack.settings
        if setting.service in (Service.CINDER, Service.VOLUME) and setting.section == "nfs"
    }
    works_as_root = nfs_settings.get("nas_secure_file_operations", "false") == "false"
    return works_as_root and nfs_settings.get("nfs_snapshot_support", "true") not in ("false", "no", "off", "0")


def common(topology: Topology, node: Node) -> dict[str, dict[str, str]]:
    """The sections of cinder.conf that all of cinder's processes share."""
    sections = {
        "DEFAULT": {
            "use_stderr": "true",
            "host": node.name,
            "my_ip": str(node.ip),
            "transport_url": messaging.url(topology, messaging.CINDER),
            # By default, notifications go to an exchange that all services share, where their sender has no rights.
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
        "nova": {**openstack.credentials(topology, CINDER), "interface": "internal"},
        "oslo_concurrency": {"lock_path": "/var/lib/cinder/tmp"},
        "oslo_messaging_notifications": messaging.notifications(topology),
        "oslo_messaging_rabbit": messaging.options(topology),
        "oslo_middleware": {
            "enable_proxy_headers_parsing": "true",
            "max_request_body_size": str(openstack.BODY_LIMIT),
        },
        "service_user": {"send_service_user_token": "true", **openstack.login(topology, CINDER)},
        "oslo_policy": {"policy_file": _POLICY},
    }
    # Without Redis, a lock holds only on its own node.
    if topology.running(Service.REDIS):
        sections["coordination"] = {"backend_url": redis.url(topology)}
    return sections | openstack.added(topology, Service.CINDER)


def config(topology: Topology, node: Node) -> str:
    """The text of cinder.conf, which the API, the scheduler and cinder-backup read."""
    sections = common(topology, node)
    return openstack.ini({**sections, "DEFAULT": {**sections["DEFAULT"], **cinder_backup.options(topology)}})


def _api(topology: Topology) -> Api:
    """Cinder's API, with all the workers that start and stop with it in this cloud."""
    workers = list(CINDER.workers)
    if topology.running(Service.BACKUP):
        workers.append(Service.BACKUP)
    return replace(CINDER, workers=(*workers, lost_work.VOLUMES))


def _policy(topology: Topology) -> str:
    """The policy file, which forbids snapshots if the backend has none.

    Cinder would otherwise accept each snapshot, and then put it into `error`.
    """
    return "{}" if has_snapshots(topology) else '"volume:create_snapshot": "!"\n'


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    """The configuration files, programs and systemd units of cinder on one node."""
    api = _api(topology)
    wait = openstack.wait(topology, CINDER, Service.CINDER)
    return (
        File(CONFIG, config(topology, node), group=CINDER.user, mode=0o640),
        File(_POLICY, _policy(topology), group=CINDER.user, mode=0o640),
        openstack.program(CINDER),
        File(openstack.uwsgi_path(CINDER), openstack.uwsgi(CINDER, node), group=CINDER.user, mode=0o640),
        *wait.files,
        openstack.unit(api, before=wait.command, environment=(messaging.process(CINDER.unit),)),
        *(openstack.worker(CINDER, name) for name in api.workers if name != lost_work.VOLUMES),
        *lost_work.volumes(topology, CONFIG),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure and start cinder on its nodes, set up its database, and wait until it answers.

    They also prepare the storage of cinder-backup, which starts with the API.
    """
    nodes = topology.running(Service.CINDER)
    schema_node = nodes[1 % len(nodes)]
    schema = openstack.schema(topology, CINDER, RECIPE, schema_node)
    backup_nodes = topology.running(Service.BACKUP)
    shares = nfs.shares(topology, RECIPE.name, cinder_backup.EXPORT, owner=nfs.CINDER_ID, clients=backup_nodes)
    api_steps = openstack.steps(
        topology,
        _api(topology),
        RECIPE,
        files={node.name: _files(topology, node) for node in nodes},
        configure_after=tuple(share.name for share in shares),
        start_after=(schema.name, "messaging.ready"),
        ready_after=(schema.name, "keystone.ready"),
        ready_env={
            "DATABASE_HOST": topology.endpoint_host(Service.GALERA),
            "REPORTING": " ".join(CINDER.workers),
            "COUNT": str(len(nodes)),
        },
        ready_node=schema_node,
        more_secrets=frozenset({messaging.CINDER.secret}) | secrets(topology),
    )
    if backup_nodes:
        api_steps = rbd.before(topology, api_steps)
    return (*shares, *api_steps, schema)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, CINDER, after=(Service.KEYSTONE,))


def _listener(topology: Topology) -> Listener:
    return openstack.listener(topology, CINDER)


PART = ServicePart(Service.CINDER, steps, resource=resource, listener=_listener)

_HEARTBEAT_COLUMNS = ("report_count", "updated_at", "modified_at", "rpc_current_version", "object_current_version")
HEARTBEATS = Bookkeeping(Service.CINDER, table="cinder.services", columns=_HEARTBEAT_COLUMNS, registers=True)
_TRANSITIONS = (
    "'creating', 'deleting', 'downloading', 'uploading', 'extending', 'retyping', 'reverting', 'backing-up', "
    "'restoring', 'restoring-backup', 'updating', 'managing', 'unmanaging', 'maintenance'"
)
#: This query lists the volumes, snapshots, backups and groups that cinder is still working on.
WORK = " UNION ".join(
    f"SELECT CONCAT('{kind} ', id, ': ', status) FROM cinder.{kind}s WHERE NOT deleted AND status IN ({_TRANSITIONS})"
    for kind in ("volume", "snapshot", "backup", "group", "group_snapshot")
)
SCHEDULER = Worker(Service.CINDER, unit="cinder-scheduler", work=WORK, queues=messaging.CINDER.host)
BACKUPS = Worker(Service.BACKUP, unit=str(Service.BACKUP), work=WORK, queues=messaging.CINDER.host)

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
    Service.CINDER, units=("cinder-scheduler", "cinder-volume", "cinder-backup"), path="/v3/%(project_id)s/os-services"
)
WORKER_TABLE = WorkerTable(
    Service.CINDER,
    fields=f"id, host, `binary`, disabled, HEX(disabled_reason), 0, {AGE.format('updated_at')}",
    source="cinder.services WHERE deleted = 0",
    # This is the statement of `cinder-manage service remove`.
    removal="UPDATE cinder.services SET deleted = 1, deleted_at = UTC_TIMESTAMP() WHERE deleted = 0 AND host = '{}'",
)
