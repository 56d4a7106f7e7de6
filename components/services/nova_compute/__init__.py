"""nova-compute on its node: libvirt, QEMU, and the agent through which instances read their metadata."""

from __future__ import annotations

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
#: The folder of instances, and its NFS export: a compute that is lost or left takes no disk with it. With Ceph the
#: folder is the compute's own, and has no disks.
INSTANCES, EXPORT = "/var/lib/nova/instances", "/srv/halab/nova"
_MODULES = "/etc/modules-load.d/halab-compute.conf"
#: For the others' libvirt, which hands over running instances.
_LISTENING, _WANTING = (
    "/etc/systemd/system/libvirtd-tls.socket.d/halab.conf",
    "/etc/systemd/system/libvirtd.service.d/halab.conf",
)
_HOOK, _HOOK_PATH = Path(__file__).parent / "files" / "taps_up.sh", "/etc/libvirt/hooks/qemu.d/halab-taps-up"
_AGENT = "/etc/neutron/halab-metadata-agent.conf"
_PROGRAM = Path(__file__).parent / "files" / "ovn_metadata_agent.py"
_PROGRAM_PATH = "/usr/local/lib/halab/ovn_metadata_agent.py"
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


def _disks(topology: Topology) -> dict[str, str]:
    if not rbd.used(topology):
        return {"nfs_mount_options": nfs.MOUNT_OPTIONS}
    return {
        "images_type": "rbd",
        "images_rbd_pool": rbd.DISKS,
        "images_rbd_ceph_conf": rbd.CONFIG,
        "rbd_user": rbd.NOVA.user,
        "rbd_secret_uuid": rbd.libvirt_secret(topology, rbd.NOVA),
    }


def _mount(topology: Topology) -> str:
    return "" if rbd.used(topology) else INSTANCES


def config(topology: Topology, node: Node) -> str:
    """nova.conf of a compute: no way to a database, and a RabbitMQ user that can only answer for the compute."""
    sections = nova.common(topology, node, messaging.COMPUTE)
    return openstack.ini(
        {
            **sections,
            "DEFAULT": {
                **sections["DEFAULT"],
                "compute_driver": "libvirt.LibvirtDriver",
                "vif_plugging_timeout": str(topology.timing.work.port),
                # A busy emulated guest takes its time to make a file system.
                "block_device_allocate_retries": "300",
                # Seconds. An instance is counted when it comes; to count all anew takes a dozen requests.
                "update_resources_interval": "600",
                # Nobody else runs them by then: nova-compute starts when all that leave have left.
                "resume_guests_state_on_host_boot": "true",
            },
            "libvirt": {
                "hw_machine_type": "x86_64=pc",
                **_disks(topology),
                # Through libvirt's own connection: a key of QEMU's would be an instance's that breaks out of it.
                "live_migration_tunnelled": "true",
                "live_migration_scheme": "tls",
                "live_migration_inbound_addr": f"{node.name}.{topology.domain}",
            },
            "vnc": nova_novncproxy.shown(topology, node),
        }
    )


def config_path(node: Node) -> str:
    """Where that is: beside the API's own, which knows its database, where the node runs both."""
    return "/etc/nova/nova-compute.conf" if Service.NOVA in node.services else nova.CONFIG


def agent(topology: Topology) -> str:
    """The metadata agent's configuration: it asks nova through the VIP, and signs for which instance."""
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


def _stopped(topology: Topology, node: Node) -> str:
    """Its cluster fences a compute whose nova-compute did not stop.

    systemd gives the command MAINPID only where not even SIGKILL has ended the process (systemd.exec(5)).
    """
    fenced = any(node in one.remotes for one in topology.clusters)
    return f"""+/bin/sh -c '[ -z "$MAINPID" ] || exec stonith_admin --reboot {node.name}'""" if fenced else ""


