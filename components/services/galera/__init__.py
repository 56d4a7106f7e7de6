"""Runs MariaDB as a Galera cluster.

Each member listens on its node's address and uses TLS. A daemon beside it reports its state over HTTP on port 9200.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import batched, pairwise
from pathlib import Path

from halab.components.model.secrets import CA_PEM, ENDPOINT_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Listener, Operation, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, contents, memberships, on, one_by_one
from halab.components.services import openstack
from halab.components.variant import Service
from halab.components.variant.timers import Timing

MEMBER = Path(__file__).parent / "files" / "galera_member.sh"
RECIPE = Recipe(Path(__file__).with_name("galera.sh"), (MEMBER,))
PORT = 3306
SOCKET = "/run/mysqld/mysqld.sock"
CHECK_PORT = 9200
REPLICATION_PORT = 4567
#: This file holds the certificate, the CA and the key. MariaDB and Galera each read the parts that they need.
CERTIFICATE = "/etc/mysql/halab.pem"
DROP_IN = "/etc/systemd/system/mariadb.service.d/halab.conf"
CONFIG = "/etc/mysql/mariadb.conf.d/99-halab.cnf"
_CHECK = Path(__file__).parent / "files" / "galera_check.py"
AGENT = Path(__file__).parent / "files" / "galera.ocf"
AGENT_PATH = "/usr/lib/ocf/resource.d/halab/galera"
#: The drop-in for a MariaDB that systemd supervises. A member that finds no primary component tries again, because the
#: other members may still be starting or may be recovered later. Debian's commands after each start are dropped, except
#: for the removal of the file that bootstraps a new cluster. The drop-in names that file itself, because MariaDB's
#: updates change where the packaged unit looks for it.
SUPERVISED = """[Unit]
StartLimitIntervalSec=0

[Service]
EnvironmentFile=-/run/mysqld/wsrep-new-cluster
ExecStartPost=
ExecStartPost=/bin/rm -f /run/mysqld/wsrep-new-cluster
Restart=on-failure
RestartSec=10
TimeoutStartSec=900
TimeoutStopSec=300
"""
CHECK_UNIT = """[Unit]
Description=State of this node's Galera over HTTP
After=network.target
StartLimitIntervalSec=0

[Service]
User=clustercheck
Group=nogroup
ExecStart=/usr/bin/python3 -I /usr/local/lib/halab/galera_check.py {address} {port} /var/lib/mysql
Restart=always
RestartSec=2
NoNewPrivileges=yes
ProtectSystem=strict
ProtectHome=yes
PrivateTmp=yes

