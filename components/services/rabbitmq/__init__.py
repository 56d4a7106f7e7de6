"""RabbitMQ 4: a cluster found through the configuration file, quorum queues, started by an agent of halab's own."""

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
#: Where the members talk to each other.
CLUSTER_PORT = 25672
#: The operator's own user; services that use the queue bring theirs (messaging.py).
USER = "halab"
PASSWORD = "RABBITMQ_HALAB"
COOKIE = "RABBITMQ_COOKIE"
AGENT = Path(__file__).parent / "files" / "rabbitmq.ocf"
AGENT_PATH = "/usr/lib/ocf/resource.d/halab/rabbitmq"
#: Holds the seconds after which the agent ends a member that hangs, or 0. As a parameter of the resource, a change
#: would make Pacemaker restart all members at once.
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
    """A member that reaches no other member pauses, and a split that is left afterwards is healed.

    `pause_minority` heals nothing, and a member that was frozen never learns that it was a minority. After a cut
    between two members it also pauses both of them until the whole cluster is back.
    """
    others = [peer for peer in topology.voters(Service.RABBITMQ) if peer is not node]
    if not others:
        return "cluster_partition_handling = pause_minority\n"
    key = "cluster_partition_handling.pause_if_all_down"
    listed = "".join(f"{key}.nodes.{index} = rabbit@{peer.name}\n" for index, peer in enumerate(others, start=1))
    return f"cluster_partition_handling = pause_if_all_down\n{key}.recover = autoheal\n{listed}"


def _link_timeout(topology: Topology) -> str:
    """Erlang's arguments by which a connection between members ends when its packets stay unacknowledged.

    The peer's kernel acknowledges them even while its RabbitMQ is busy, which a short `net_ticktime` would not forgive.
    """
    seconds = topology.timing.broker_link
    if seconds is None:
        return ""
    octets = ",".join(map(str, (1000 * seconds).to_bytes(4, "little")))
    options = f"[{{raw,{_USER_TIMEOUT},<<{octets}>>}}]"
    return f" inet_dist_listen_options {options} inet_dist_connect_options {options}"


def config(topology: Topology, node: Node) -> str:
    """rabbitmq.conf. A virgin start with `default_user` never makes guest. Messages go to the journal: the writer of a
    log file has five seconds to start (logger_std_h of Erlang's kernel), which a busy guest can miss, as it can the ten
    of a handshake. Connections are logged where they fail, since each monitor makes one."""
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
    """advanced.config: a new queue gets a replica on every member, not on three. rabbitmq.conf has no such key."""
    return f"[{{rabbit, [{{quorum_cluster_size, {max(3, len(topology.voters(Service.RABBITMQ)))}}}]}}].\n"


def environment(topology: Topology, node: Node) -> str:
    """rabbitmq-env.conf: one scheduler that sleeps when idle, since a busy wait starves an emulated guest;
    figures of each queue and stream every minute, since these and Raft's heartbeats are most of what an idle member
    costs; and the start that the image prepared (images/controller/halab_rabbitmq.erl)."""
    address = "{" + ",".join(str(node.ip).split(".")) + "}"
    schedulers = "+S 1:1 +SDcpu 1:1 +SDio 2 +A 1 +sbwt none +sbwtdcpu none +sbwtdio none"
    seldom = f"-aten heartbeat_interval {topology.timing.raft_heartbeat}"
    seldom += " -rabbit quorum_tick_interval 60000 stream_tick_interval 60000"
    return f"""NODENAME=rabbit@{node.name}
ERL_EPMD_ADDRESS={node.ip}
SERVER_ADDITIONAL_ERL_ARGS="{schedulers} -kernel inet_dist_use_interface {address}{_link_timeout(topology)} {seldom}"
. /usr/share/halab/rabbitmq/env.conf
"""


