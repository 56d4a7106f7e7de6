"""Runs a RabbitMQ 4 cluster with quorum queues.

The members find each other through the configuration file. Pacemaker starts them with halab's own resource agent.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from halab.components.cluster import fencing
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Operation, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, contents, memberships, on, one_by_one
from halab.components.services import messaging
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("rabbitmq.sh"))
PORT = messaging.PORT
#: The members talk to each other on this port.
CLUSTER_PORT = 25672
#: This user is for the operator. Each service that uses RabbitMQ has its own (see messaging.py).
USER = "halab"
PASSWORD = "RABBITMQ_HALAB"
COOKIE = "RABBITMQ_COOKIE"
AGENT = Path(__file__).parent / "files" / "rabbitmq.ocf"
AGENT_PATH = "/usr/lib/ocf/resource.d/halab/rabbitmq"
#: This file holds the seconds after which the agent kills a hung member, or 0. They are not a parameter of the
#: resource, because Pacemaker would restart all members at once when that changes.
_HUNG_AFTER = "/etc/halab/rabbitmq-hung-after"
WATCH_SCRIPT = AGENT.with_name("rabbitmq_watch.sh")
_WATCH_PATH = "/usr/local/lib/halab/rabbitmq_watch.sh"
_WATCH = "halab-rabbitmq-watch.service"
_WATCH_UNIT = """[Unit]
Description=End a RabbitMQ that hangs or stays outside its cluster, so that systemd restarts it

[Service]
ExecStart={command}
Restart=always

[Install]
WantedBy=multi-user.target
"""
#: The level and the name of TCP_USER_TIMEOUT (tcp(7)).
_USER_TIMEOUT = "6,18"


def _partition_handling(topology: Topology, node: Node) -> str:
    """The lines of rabbitmq.conf that pause a member which reaches no other member, and heal a remaining partition.

    The usual `pause_minority` heals nothing, and with it a member that was frozen never learns that it was a minority.
    After a cut between two members it also pauses both of them until the whole cluster is back.
    """
    others = [peer for peer in topology.voters(Service.RABBITMQ) if peer is not node]
    if not others:
        return "cluster_partition_handling = pause_minority\n"
    key = "cluster_partition_handling.pause_if_all_down"
    listed = "".join(f"{key}.nodes.{index} = rabbit@{peer.name}\n" for index, peer in enumerate(others, start=1))
    return f"cluster_partition_handling = pause_if_all_down\n{key}.recover = autoheal\n{listed}"


def _link_timeout(topology: Topology) -> str:
    """The Erlang arguments that close a connection between members when its packets stay unacknowledged.

    A peer's kernel acknowledges packets even while its RabbitMQ is busy. A short `net_ticktime` would instead take a
    busy peer for dead.
    """
    seconds = topology.timing.broker_link
    if seconds is None:
        return ""
    octets = ",".join(map(str, (1000 * seconds).to_bytes(4, "little")))
    options = f"[{{raw,{_USER_TIMEOUT},<<{octets}>>}}]"
    return f" inet_dist_listen_options {options} inet_dist_connect_options {options}"


def config(topology: Topology, node: Node) -> str:
    """The text of a member's rabbitmq.conf.

    With `default_user`, the first start never creates the user guest. Log messages go to the journal, because Erlang
    (logger_std_h) gives the writer of a log file five seconds to start, which a busy guest can miss. Such a guest can
    also miss the default ten seconds for a handshake. Only failed connections are logged, because every run of
    Pacemaker's monitor opens a connection.
    """
    peers = "".join(
        f"cluster_formation.classic_config.nodes.{index} = rabbit@{peer.name}\n"
        for index, peer in enumerate(topology.voters(Service.RABBITMQ), start=1)
    )
    poll = topology.timing.raft_poll
    detector = f"raft.adaptive_failure_detector.poll_interval = {poll}\n" if poll else ""
    return f"""cluster_formation.peer_discovery_backend = classic_config
{peers}cluster_formation.discovery_retry_limit = 600
cluster_formation.discovery_retry_interval = 1000
cluster_name = {topology.stack.cloud}
{_partition_handling(topology, node)}default_queue_type = quorum
default_user = {USER}
default_pass = @{{{PASSWORD}}}
listeners.tcp.1 = {node.ip}:{PORT}
handshake_timeout = 60000
log.connection.level = error
log.console = true
log.file = false
net_ticktime = {fencing.silence(topology).tick}
quorum_queue.continuous_membership_reconciliation.enabled = true
quorum_queue.continuous_membership_reconciliation.target_group_size = {len(topology.voters(Service.RABBITMQ))}
{detector}vm_memory_calculation_strategy = erlang
vm_memory_high_watermark.relative = 0.3
"""


def advanced(topology: Topology) -> str:
    """The text of advanced.config, which gives a new queue a replica on every member instead of on three.

    rabbitmq.conf has no key for that.
    """
    return f"[{{rabbit, [{{quorum_cluster_size, {max(3, len(topology.voters(Service.RABBITMQ)))}}}]}}].\n"


def environment(topology: Topology, node: Node) -> str:
    """The text of a member's rabbitmq-env.conf.

    Erlang gets one scheduler that sleeps when idle, because busy waiting starves an emulated guest. Queues and streams
    update their statistics only once a minute, because those and Raft's heartbeats take most of an idle member's CPU
    time. The last line selects the start that the image has prepared (images/controller/halab_rabbitmq.erl).
    """
    address = "{" + ",".join(str(node.ip).split(".")) + "}"
    schedulers = "+S 1:1 +SDcpu 1:1 +SDio 2 +A 1 +sbwt none +sbwtdcpu none +sbwtdio none"
    intervals = f"-aten heartbeat_interval {topology.timing.raft_heartbeat}"
    intervals += " -rabbit quorum_tick_interval 60000 stream_tick_interval 60000"
    kernel = f"-kernel inet_dist_use_interface {address}{_link_timeout(topology)}"
    return f"""NODENAME=rabbit@{node.name}