[Install]
WantedBy=multi-user.target
"""


def _address(topology: Topology) -> str:
    """The value of `wsrep_cluster_address`.

    It lists the members by name, because the resource agent compares them with Pacemaker's node names. It lists none
    for a single member under systemd, which therefore bootstraps its cluster at each start.
    """
    if len(topology.voters(Service.GALERA)) == 1 and not topology.managed(Service.GALERA):
        return "gcomm://"
    return "gcomm://" + ",".join(node.name for node in topology.running(Service.GALERA))


def seed(topology: Topology) -> Node:
    """The member that bootstraps a new cluster.

    It is the last one in `wsrep_cluster_address`, which the resource agent promotes first if all have the same data.
    """
    return topology.running(Service.GALERA)[-1]


def timers(timing: Timing) -> dict[str, float]:
    """Galera's timers in seconds, by the name of their provider option."""
    suspect = timing.galera_suspect
    evs = timing.evs
    if evs is None:
        return {"evs.suspect_timeout": suspect, "evs.inactive_timeout": 3 * suspect, "evs.inactive_check_period": 0.5}
    # The members evict a suspect as soon as they agree. The inactive and install timeouts apply when they do not agree.
    inactive = max(2 * suspect, evs.inactive)
    seconds: dict[str, float] = {
        "evs.suspect_timeout": suspect,
        "evs.inactive_timeout": inactive,
        "evs.install_timeout": inactive * evs.install,
        "evs.inactive_check_period": evs.check,
    }
    if evs.resend:
        # When a member joins, all writes can stall for one keepalive period.
        seconds["evs.keepalive_period"] = evs.resend
        seconds["evs.join_retrans_period"] = evs.resend
    # With the `patient` timers this allows for a busy emulated guest, which needs several seconds for a TLS handshake.
    contact = max(3, suspect // 2)
    return seconds | {
        "gmcast.peer_timeout": contact,
        # Two members that dial each other at the same moment drop both connections, and then wait this long.
        "gmcast.time_wait": 1,
        "pc.announce_timeout": contact,
        "pc.wait_prim_timeout": max(6 * suspect, evs.wait_primary),
    }


def provider_options(topology: Topology, node: Node) -> dict[str, str]:
    return {
        "gcache.size": "32M",
        "gmcast.listen_addr": f"ssl://{node.ip}:{REPLICATION_PORT}",
        **{name: f"PT{seconds:g}S" for name, seconds in timers(topology.timing).items()},
        "socket.ssl": "yes",
        "socket.ssl_cert": CERTIFICATE,
        "socket.ssl_key": CERTIFICATE,
        "socket.ssl_ca": openstack.CA_FILE,
    }


def config(topology: Topology, node: Node) -> str:
    """A member's MariaDB configuration. Its file name sorts last, so it overrides the packaged files."""
    options = ";".join(f"{key}={value}" for key, value in provider_options(topology, node).items())
    return f"""[client]
# over the socket only; a handshake costs an emulated guest seconds, the agent's monitor included
skip-ssl

[mariadbd]
bind-address = {node.ip}
skip-name-resolve
connect_timeout = 60
max_connections = 600
default_storage_engine = InnoDB
binlog_format = ROW
performance_schema = OFF
innodb_autoinc_lock_mode = 2
innodb_flush_log_at_trx_commit = 1
# with it the second of two transactions on one row gets error 1020, which no service retries
loose_innodb_snapshot_isolation = OFF
innodb_buffer_pool_size = 96M
innodb_log_file_size = 16M
ssl_cert = {CERTIFICATE}
ssl_key = {CERTIFICATE}
ssl_ca = {openstack.CA_FILE}
wsrep_on = ON
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_cluster_name = {topology.stack.cloud}
wsrep_cluster_address = {_address(topology)}
wsrep_node_name = {node.name}
wsrep_node_address = {node.ip}
wsrep_sst_method = rsync
wsrep_slave_threads = 1
wsrep_provider_options = "{options}"
"""


def _start_groups(topology: Topology, first: Node) -> list[tuple[Node, ...]]:
    """Split the members into groups that start one after the other, and restart so when their files change.

    The member `first` starts alone. Each further group is small enough that the rest keep a majority. If more members
    left at once, even by a clean shutdown, the rest could lose the primary component.
    """
    others = [node for node in topology.running(Service.GALERA) if node is not first]
    size = max(1, (len(topology.voters(Service.GALERA)) - 1) // 2)
    return [(first,), *batched(others, size, strict=False)]


def databases(topology: Topology) -> dict[str, str]:
    """Map each database of the running APIs to the name of the secret that holds the password of its own user."""
    apis = (api for api in openstack.apis(topology.stack.services) if topology.running(api.service))
    return {database: secret for api in apis for database, secret in api.schemas.items()}


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    if topology.managed(Service.GALERA):
        supervision = File(AGENT_PATH, AGENT.read_text(), mode=0o755)
    else:
        supervision = File(DROP_IN, SUPERVISED)
    return (
        File(CONFIG, config(topology, node), group="mysql", mode=0o640),
        File("/usr/local/lib/halab/galera_check.py", _CHECK.read_text()),
        File("/etc/systemd/system/galera-check.service", CHECK_UNIT.format(address=node.ip, port=CHECK_PORT)),
        File("/usr/local/lib/halab/mariadbd.sh", AGENT.with_name("mariadbd.sh").read_text(), mode=0o755),
        supervision,
    )


def _starts(topology: Topology, env: Mapping[str, str]) -> tuple[Step, ...]:
    """The steps that start the members under systemd. Each group of members waits for the group before it."""
    first = seed(topology)
    previous_starts: dict[str, list[str]] = {first.name: []}
    for earlier, group in pairwise(_start_groups(topology, first)):
        for node in group:
            previous_starts[node.name] = [on(RECIPE, "start", member.name) for member in earlier]
    return tuple(
        Step(
            name=on(RECIPE, "start", node.name),
            node=node.name,
            recipe=RECIPE,
            action="start",
            env={
                **env,
                **contents(_files(topology, node)),
                "ADDRESS": str(node.ip),
                "BOOTSTRAP": "yes" if node is first else "",
            },
            after=frozenset({on(RECIPE, "configure", node.name), *previous_starts[node.name]}),
            timeout=1200,
        )
        for node in topology.running(Service.GALERA)
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.GALERA)
    managed = topology.managed(Service.GALERA)
    first = seed(topology)
    members = " ".join(str(node.ip) for node in nodes)
    users = databases(topology)
    env = {
        "CA_FILE": openstack.CA_FILE,
        "CERTIFICATE": CERTIFICATE,
        "CONFIG": CONFIG,
        "ADDRESS": str(first.ip),
        "MEMBERS": members,
        "CHECK_PORT": str(CHECK_PORT),
    }
    configure = tuple(
        configured(RECIPE, node.name, env=env, files=_files(topology, node), secrets=frozenset({CA_PEM, ENDPOINT_PEM}))
        for node in nodes
    )
    start = () if managed else _starts(topology, env)
    running = {"pacemaker.ready"} if managed else {step.name for step in start}
    schemas = Step(
        name="database.ready",
        node=first.name,
        recipe=RECIPE,
        action="databases",
        env={**env, "DATABASES": " ".join(f"{name}:{secret}" for name, secret in users.items())},
        secrets=frozenset(users.values()),
        after=frozenset(running),
        timeout=1200,
    )
    ready_after = {schemas.name}
    if topology.running(Service.GARBD):
        ready_after.add("garbd.ready")
    ready = Step(
        name="galera.ready",
        node=first.name,
        recipe=RECIPE,
        action="ready",
        env={**env, "SIZE": str(len(topology.voters(Service.GALERA)))},
        after=frozenset(ready_after),
        timeout=1200,
    )
    member_envs = {node.name: {**env, "ADDRESS": str(node.ip)} for node in nodes}
    joins = memberships(RECIPE, "member", member_envs, after=ready.name, timeout=1200)
    refresh = _refresh(topology, member_envs, after=joins or (ready,)) if managed else ()
    return (*configure, *start, schemas, ready, *joins, *refresh)


def _refresh(topology: Topology, members: Mapping[str, Mapping[str, str]], after: Iterable[Step]) -> tuple[Step, ...]:
    """The steps that have Pacemaker restart, one at a time, each member that still runs with outdated timers."""
    seconds = timers(topology.timing)
    # These two timers determine all others.
    wanted = " ".join(f"{seconds[f'evs.{name}']:f}" for name in ("inactive_check_period", "suspect_timeout"))
    common = {"TIMERS": wanted, "CLONE": resource(topology).clone}
    member_envs = {node: {**env, **common} for node, env in members.items()}
    return one_by_one(RECIPE, "refresh", member_envs, after=after, timeout=1800)


def resource(topology: Topology) -> Resource:
    """Galera's Pacemaker clone, which is promoted on every member.

    halab's agent wraps ocf:heartbeat:galera, so that a new member can join without a restart of the others. Each role
    has a monitor, and a third monitor without a role would upset Pacemaker's scheduler. HAProxy's check asks the same
    question as the monitors, and notices a failed database long before they do.
    """
    interval = topology.timing.monitors.galera
    return Resource(
        service=Service.GALERA,
        agent="ocf:halab:galera",
        operations=(
            Operation("start", timeout=300),
            Operation("stop", timeout=180),
            Operation("promote", timeout=900),
            Operation("demote", timeout=300),
            Operation("monitor", interval=interval, timeout=90, role="Promoted"),
            Operation("monitor", interval=interval * 5 // 4, timeout=90, role="Unpromoted"),
        ),
        parameters={
            "members_in": CONFIG,
            "state_port": str(CHECK_PORT),
            "check_user": "root",
            "log": "/var/log/mysql/error.log",
        },
        meta={
            "promotable": "true",
            "promoted-max": str(len(topology.running(Service.GALERA))),
            "interleave": "true",
            "notify": "false",
        },
    )


def listener(topology: Topology) -> Listener:
    return Listener(
        service=Service.GALERA,
        port=PORT,
        backend_port=PORT,
        mode="tcp",
        tls=False,
        check="/",
        check_port=CHECK_PORT,
        single=True,
    )


PART = ServicePart(Service.GALERA, steps, resource, listener)