def drop_in(managed: bool) -> str:
    """A stop by signal: rabbitmqctl would cost more than the stop. Pacemaker, where it rules, is the one to restart. A
    crash dump would have every password in the clear, and keep the restart waiting (erl(1)). No limit for the start: a
    first one that is ended on its way leaves a database without `USER`, and no later one makes it."""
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
    """The port mapper on the node's own address and the loopback, before RabbitMQ asks for it."""
    return f"[Socket]\nListenStream=\nListenStream={node.ip}:4369\nListenStream=127.0.0.1:4369\nFreeBind=yes\n"


def _managed(topology: Topology, node: Node) -> bool:
    """Whether Pacemaker starts it there: a tie-breaker's node is in no cluster of RabbitMQ's."""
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
    return (
        File("/etc/rabbitmq/rabbitmq.conf", config(topology, node), "root", "rabbitmq", 0o640),
        File("/etc/rabbitmq/rabbitmq-env.conf", environment(topology, node), "root", "rabbitmq", 0o640),
        File("/etc/rabbitmq/advanced.config", advanced(topology), "root", "rabbitmq", 0o640),
        File("/etc/rabbitmq/enabled_plugins", "[].\n", "root", "rabbitmq", 0o640),
        File("/etc/systemd/system/rabbitmq-server.service.d/halab.conf", drop_in(managed)),
        File("/etc/systemd/system/epmd.socket.d/halab.conf", epmd(node)),
        File(AGENT_PATH, AGENT.read_text(), mode=0o755),
        File(_HUNG_AFTER, str(topology.timing.broker_hung or 0)),
        *(() if managed else _watch_files(topology)),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """Each member's configuration also names the member before it: one that is rebuilt is forgotten first, since a
    cluster refuses an empty node that it remembers full (join_cluster in rabbitmqctl(8))."""
    nodes = topology.voters(Service.RABBITMQ)
    managed = topology.managed(Service.RABBITMQ)
    before = {node.name: nodes[index - 1].name for index, node in enumerate(nodes) if len(nodes) > 1}
    configure = tuple(
        configured(
            RECIPE,
            node.name,
            env={
                "MEMBER": before.get(node.name, ""),
                "PEERS": " ".join(f"{one.name}/{one.ip}" for one in nodes if one is not node),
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
        after=frozenset({step.name for step in start} | ({"pacemaker.ready"} if managed else set())),
        timeout=2400,
    )
    # Undone before the member stands by, so that it is not the one to forget it: a member that still runs would be
    # started again.
    joined = {node.name: {"MEMBERS": f"{node.name}/{node.ip}", "PORT": str(PORT)} for node in nodes}
    waited = memberships(RECIPE, "member", joined, ready.name, ready.timeout)
    return (*configure, *start, ready, *waited, *_refresh(topology, waited or (ready,)), *messaging.steps(topology))


def _refresh(topology: Topology, after: Iterable[Step]) -> tuple[Step, ...]:
    """Members whose files have changed restart."""
    members = {
        node.name: {
            **contents(_files(topology, node)),
            "MEMBERS": f"{node.name}/{node.ip}",
            "PORT": str(PORT),
            "CLONE": resource(topology).clone if _managed(topology, node) else "",
        }
        for node in topology.voters(Service.RABBITMQ)
    }
    return one_by_one(RECIPE, "refresh", members, after, 2400)


def resource(topology: Topology) -> Resource:
    """All members start at once (peer discovery needs them together); no failure-timeout: a re-probe costs more."""
    monitor = Operation("monitor", topology.timing.monitors.rabbitmq, 60)
    operations = (Operation("start", timeout=900), Operation("stop", timeout=180), monitor)
    return Resource(
        Service.RABBITMQ,
        "ocf:halab:rabbitmq",
        operations,
        parameters={"port": str(PORT)},
        meta={"interleave": "true", "failure-timeout": "0"},
    )


PART = ServicePart(Service.RABBITMQ, steps, resource)
