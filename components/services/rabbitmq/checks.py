"""Checks that a quorum queue works through each RabbitMQ member, and that every queue has all its replicas."""

from __future__ import annotations

import re
import secrets as random

import amqp  # type: ignore[import-untyped]

from halab import debug
from halab.components.model.topology import Node
from halab.components.variant import Service
from halab.verify.checks.messaging import SECRET, USER, connect
from halab.verify.context import Context, aside, converging
from halab.verify.report import Finding, Topic, all_of

#: A member has this many seconds to confirm a published message.
_CONFIRM = 30
#: The test queue expires (in milliseconds), because a blocked connection cannot delete it.
_QUEUE = {"x-queue-type": "quorum", "x-expires": 600_000}


def _round(nodes: tuple[Node, ...], password: str) -> list[str]:
    """Publish through each member and consume through the next one. Returns the problems."""
    queue = f"verify-{random.token_hex(4)}"
    problems: list[str] = []
    connections = [connect(node, USER, password) for node in nodes]
    try:
        channels = [connection.channel() for connection in connections]
        channels[0].queue_declare(queue, durable=True, auto_delete=False, arguments=_QUEUE)
        for channel in channels:
            channel.confirm_select()
        for index, node in enumerate(nodes):
            body = random.token_hex(8)
            try:
                channels[index].basic_publish_confirm(
                    amqp.Message(body, delivery_mode=2), exchange="", routing_key=queue, timeout=_CONFIRM
                )
            except TimeoutError:
                debug.handled()
                # A member with an alarm reads nothing more from a publisher, not even a request to close.
                connections.pop(index).collect()
                return [*problems, f"{node.name} did not confirm a message within {_CONFIRM} s"]
            reader = (index + 1) % len(nodes)
            message = channels[reader].basic_get(queue, no_ack=True)
            if message is None or message.body != body:
                problems.append(f"published through {node.name}, not read through {nodes[reader].name}")
        channels[0].queue_delete(queue)
    finally:
        for connection in connections:
            connection.close()
    return problems


async def quorum_queue(context: Context) -> list[Finding]:
    """A quorum queue is published and consumed through each member."""
    nodes = context.topology.voters(Service.RABBITMQ)
    problems = await aside(lambda: _round(nodes, context.secrets.value(SECRET)))
    names = ", ".join(node.name for node in nodes)
    evidence = f"published and consumed through {names}"
    return [all_of("rabbitmq: a quorum queue works through each member", problems, evidence, topic=Topic.MESSAGING)]


@converging
async def replicas(context: Context) -> list[Finding]:
    """Every quorum queue has a replica on every member, unless its owner chose their number."""
    nodes = context.topology.voters(Service.RABBITMQ)
    # Count Raft's own running members, because RabbitMQ's list may lag by a minute.
    running = "[N || {ok, All, _} <- [ra:members(amqqueue:get_pid(Q), 60000)], {Name, N} <- All, "
    running += "is_pid(rpc:call(N, erlang, whereis, [Name]))]"
    chosen = 'lists:keymember(<<"x-quorum-initial-group-size">>, 1, amqqueue:get_arguments(Q))'
    expression = f"[length({running}) || Q <- rabbit_amqqueue:list_by_type(quorum), not {chosen}]"
    text = await context.run(nodes[0].name, f"""rabbitmqctl --quiet eval 'io:format("~w", [{expression}]).'\n""")
    counts = [int(count) for count in re.findall(r"\d+", text)]
    short = sum(count < len(nodes) for count in counts)
    problems = [f"{short} of {len(counts)} queues have fewer than {len(nodes)} replicas"] if short else []
    evidence = f"{len(counts)} queues"
    return [all_of("rabbitmq: every queue has a replica on every member", problems, evidence, topic=Topic.MESSAGING)]


SUBJECT = "messaging"
CHECKS = (quorum_queue, replicas)
