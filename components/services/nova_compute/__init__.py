"""A compute node runs nova-compute, libvirt, QEMU, and the agent through which instances read their metadata."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from halab.components.model.secrets import CA_PEM, LIBVIRT_PEM, NOVA_SSH, OVN_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Companion, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Bookkeeping, Store, Worker, folder
from halab.components.recipes.steps import Step, configured, contents, on
from halab.components.services import (
    cloud,
    evacuator,
    messaging,
    nfs,
    nova,
    nova_novncproxy,
    openstack,
    ovn,
    rbd,
    virtualization,
)
from halab.components.services.openstack import NOVA
from halab.components.services.registry import declared
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("nova-compute.sh"), (openstack.DATABASE, nova_novncproxy.PEM, nfs.MOUNT))
#: Nova's folder of instances. It is mounted from NFS, so that no disk is lost with a compute that fails or is removed.
#: With Ceph, each compute has a local folder, which holds no disks.
INSTANCES = "/var/lib/nova/instances"
#: The NFS export that is mounted there.
EXPORT = "/srv/halab/nova"
_MODULES = "/etc/modules-load.d/halab-compute.conf"
#: These two drop-ins make libvirt listen with TLS, so that other computes can live-migrate instances to this one.
_TLS_SOCKET_DROP_IN = "/etc/systemd/system/libvirtd-tls.socket.d/halab.conf"
_LIBVIRTD_DROP_IN = "/etc/systemd/system/libvirtd.service.d/halab.conf"
_HOOK_SOURCE = Path(__file__).parent / "files" / "taps_up.sh"
_HOOK_PATH = "/etc/libvirt/hooks/qemu.d/halab-taps-up"
_AGENT_CONFIG = "/etc/neutron/halab-metadata-agent.conf"
_AGENT_SOURCE = Path(__file__).parent / "files" / "ovn_metadata_agent.py"
_AGENT_PROGRAM = "/usr/local/lib/halab/ovn_metadata_agent.py"
_REGISTER = f"{Service.COMPUTE}.register"
#: Seconds for a step that starts a service on a compute.
_START_TIMEOUT = openstack.START_LIMIT + 60
_AGENT_UNIT = """[Unit]
Description=OpenStack Networking metadata agent
Wants=network-online.target
After=network-online.target openvswitch-switch.service ovn-controller.service
StartLimitIntervalSec=0

[Service]
Type=notify
TimeoutStartSec={limit}
ExecStart=/usr/bin/python3 {program} --config-file {config}
# A proxy for each network lives on while the agent restarts.
KillMode=process
Restart=on-failure
RestartMode=direct
RestartSec=5
CPUWeight=20

[Install]
WantedBy=multi-user.target
"""


def _disk_options(topology: Topology) -> dict[str, str]:
    """The options in nova.conf's section `libvirt` for keeping disks on NFS or in Ceph."""
    if not rbd.used(topology):
        return {"nfs_mount_options": nfs.MOUNT_OPTIONS}
    return {
        "images_type": "rbd",
        "images_rbd_pool": rbd.DISKS,
        "images_rbd_ceph_conf": rbd.CONFIG,
        "rbd_user": rbd.NOVA.user,
        "rbd_secret_uuid": rbd.libvirt_secret(topology, rbd.NOVA),
    }


def _mount_point(topology: Topology) -> str:
    """The folder that a compute mounts from NFS, or "" in a cloud with Ceph."""
    return "" if rbd.used(topology) else INSTANCES


def config(topology: Topology, node: Node) -> str:
    """The text of nova.conf on a compute. It names no database, and its RabbitMQ user has only a compute's rights."""
    sections = nova.common(topology, node, messaging.COMPUTE)
    return openstack.ini(
        {
            **sections,
            "DEFAULT": {
                **sections["DEFAULT"],
                "compute_driver": "libvirt.LibvirtDriver",
                "vif_plugging_timeout": str(topology.timing.work.port),
                # A busy emulated node is slow to make a file system.
                "block_device_allocate_retries": "300",
                # Nova counts an instance's resources when it arrives. A full recount takes a dozen requests, so it
                # runs only every ten minutes.
                "update_resources_interval": "600",
                # This cannot start an instance twice, because nova-compute starts only after its evacuation is over.
                "resume_guests_state_on_host_boot": "true",
            },
            "libvirt": {
                "hw_machine_type": "x86_64=pc",
                **_disk_options(topology),
                # Migrations go through libvirt's own connection. Otherwise QEMU would need a key for them, which an
                # instance could take by breaking out into QEMU.
                "live_migration_tunnelled": "true",
                "live_migration_scheme": "tls",
                "live_migration_inbound_addr": f"{node.name}.{topology.domain}",
            },
            "vnc": nova_novncproxy.shown(topology, node),
        }
    )