ERL_EPMD_ADDRESS={node.ip}
SERVER_ADDITIONAL_ERL_ARGS="{schedulers} {kernel} {intervals}"
. /usr/share/halab/rabbitmq/env.conf
"""


def drop_in(managed: bool) -> str:
    """The systemd drop-in for RabbitMQ's unit. If Pacemaker manages the unit, systemd leaves restarts to Pacemaker.

    A signal stops RabbitMQ, because running rabbitmqctl would take longer than the stop itself. Crash dumps are off,
    because they hold every password in the clear and delay the restart (erl(1)). The start has no time limit, because
    an interrupted first start leaves a database without the operator's user, and no later start creates it.
    """
    order = "Before=pacemaker.service\n" if managed else ""
    return f"""[Unit]
StartLimitIntervalSec=0
{order}
[Service]
ExecStop=
KillSignal=SIGTERM
Environment=ERL_CRASH_DUMP_SECONDS=0
StandardOutput=journal
StandardError=journal
TimeoutStartSec=infinity
TimeoutStopSec=120
Restart={"no" if managed else "on-failure"}
"""


def epmd(node: Node) -> str:
    """The drop-in that binds the socket of Erlang's port mapper to the node's address and the loopback.

    The socket listens before RabbitMQ asks for a port mapper.
    """
    return f"[Socket]\nListenStream=\nListenStream={node.ip}:4369\nListenStream=127.0.0.1:4369\nFreeBind=yes\n"


def _managed(topology: Topology, node: Node) -> bool:
    """Whether Pacemaker starts RabbitMQ on this node. It never starts a member that only breaks ties."""
    return topology.managed(Service.RABBITMQ) and Service.RABBITMQ in node.services


def _watch_files(topology: Topology) -> tuple[File, ...]:
    command = f"{_WATCH_PATH} {topology.timing.monitors.rabbitmq}"
    if topology.timing.broker_hung:
        command += f" {AGENT_PATH}"
    return (
        File(_WATCH_PATH, WATCH_SCRIPT.read_text(), mode=0o755),
        File(f"/etc/systemd/system/{_WATCH}", _WATCH_UNIT.format(command=command)),
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    managed = _managed(topology, node)
    files: tuple[File, ...] = (
        File("/etc/rabbitmq/rabbitmq.conf", config(topology, node), group="rabbitmq", mode=0o640),
        File("/etc/rabbitmq/rabbitmq-env.conf", environment(topology, node), group="rabbitmq", mode=0o640),
        File("/etc/rabbitmq/advanced.config", advanced(topology), group="rabbitmq", mode=0o640),
        File("/etc/rabbitmq/enabled_plugins", "[].\n", group="rabbitmq", mode=0o640),
        File("/etc/systemd/system/rabbitmq-server.service.d/halab.conf", drop_in(managed)),
        File("/etc/systemd/system/epmd.socket.d/halab.conf", epmd(node)),
        File(AGENT_PATH, AGENT.read_text(), mode=0o755),
        File(_HUNG_AFTER, str(topology.timing.broker_hung or 0)),
    )
    if not managed:
        files += _watch_files(topology)
    return files


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure and start the members, wait for their cluster, and create the services' users.

    Each member's `configure` step names the previous member, and removes it from the cluster before it is rebuilt. A
    cluster refuses an empty node that it remembers as a member (join_cluster in rabbitmqctl(8)).
    """
    nodes = topology.voters(Service.RABBITMQ)
    managed = topology.managed(Service.RABBITMQ)
    before = {node.name: nodes[index - 1].name for index, node in enumerate(nodes) if len(nodes) > 1}
    configure = tuple(
        configured(
            RECIPE,
            node.name,
            env={
                "MEMBER": before.get(node.name, ""),
                "PEERS": " ".join(f"{peer.name}/{peer.ip}" for peer in nodes if peer is not node),
                "PORT": str(PORT),
                "WATCH": _WATCH,
                "WATCHED": "" if _managed(topology, node) else _WATCH_PATH,
            },
            files=_files(topology, node),
            secrets=frozenset({PASSWORD, COOKIE}),
            members=frozenset({before[node.name]} if node.name in before else ()),
        )
        for node in nodes
    )
    start = tuple(
        Step(
            name=on(RECIPE, "start", node.name),
            node=node.name,
            recipe=RECIPE,
            action="start",
            env=contents(_files(topology, node)),
            after=frozenset({on(RECIPE, "configure", node.name)}),
            timeout=1800,
        )
        for node in nodes
        if not _managed(topology, node)
    )
    ready_after = {step.name for step in start}
    if managed:
        ready_after.add("pacemaker.ready")
    ready = Step(
        name="rabbitmq.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={
            "MEMBERS": " ".join(f"{node.name}/{node.ip}" for node in nodes),
            "PORT": str(PORT),
            "ACCOUNT": USER,
            "CLONE": resource(topology).clone if managed else "",
        },
        secrets=frozenset({PASSWORD}),
        after=frozenset(ready_after),
        timeout=2400,
    )
    # These steps are undone before Pacemaker puts the member on standby, so they cannot be the ones that remove it from
    # the cluster: a member that still runs would be started again.
    member_envs = {node.name: {"MEMBERS": f"{node.name}/{node.ip}", "PORT": str(PORT)} for node in nodes}
    joins = memberships(RECIPE, "member", member_envs, after=ready.name, timeout=ready.timeout)
    refresh = _refresh(topology, after=joins or (ready,))
    return (*configure, *start, ready, *joins, *refresh, *messaging.steps(topology))


def _refresh(topology: Topology, after: Iterable[Step]) -> tuple[Step, ...]:
    """The steps that restart, one at a time, each member whose files have changed."""
    members = {
        node.name: {
            **contents(_files(topology, node)),
            "MEMBERS": f"{node.name}/{node.ip}",
            "PORT": str(PORT),
            "CLONE": resource(topology).clone if _managed(topology, node) else "",
        }
        for node in topology.voters(Service.RABBITMQ)
    }
    return one_by_one(RECIPE, "refresh", members, after=after, timeout=2400)


def resource(topology: Topology) -> Resource:
    """RabbitMQ's Pacemaker clone. All members start at once, because peer discovery needs them together.

    Failures never expire, because the new probe after an expiry costs more than the expiry gains.
    """
    return Resource(
        service=Service.RABBITMQ,
        agent="ocf:halab:rabbitmq",
        operations=(
            Operation("start", timeout=900),
            Operation("stop", timeout=180),
            Operation("monitor", interval=topology.timing.monitors.rabbitmq, timeout=60),
        ),
        parameters={"port": str(PORT)},
        meta={"interleave": "true", "failure-timeout": "0"},
    )


PART = ServicePart(Service.RABBITMQ, steps, resource)