def _companions(node: Node) -> list[Companion]:
    return [companion for companion in declared(Companion) if companion.service in node.services]


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    wait = evacuator.wait(topology, node)
    needs = next((str(companion.service) for companion in _companions(node)), ovn.METADATA_AGENT)
    own = config_path(node)
    command = f"/usr/bin/nova-compute --config-file {own} --config-file {virtualization.CONFIG}"
    return (
        File(own, config(topology, node), "root", NOVA.user, 0o640),
        # Nova takes a host with another identity for another compute of the same name, and refuses it.
        File("/var/lib/nova/compute_id", f"{node.uuid}\n", NOVA.user, NOVA.user, 0o640),
        # QEMU, as a user of its own, goes through the folders of instances.
        openstack.worker(
            NOVA,
            Service.COMPUTE,
            command,
            independent=True,
            before=wait.command,
            umask="0022",
            needs=needs,
            mounts=_mount(topology),
            stopped=_stopped(topology, node),
        ),
        *wait.files,
        openstack.sudoers(NOVA),
        *virtualization.fitting(topology, node),
        nova_novncproxy.qemu(topology),
        *((nfs.mount(topology, EXPORT, INSTANCES),) if _mount(topology) else ()),
        File(_LISTENING, f"[Socket]\nListenStream=\nListenStream={node.ip}:16514\nFreeBind=yes\n"),
        File(_WANTING, "[Unit]\nWants=libvirtd-tls.socket\nAfter=libvirtd-tls.socket\n"),
        # QEMU's network cards: libvirt does not load it, and the image's boot makes no devices that would.
        File(_MODULES, "tun\n"),
        File(_HOOK_PATH, _HOOK.read_text(), mode=0o755),
        File(_AGENT, agent(topology), "root", "neutron", 0o640),
        File(_PROGRAM_PATH, _PROGRAM.read_text()),
        File(
            f"/etc/systemd/system/{ovn.METADATA_AGENT}.service",
            _AGENT_UNIT.format(program=_PROGRAM_PATH, config=_AGENT, limit=openstack.START_LIMIT),
        ),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """`configure`, `agent`, `start` and `events` on every compute; `register` and the gate where nova's database is."""
    nodes, asked = topology.running(Service.COMPUTE), topology.running(Service.NOVA)[0]
    # libvirt opens instances' disks as nova, and their volumes as cinder.
    accounts = (rbd.NOVA, rbd.CINDER) if rbd.used(topology) else ()
    everywhere = {
        "CA_FILE": openstack.CA_FILE,
        "VIRTUALIZATION": virtualization.CONFIG,
        "DROP_IN": virtualization.DROP_IN,
        "AGENT": _AGENT,
        "VOLUMES": f"cinder:{nfs.CINDER_ID}" if topology.running(Service.VOLUME) and not accounts else "",
        **nova_novncproxy.placed(topology, "libvirt-qemu"),
        "LIBVIRT": f"{nova_novncproxy.QEMU} {_LISTENING} {_WANTING} {_HOOK_PATH}",
        "INSTANCES": _mount(topology),
        "CEPH_KEYS": " ".join(f"{rbd.libvirt_secret(topology, one)}={one.secret}" for one in accounts),
    }
    conductors = (
        {"nova.ready"}
        if topology.managed(Service.NOVA)
        else {on(nova.RECIPE, "start", node.name) for node in topology.running(Service.NOVA)}
    )
    database = {"CA_FILE": openstack.CA_FILE, "DATABASE_HOST": topology.endpoint_host(Service.GALERA)}
    register = Step(
        name=f"{Service.COMPUTE}.register",
        node=asked.name,
        recipe=RECIPE,
        action="register",
        env={**database, "COMPUTES": " ".join(node.name for node in nodes)},
        after=frozenset(conductors),
        timeout=900,
    )
    shares = nfs.shares(topology, RECIPE.name, EXPORT, nfs.NOVA_ID, nodes, giving=True)
    found = list(shares)
    for node in nodes:
        env = {**everywhere, "CONFIG": config_path(node)}
        files = _files(topology, node)
        telemetry = [file for companion in _companions(node) for file in companion.files(topology, node)]
        configure = configured(
            RECIPE,
            node.name,
            env=env,
            files=files,
            secrets=frozenset(
                {
                    CA_PEM,
                    LIBVIRT_PEM,
                    NOVA_SSH,
                    OVN_PEM,
                    NOVA.user_secret,
                    nova.METADATA_SECRET,
                    messaging.COMPUTE.secret,
                    *(account.secret for account in accounts),
                }
            )
            | nova_novncproxy.secrets(topology)
            | messaging.notifier(topology),
            after=(share.name for share in shares),
        )
        configures = {on(companion.recipe, "configure", node.name) for companion in _companions(node)}
        # A compute that is too busy to greet its cluster within ten seconds is fenced.
        joined = {f"remote.joined@{one.members[0].name}" for one in topology.clusters if node in one.remotes}
        accelerator = virtualization.step(topology, node)
        agent_start = Step(
            name=on(RECIPE, "agent", node.name),
            node=node.name,
            recipe=RECIPE,
            action="agent",
            env={**env, **contents(files)},
            after=frozenset({configure.name, accelerator.name, "chassis.ready", *joined}),
            timeout=openstack.START_LIMIT + 60,
        )
        start = Step(
            name=on(RECIPE, "start", node.name),
            node=node.name,
            recipe=RECIPE,
            action="start",
            env={**env, **contents((*files, *telemetry)), "TELEMETRY": " ".join(file.path for file in telemetry)},
            after=frozenset({agent_start.name, register.name, *configures}),
            timeout=openstack.START_LIMIT + 60,
        )
        found += [configure, accelerator, agent_start, start]
    ready = Step(
        name=f"{Service.COMPUTE}.ready",
        node=asked.name,
        recipe=RECIPE,
        action="ready",
        env={**database, "COUNT": str(len(nodes))},
        after=frozenset({"nova.ready", "neutron.ready", *(on(RECIPE, "start", node.name) for node in nodes)}),
        timeout=900,
    )
    events = (
        Step(
            name=on(RECIPE, "events", node.name),
            node=node.name,
            recipe=RECIPE,
            action="events",
            after=frozenset({ready.name}),
            timeout=openstack.START_LIMIT + 60,
        )
        for node in nodes
    )
    return (*rbd.before(topology, found), register, ready, *events, *cloud.steps(topology))


PART = ServicePart(Service.COMPUTE, steps)

#: nova-compute counts these anew at a reset, and every ten minutes.
USAGE = Bookkeeping(
    Service.COMPUTE,
    "nova.compute_nodes",
    (
        *("updated_at", "stats", "metrics", "current_workload", "running_vms", "vcpus_used", "cpu_info"),
        *("memory_mb", "memory_mb_used", "free_ram_mb", "numa_topology", "pci_stats", "hypervisor_version"),
        *("local_gb", "local_gb_used", "free_disk_gb", "disk_available_least", "vcpus"),
    ),
)
DOMAINS = Store(Service.COMPUTE, "instances", "domains", is_running=True)
#: The cache of images is a folder of its own, and nova lists there the computes that use the instances' folder.
_BESIDE_INSTANCES = ("_base", "compute_nodes")
#: A baseline's images stay in that cache, so that their servers boot as fast after a reset.
_CACHED = "SELECT SHA1(id) FROM glance.images WHERE status = 'active'"
SHARED_DISKS = nfs.exported("instances' disks", EXPORT, spared=_BESIDE_INSTANCES)
SHARED_CACHE = nfs.exported("cached images", f"{EXPORT}/_base", _CACHED, linked=True, touched=True)
OWN_FILES = folder(Service.COMPUTE, "instances' files", INSTANCES, applies=rbd.used, spared=_BESIDE_INSTANCES)
OWN_CACHE = folder(
    Service.COMPUTE, "cached kernels", f"{INSTANCES}/_base", applies=rbd.used, spares=_CACHED, linked=True, touched=True
)
#: Work without a task state, such as attaching a volume. An event that a crash has left open counts for ten minutes.
_ACTIONS = (
    "SELECT CONCAT('server ', instance_uuid, ': ', action) FROM nova.instance_actions AS actions "
    "LEFT JOIN nova.instance_actions_events AS events ON action_id = actions.id "
    "WHERE events.finish_time IS NULL AND (events.id IS NOT NULL OR action LIKE '%tach\\_%') "
    "AND actions.start_time > UTC_TIMESTAMP() - INTERVAL 10 MINUTE"
)
MANAGER = Worker(
    Service.COMPUTE,
    str(Service.COMPUTE),
    f"{nova.WORK} UNION {_ACTIONS}",
    remembers=("nova.instances",),
    # Its periodic task. A start takes ten seconds, since oslo.messaging looks for each reply only twice a second.
    refresh={"method": "update_available_resource", "version": "6.0", "_context_is_admin": True},
    tends=DOMAINS.name,
    queues=messaging.NOVA.host,
)
