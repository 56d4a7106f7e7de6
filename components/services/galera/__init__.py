"""Galera: MariaDB on its node's address, TLS everywhere, one resident check on 9200."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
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
#: Certificate, CA and key in one file: MariaDB and Galera each take from it what they need.
CERTIFICATE = "/etc/mysql/halab.pem"
DROP_IN = "/etc/systemd/system/mariadb.service.d/halab.conf"
CONFIG = "/etc/mysql/mariadb.conf.d/99-halab.cnf"
_CHECK = Path(__file__).parent / "files" / "galera_check.py"
AGENT = Path(__file__).parent / "files" / "galera.ocf"
AGENT_PATH = "/usr/lib/ocf/resource.d/halab/galera"
#: Under systemd: a member that finds no primary component tries again, for others may be on their way or be recovered;
#: of what Debian runs after each start nothing is left but that the file which makes a new cluster goes. Where the unit
#: looks for that file changes with MariaDB's updates, hence a place of our own choice.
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
    """Names, not addresses: the agent compares them with Pacemaker's node names.

    A trial's only member under systemd gets none, so that it makes its cluster at each start.
    """
    if len(topology.voters(Service.GALERA)) == 1 and not topology.managed(Service.GALERA):
        return "gcomm://"
    return "gcomm://" + ",".join(node.name for node in topology.running(Service.GALERA))


def seed(topology: Topology) -> Node:
    """The member that makes a new cluster: of equal ones the agent promotes the last of the address first."""
    return topology.running(Service.GALERA)[-1]


def timers(timing: Timing) -> dict[str, float]:
    """Galera's timers in seconds.

    `patient`: a busy emulated guest needs several seconds for a TLS handshake (`gmcast.peer_timeout`). Two members that
    dial one another at once drop both connections, and wait for `gmcast.time_wait`. All writes can wait for one
    `evs.keepalive_period` when a member joins.
    """
    suspect, evs = timing.galera_suspect, timing.evs
    if evs is None:
        return {"evs.suspect_timeout": suspect, "evs.inactive_timeout": 3 * suspect, "evs.inactive_check_period": 0.5}
    contact = max(3, suspect // 2)
    # The others evict a suspect as soon as they agree; the two longer timeouts are for members that do not agree.
    longer = max(2 * suspect, evs.inactive)
    return {
        "evs.suspect_timeout": suspect,
        "evs.inactive_timeout": longer,
        "evs.install_timeout": longer * evs.install,
        "evs.inactive_check_period": evs.check,
        **({"evs.keepalive_period": evs.resend, "evs.join_retrans_period": evs.resend} if evs.resend else {}),
        "gmcast.peer_timeout": contact,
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
    """The file of MariaDB's configuration directory that sorts last."""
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
    """Who starts together, and with other files restarts: the first alone, then as many as leave the others a majority.

    Members that leave at once, even in order, may leave the last ones without a primary component.
    """
    others = [node for node in topology.running(Service.GALERA) if node is not first]
    size = max(1, (len(topology.voters(Service.GALERA)) - 1) // 2)
    return [(first,), *(tuple(others[index : index + size]) for index in range(0, len(others), size))]


def databases(topology: Topology) -> dict[str, str]:
    """The databases of the APIs, each with a user for it alone, whose secret is the value."""
    apis = (api for api in openstack.apis(topology.stack.services) if topology.running(api.service))
    return {database: secret for api in apis for database, secret in api.schemas.items()}


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    return (
        File(CONFIG, config(topology, node), "root", "mysql", 0o640),
        File("/usr/local/lib/halab/galera_check.py", _CHECK.read_text()),
        File("/etc/systemd/system/galera-check.service", CHECK_UNIT.format(address=node.ip, port=CHECK_PORT)),
        File("/usr/local/lib/halab/mariadbd.sh", AGENT.with_name("mariadbd.sh").read_text(), mode=0o755),
        File(AGENT_PATH, AGENT.read_text(), mode=0o755)
        if topology.managed(Service.GALERA)
        else File(DROP_IN, SUPERVISED),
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
    start: tuple[Step, ...] = ()
    if not managed:
        turns = _start_groups(topology, first)
        before = {node.name: turns[index - 1] for index, turn in enumerate(turns) if index for node in turn}
        start = tuple(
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
                after=frozenset(
                    {
                        on(RECIPE, "configure", node.name),
                        *(on(RECIPE, "start", one.name) for one in before.get(node.name, ())),
                    }
                ),
                timeout=1200,
            )
            for node in nodes
        )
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
    ready = Step(
        name="galera.ready",
        node=first.name,
        recipe=RECIPE,
        action="ready",
        env={**env, "SIZE": str(len(topology.voters(Service.GALERA)))},
        after=frozenset(
            {
                schemas.name,
                *({"garbd.ready"} if topology.running(Service.GARBD) else ()),
            }
        ),
        timeout=1200,
    )
    joined = {node.name: {**env, "ADDRESS": str(node.ip)} for node in nodes}
    waited = memberships(RECIPE, "member", joined, ready.name, 1200)
    refresh = _refresh(topology, joined, waited or (ready,)) if managed else ()
    return (*configure, *start, schemas, ready, *waited, *refresh)


def _refresh(topology: Topology, members: Mapping[str, Mapping[str, str]], after: Iterable[Step]) -> tuple[Step, ...]:
    """Pacemaker restarts the members that run with other timers. These two timers determine all others."""
    seconds = timers(topology.timing)
    wanted = " ".join(f"{seconds[f'evs.{name}']:f}" for name in ("inactive_check_period", "suspect_timeout"))
    own = {"TIMERS": wanted, "CLONE": resource(topology).clone}
    return one_by_one(RECIPE, "refresh", {node: {**env, **own} for node, env in members.items()}, after, 1800)


def resource(topology: Topology) -> Resource:
    """ocf:heartbeat:galera behind an agent of halab's own, promoted on every member; one that joins restarts nobody.

    No role-less monitor: it upsets the scheduler beside the two.

    HAProxy's check finds a database that is down long before a monitor, which asks the same.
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
            Operation("monitor", interval, 90, role="Promoted"),
            Operation("monitor", interval * 5 // 4, 90, role="Unpromoted"),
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
    return Listener(Service.GALERA, PORT, PORT, "tcp", False, "/", CHECK_PORT, single=True)


PART = ServicePart(Service.GALERA, steps, resource, listener)