def config_path(node: Node) -> str:
    """The path of nova-compute's configuration.

    On a node that also runs nova's API it is a separate file, because nova.conf there gives access to the database.
    """
    return "/etc/nova/nova-compute.conf" if Service.NOVA in node.services else nova.CONFIG


def agent(topology: Topology) -> str:
    """The metadata agent's configuration. The agent forwards requests to nova's VIP, and signs the instance's id."""
    return openstack.ini(
        {
            "DEFAULT": {
                "use_stderr": "true",
                "nova_metadata_host": topology.endpoint_host(Service.NOVA),
                "nova_metadata_port": str(nova.METADATA.port),
                "nova_metadata_protocol": "https",
                "auth_ca_cert": openstack.CA_FILE,
                "metadata_proxy_shared_secret": f"@{{{nova.METADATA_SECRET}}}",
                "metadata_workers": "0",
            },
            "agent": {"root_helper": ""},
            "oslo_concurrency": {"lock_path": "/var/lib/neutron/tmp"},
            "ovn": {
                "ovn_sb_connection": ovn.remotes(topology, ovn.SOUTHBOUND_PORT),
                "ovn_sb_private_key": ovn.PEM,
                "ovn_sb_certificate": ovn.PEM,
                "ovn_sb_ca_cert": ovn.CA,
                "ovsdb_connection_timeout": "600",
                "ovsdb_probe_interval": "60000",
            },
            "ovs": {"ovsdb_connection": "unix:/run/openvswitch/db.sock"},
        }
    )


def _fence_if_stuck(topology: Topology, node: Node) -> str:
    """The `ExecStopPost` command that has the compute fenced if nova-compute did not stop, or "" outside a cluster.

    systemd sets MAINPID for the command only if not even SIGKILL has ended the process (systemd.exec(5)).
    """
    if not any(node in cluster.remotes for cluster in topology.clusters):
        return ""
    return f"""+/bin/sh -c '[ -z "$MAINPID" ] || exec stonith_admin --reboot {node.name}'"""


def _companions(node: Node) -> list[Companion]:
    """The node's other services that are started together with nova-compute."""
    return [companion for companion in declared(Companion) if companion.service in node.services]


def _files(topology: Topology, node: Node) -> Iterator[File]:
    """The configuration files, programs and systemd units of nova-compute, libvirt and the metadata agent."""
    wait = evacuator.wait(topology, node)
    companions = _companions(node)
    # The units start in a chain: the metadata agent, a companion if there is one, and then nova-compute.
    previous_unit = str(companions[0].service) if companions else ovn.METADATA_AGENT
    yield File(config_path(node), config(topology, node), group=NOVA.user, mode=0o640)
    # The id survives a rebuild. Nova refuses a compute that comes back with a known name and a new id.
    yield File("/var/lib/nova/compute_id", f"{node.uuid}\n", owner=NOVA.user, group=NOVA.user, mode=0o640)
    yield openstack.worker(
        NOVA,
        Service.COMPUTE,
        command=f"/usr/bin/nova-compute --config-file {config_path(node)} --config-file {virtualization.CONFIG}",
        independent=True,
        before=wait.command,
        # QEMU runs as another user, and has to enter the instances' folders.
        umask="0022",
        needs=previous_unit,
        mounts=_mount_point(topology),
        stopped=_fence_if_stuck(topology, node),
    )
    yield from wait.files
    yield openstack.sudoers(NOVA)
    yield from virtualization.fitting(topology, node)
    yield nova_novncproxy.qemu(topology)
    if _mount_point(topology):
        yield nfs.mount(topology, EXPORT, INSTANCES)
    yield File(_TLS_SOCKET_DROP_IN, f"[Socket]\nListenStream=\nListenStream={node.ip}:16514\nFreeBind=yes\n")
    yield File(_LIBVIRTD_DROP_IN, "[Unit]\nWants=libvirtd-tls.socket\nAfter=libvirtd-tls.socket\n")
    # QEMU's network cards need the module tun. libvirt does not load it, and the image's boot creates no device file
    # that would load it on demand.
    yield File(_MODULES, "tun\n")
    yield File(_HOOK_PATH, _HOOK_SOURCE.read_text(), mode=0o755)
    yield File(_AGENT_CONFIG, agent(topology), group="neutron", mode=0o640)
    yield File(_AGENT_PROGRAM, _AGENT_SOURCE.read_text())
    agent_unit = _AGENT_UNIT.format(program=_AGENT_PROGRAM, config=_AGENT_CONFIG, limit=openstack.START_LIMIT)
    yield File(f"/etc/systemd/system/{ovn.METADATA_AGENT}.service", agent_unit)


