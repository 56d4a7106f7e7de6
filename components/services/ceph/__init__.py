"""Runs a Ceph monitor, a manager and an OSD on each of three nodes. An OSD keeps its data in a sparse file."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Store
from halab.components.recipes.steps import Step, configured, contents, on, one_by_one
from halab.components.services import openstack, rbd
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("ceph.sh"))
MONITOR = "ceph-mon"
MANAGER = "ceph-mgr"
OSD = "ceph-osd"
#: An OSD leaves this many GiB of its node's disk to the system and the monitor.
SYSTEM = 4
#: Ceph warns when the clocks of two monitors differ by more than this many seconds.
_SKEW = 2.0
#: In a cloud on several hosts, it also warns when they differ by more than this share of a monitor's lease.
_SKEW_PER_LEASE = 0.75
_ADMIN = "CEPH_ADMIN_KEY"
_MONITORS = "CEPH_MON_KEY"
_ACCOUNTS = "/etc/ceph/halab-accounts.keyring"
_CLEAN = Path(__file__).parent / "files" / "ceph_clean.py"
_EVERYTHING = dict.fromkeys(("mon", "mgr", "osd"), "allow *")
_PURGE = "halab-ceph-purge"
_TRASHED = (rbd.VOLUMES, rbd.IMAGES)
_PURGE_TIMER = """[Unit]
Description=Purge Ceph's trash every two minutes

[Timer]
OnActiveSec=120
OnUnitInactiveSec=120
AccuracySec=10

[Install]
WantedBy=timers.target
"""


def osd_id(node: Node) -> int:
    """The id of a node's OSD. It follows from the node's number, so a rebuilt node gets the same id again."""
    return node.ordinal - 1


def _allowed_skew(topology: Topology) -> float:
    """The seconds by which the monitors' clocks may differ before Ceph warns.

    A monitor whose clock is a whole lease ahead gets only leases that have already expired. The limit cannot be much
    lower than a lease, because a VM's hardware clock lags its host's by up to a second.
    """
    timers = topology.timing.ceph
    if timers and topology.stack.hypervisor.hosts:
        return min(_SKEW, _SKEW_PER_LEASE * timers.lease)
    return _SKEW


def config(topology: Topology, node: Node) -> str:
    """The text of a member's ceph.conf. Every pool has a copy on each node, and takes writes while two nodes are up."""
    return openstack.ini(
        {
            "global": {
                **rbd.options(topology),
                "public_network": str(topology.cloud.cidr),
                "osd_pool_default_size": "3",
                "osd_pool_default_min_size": "2",
                "osd_pool_default_pg_autoscale_mode": "off",
                "auth_allow_insecure_global_id_reclaim": "false",
                "log_to_stderr": "true",
                # In a container, these limits for free space apply to the host's disk.
                "mon_data_avail_warn": "2",
                "mon_data_avail_crit": "1",
                "mon_clock_drift_allowed": f"{_allowed_skew(topology):g}",
                # A busy host delays some operations. By default one of them is a health warning for a day.
                "bluestore_slow_ops_warn_lifetime": "60",
                "bluestore_slow_ops_warn_threshold": "20",
                "mon_warn_on_slow_ping_time": "60000",
            },
            "mon": {
                "mon_cluster_log_to_file": "false",
                "mon_memory_autotune": "false",
                "rocksdb_cache_size": str(64 << 20),
                "mgr_initial_modules": "",
            },
            "osd": {
                # Debian's default is a relative path.
                "osd_class_dir": "/usr/lib/x86_64-linux-gnu/rados-classes",
                "bluestore_block_size": str((node.disk - SYSTEM) << 30),
                "bluestore_cache_autotune": "false",
                "bluestore_cache_size": str(128 << 20),
                # The default scheduler benchmarks the disk at every start, and then throttles recovery by the result.
                "osd_op_queue": "wpq",
            },
        }
    )