def _ceph_accounts(topology: Topology) -> tuple[rbd.Account, ...]:
    """The Ceph users whose keys libvirt needs. It opens instances' disks as nova, and their volumes as cinder."""
    return (rbd.NOVA, rbd.CINDER) if rbd.used(topology) else ()


def _variables(topology: Topology, node: Node) -> dict[str, str]:
    """The variables that nova-compute.sh reads on a compute."""
    has_nfs_volumes = topology.running(Service.VOLUME) and not rbd.used(topology)
    ceph_keys = [f"{rbd.libvirt_secret(topology, account)}={account.secret}" for account in _ceph_accounts(topology)]
    return {
        "CA_FILE": openstack.CA_FILE,
        "VIRTUALIZATION": virtualization.CONFIG,
        "DROP_IN": virtualization.DROP_IN,
        "AGENT": _AGENT_CONFIG,
        "VOLUMES": f"cinder:{nfs.CINDER_ID}" if has_nfs_volumes else "",
        **nova_novncproxy.placed(topology, "libvirt-qemu"),
        "LIBVIRT": f"{nova_novncproxy.QEMU} {_TLS_SOCKET_DROP_IN} {_LIBVIRTD_DROP_IN} {_HOOK_PATH}",
        "INSTANCES": _mount_point(topology),
        "CEPH_KEYS": " ".join(ceph_keys),
        "CONFIG": config_path(node),
    }


def _secrets(topology: Topology) -> frozenset[str]:
    """The names of the secrets that a compute gets."""
    names = {CA_PEM, LIBVIRT_PEM, NOVA_SSH, OVN_PEM, NOVA.user_secret, nova.METADATA_SECRET, messaging.COMPUTE.secret}
    names |= {account.secret for account in _ceph_accounts(topology)}
    names |= nova_novncproxy.secrets(topology)
    names |= messaging.notifier(topology)
    return frozenset(names)


def _node_steps(topology: Topology, node: Node, shares: tuple[Step, ...]) -> tuple[Step, ...]:
    """The steps that configure one compute, start libvirt and the metadata agent, and then start nova-compute."""
    env = _variables(topology, node)
    files = tuple(_files(topology, node))
    configure = configured(
        RECIPE, node.name, env=env, files=files, secrets=_secrets(topology), after=(share.name for share in shares)
    )
    choose_accelerator = virtualization.step(topology, node)
    # The services start only after the compute has joined its Pacemaker cluster. A compute that is too busy to answer
    # the cluster's first contact within ten seconds would be fenced.
    joined = {f"remote.joined@{cluster.members[0].name}" for cluster in topology.clusters if node in cluster.remotes}
    start_agent = Step(
        name=on(RECIPE, "agent", node.name),
        node=node.name,
        recipe=RECIPE,
        action="agent",
        env={**env, **contents(files)},
        after=frozenset({configure.name, choose_accelerator.name, "chassis.ready", *joined}),
        timeout=_START_TIMEOUT,
    )
    companion_files: list[File] = []
    companion_steps: list[str] = []
    for companion in _companions(node):
        companion_files += companion.files(topology, node)
        companion_steps.append(on(companion.recipe, "configure", node.name))
    start = Step(
        name=on(RECIPE, "start", node.name),
        node=node.name,
        recipe=RECIPE,
        action="start",
        env={
            **env,
            **contents((*files, *companion_files)),
            "TELEMETRY": " ".join(file.path for file in companion_files),
        },
        after=frozenset({start_agent.name, _REGISTER, *companion_steps}),
        timeout=_START_TIMEOUT,
    )
    return (configure, choose_accelerator, start_agent, start)


def _database_variables(topology: Topology) -> dict[str, str]:
    return {"CA_FILE": openstack.CA_FILE, "DATABASE_HOST": topology.endpoint_host(Service.GALERA)}


def _register(topology: Topology) -> Step:
    """The step that enters the computes in nova's database before they start. It runs once a conductor is there."""
    controllers = topology.running(Service.NOVA)
    if topology.managed(Service.NOVA):
        conductors_started = {"nova.ready"}
    else:
        conductors_started = {on(nova.RECIPE, "start", node.name) for node in controllers}
    computes = " ".join(node.name for node in topology.running(Service.COMPUTE))
    return Step(
        name=_REGISTER,
        node=controllers[0].name,
        recipe=RECIPE,
        action="register",
        env={**_database_variables(topology), "COMPUTES": computes},
        after=frozenset(conductors_started),
        timeout=900,
    )


def _ready(topology: Topology) -> Step:
    """The step that waits on a controller until every compute sends heartbeats and is mapped to the cell."""
    starts = [on(RECIPE, "start", node.name) for node in topology.running(Service.COMPUTE)]
    return Step(
        name=f"{Service.COMPUTE}.ready",
        node=topology.running(Service.NOVA)[0].name,
        recipe=RECIPE,
        action="ready",
        env={**_database_variables(topology), "COUNT": str(len(starts))},
        after=frozenset({"nova.ready", "neutron.ready", *starts}),
        timeout=900,
    )


def _events(node: Node, ready: Step) -> Step:
    """The step that restarts nova-compute if its log says that it gets no events from libvirt."""
    return Step(
        name=on(RECIPE, "events", node.name),
        node=node.name,
        recipe=RECIPE,
        action="events",
        after=frozenset({ready.name}),
        timeout=_START_TIMEOUT,
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that bring up all computes, and those that create the cloud's first image, flavors and networks."""
    nodes = topology.running(Service.COMPUTE)
    shares = nfs.shares(topology, RECIPE.name, EXPORT, owner=nfs.NOVA_ID, clients=nodes, giving=True)
    setup = list(shares)
    for node in nodes:
        setup += _node_steps(topology, node, shares)
    ready = _ready(topology)
    events = [_events(node, ready) for node in nodes]
    return (*rbd.before(topology, setup), _register(topology), ready, *events, *cloud.steps(topology))


PART = ServicePart(Service.COMPUTE, steps)

#: nova-compute recomputes these columns at a reset, and every ten minutes.
USAGE = Bookkeeping(
    Service.COMPUTE,
    table="nova.compute_nodes",
    columns=(
        *("updated_at", "stats", "metrics", "current_workload", "running_vms", "vcpus_used", "cpu_info"),
        *("memory_mb", "memory_mb_used", "free_ram_mb", "numa_topology", "pci_stats", "hypervisor_version"),
        *("local_gb", "local_gb_used", "free_disk_gb", "disk_available_least", "vcpus"),
    ),
)
DOMAINS = Store(Service.COMPUTE, name="instances", program="domains", is_running=True)
#: These entries of the instances' folder belong to no instance. The first is the image cache, which is reset
#: separately. In the second, nova lists the computes that use the folder.
_BESIDE_INSTANCES = ("_base", "compute_nodes")
#: This query lists the cache's file names for the active images. A reset keeps those of a baseline in the cache, so
#: that servers boot from them as fast as before.
_CACHED = "SELECT SHA1(id) FROM glance.images WHERE status = 'active'"
SHARED_DISKS = nfs.exported("instances' disks", EXPORT, spared=_BESIDE_INSTANCES)
SHARED_CACHE = nfs.exported("cached images", f"{EXPORT}/_base", spares=_CACHED, linked=True, touched=True)
OWN_FILES = folder(Service.COMPUTE, "instances' files", INSTANCES, applies=rbd.used, spared=_BESIDE_INSTANCES)
OWN_CACHE = folder(
    Service.COMPUTE, "cached kernels", f"{INSTANCES}/_base", applies=rbd.used, spares=_CACHED, linked=True, touched=True
)
#: This query lists the work that sets no task state, such as attaching a volume. It looks back only ten minutes,
#: because a crash can leave an action's event open for ever.
_ACTIONS = (
    "SELECT CONCAT('server ', instance_uuid, ': ', action) FROM nova.instance_actions AS actions "
    "LEFT JOIN nova.instance_actions_events AS events ON action_id = actions.id "
    "WHERE events.finish_time IS NULL AND (events.id IS NOT NULL OR action LIKE '%tach\\_%') "
    "AND actions.start_time > UTC_TIMESTAMP() - INTERVAL 10 MINUTE"
)
MANAGER = Worker(
    Service.COMPUTE,
    unit=str(Service.COMPUTE),
    work=f"{nova.WORK} UNION {_ACTIONS}",
    remembers=("nova.instances",),
    # This request runs nova-compute's periodic recount. A restart would take ten seconds instead, because
    # oslo.messaging looks for each reply only twice a second.
    refresh={"method": "update_available_resource", "version": "6.0", "_context_is_admin": True},
    tends=DOMAINS.name,
    queues=messaging.NOVA.host,
)