def _unit(name: str, description: str, identity: object) -> File:
    """The systemd unit of a Ceph daemon, which replaces Debian's.

    Debian's units stop restarting after three failures, and their sandbox needs privileges that containers lack.
    """
    text = f"""[Unit]
Description=Ceph {description}
Wants=network-online.target
After=network-online.target{"" if name == MONITOR else f" {MONITOR}.service"}
StartLimitIntervalSec=0

[Service]
User=ceph
Group=ceph
RuntimeDirectory=ceph
RuntimeDirectoryMode=0770
RuntimeDirectoryPreserve=yes
ExecStart=/usr/bin/{name} -f --id {identity} --admin-socket /run/ceph/{name}.asok
Restart=always
RestartSec=5
LimitNOFILE=65535

[Install]
WantedBy=multi-user.target
"""
    return File(f"/etc/systemd/system/{name}.service", text)


def _purge() -> tuple[File, ...]:
    """The service and the timer that empty the trash of Ceph's pools.

    Glance and cinder move a deleted image that has clones to the trash, and leave its removal to Ceph's purge schedule.
    That schedule is a manager module, and those do not load here (see ceph.sh). A purge fails while a clone is left.
    """
    purges = "".join(f"ExecStart=-/usr/bin/timeout 600 rbd trash purge --no-progress {pool}\n" for pool in _TRASHED)
    service = f"[Unit]\nDescription=Purge Ceph's trash\n\n[Service]\nType=oneshot\nCPUWeight=20\n{purges}"
    return (
        File(f"/etc/systemd/system/{_PURGE}.service", service),
        File(f"/etc/systemd/system/{_PURGE}.timer", _PURGE_TIMER),
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    admin = rbd.keyring("client.admin", _ADMIN, _EVERYTHING)
    accounts = (
        rbd.keyring(f"client.{account.user}", account.secret, account.capabilities) for account in rbd.ACCOUNTS.values()
    )
    return (
        File(rbd.CONFIG, config(topology, node)),
        File("/etc/ceph/ceph.client.admin.keyring", admin, mode=0o600),
        File("/etc/ceph/halab-first.keyring", rbd.keyring("mon.", _MONITORS, {"mon": "allow *"}) + admin, mode=0o600),
        File(_ACCOUNTS, "".join(accounts), mode=0o600),
        File(f"/usr/local/lib/halab/{_CLEAN.name}", _CLEAN.read_text()),
        _unit(MONITOR, "monitor", node.name),
        _unit(MANAGER, "manager", node.name),
        _unit(OSD, "OSD", osd_id(node)),
        *_purge(),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that start the monitors, then the managers and OSDs, and then create the pools.

    The step `refresh` restarts a member's daemons if their files changed. It ends when every object has three copies
    again, which is also what the rebuild of a node waits for.
    """
    nodes = topology.running(Service.CEPH)
    files = {node.name: _files(topology, node) for node in nodes}
    common = {
        "FSID": rbd.fsid(topology),
        "MONITORS": " ".join(f"{node.name}={rbd.addresses(node)}" for node in nodes),
        "COUNT": str(len(nodes)),
    }
    env = {node.name: {**common, "OSD": str(osd_id(node))} for node in nodes}
    secrets = frozenset({_ADMIN, _MONITORS, *(account.secret for account in rbd.ACCOUNTS.values())})
    configure = tuple(configured(RECIPE, name, env=env[name], files=files[name], secrets=secrets) for name in env)
    monitors = frozenset(step.name for step in configure)
    start = tuple(
        Step(name=on(RECIPE, "start", name), node=name, recipe=RECIPE, action="start", env=env[name], after=monitors)
        for name in env
    )
    ready = Step(
        name="ceph.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={**common, "POOLS": " ".join(rbd.POOLS), "ACCOUNTS": _ACCOUNTS, **contents(files[nodes[0].name])},
        after=frozenset(step.name for step in start),
        timeout=1800,
    )
    member_envs = {name: {**env[name], **contents(files[name])} for name in env}
    refresh = one_by_one(RECIPE, "refresh", member_envs, after=(ready,), timeout=7200)
    return (*configure, *start, ready, *refresh, *rbd.steps(topology))


PART = ServicePart(Service.CEPH, steps)

IMAGES = Store(
    service=Service.CEPH,
    name="Ceph's pools",
    program="pools",
    options={"pools": rbd.POOLS, "constant": (rbd.IMAGES,)},
    is_shared=True,
)
