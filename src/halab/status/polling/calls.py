"""Calls nova's and cinder's workers over RabbitMQ, as their APIs do. It blocks, and leaves no queue or message behind.

A worker reports to its database by itself, and so goes on reporting when no request reaches it any more.
"""

from __future__ import annotations

import json
import secrets
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

import amqp  # type: ignore[import-untyped]

from halab import debug
from halab.components.model.topology import Topology
from halab.components.services import cinder_volume, messaging
from halab.components.variant import Service
from halab.status.answers import Reply
from halab.status.model import Reason
from halab.status.polling import brokers
from halab.status.polling.clients import failure

#: By the account whose virtual host and exchange they use: the workers, each with its service and its topic.
_WORKERS = {
    messaging.NOVA: (
        (Service.NOVA, "nova-conductor", "conductor"),
        (Service.NOVA, "nova-scheduler", "scheduler"),
        (Service.COMPUTE, "nova-compute", "compute"),
    ),
    messaging.CINDER: (
        (Service.CINDER, "cinder-scheduler", "cinder-scheduler"),
        (Service.BACKUP, "cinder-backup", "cinder-backup"),
        (Service.VOLUME, "cinder-volume", "cinder-volume"),
    ),
}
ACCOUNTS = tuple(_WORKERS)
#: Their clients call whichever of them is free.
_SHARED = ("nova-conductor", "nova-scheduler", "cinder-scheduler")
#: oslo.messaging's own method for this (rpc_ping_enabled).
PING: Mapping[str, object] = {"method": "oslo_rpc_server_ping"}


@dataclass(frozen=True, slots=True)
class Callee:
    """`host` is "" for the queue that all workers of the unit share. `queue` is also its routing key."""

    unit: str
    host: str
    queue: str


def callees(topology: Topology, account: messaging.Account, runs: Callable[[str, str], bool]) -> Iterator[Callee]:
    """The account's workers. `runs` says whether a node runs a unit."""
    for service, unit, topic in _WORKERS[account]:
        hosts = [node.name for node in topology.running(service) if runs(node.name, unit)]
        if hosts and unit in _SHARED:
            yield Callee(unit, "", topic)
        for host in hosts:
            name = f"{topology.stack.cloud}@{cinder_volume.backend(topology)}" if service is Service.VOLUME else host
            yield Callee(unit, host, f"{topic}.{name}")


def call(
    client: brokers.Client, broker: str, wanted: list[Callee], request: Mapping[str, object] = PING
) -> dict[tuple[str, str], Reply]:
    """The outcome of a call to each, by unit and host. The client's virtual host is also the workers' exchange."""
    replies: dict[Callee, Reply] = {}
    try:
        with client.channel(broker) as channel:
            replies |= dict(_without_reader(channel.connection, wanted))
            replies |= _ask(client, channel, [callee for callee in wanted if callee not in replies], request)
    except brokers.ERRORS as error:
        refusal = failure(error, client.timeout)
        replies = dict.fromkeys(wanted, Reply(f"cannot be called through RabbitMQ: {refusal.text}", refusal.reason))
    return {(callee.unit, callee.host): reply for callee, reply in replies.items()}


def _without_reader(connection: Any, wanted: list[Callee]) -> Iterator[tuple[Callee, Reply]]:
    channel = connection.channel()
    for callee in wanted:
        try:
            readers = channel.queue_declare(callee.queue, passive=True).consumer_count
        except amqp.NotFound:
            debug.handled()
            channel, readers = connection.channel(), 0
        if not readers:
            yield callee, Reply(f"does not read its queue {callee.queue}", Reason.NOT_REPORTING)


def _ask(
    client: brokers.Client, channel: Any, wanted: list[Callee], request: Mapping[str, object]
) -> Mapping[Callee, Reply]:
    inbox = f"halab-status-{secrets.token_hex(6)}"
    waiting = {secrets.token_hex(16): callee for callee in wanted}
    replies: dict[Callee, Reply] = {}

    def answered(message: Any) -> None:
        answer = json.loads(json.loads(message.body)["oslo.message"])
        if callee := waiting.pop(answer.get("_msg_id"), None):
            # To a ping, an error shows as much as a result.
            has_failed = answer.get("failure") and request is not PING
            refusal = f"fails {request['method']}"
            replies[callee] = Reply(refusal, Reason.REQUEST_FAILED) if has_failed else Reply("answers")

    def returned(error: object, exchange: str, queue: str, message: Any) -> None:
        callee = waiting.pop(message.correlation_id)
        replies[callee] = Reply(f"gets no calls: its queue {queue} is not bound to {exchange}", Reason.NOT_REPORTING)

    channel.queue_declare(inbox, exclusive=True, arguments={"x-queue-type": "classic"})
    channel.basic_consume(inbox, no_ack=True, callback=answered)
    channel.events["basic_return"].add(returned)
    for call_id, callee in list(waiting.items()):
        body = {**request, "args": {}, "_msg_id": call_id, "_reply_q": inbox}
        message = amqp.Message(
            json.dumps({"oslo.version": "2.0", "oslo.message": json.dumps(body)}),
            content_type="application/json",
            content_encoding="utf-8",
            correlation_id=call_id,
            expiration=f"{1000 * client.timeout:.0f}",
        )
        channel.basic_publish(message, exchange=client.virtual_host, routing_key=callee.queue, mandatory=True)
    deadline = time.monotonic() + client.timeout
    with debug.ignoring(TimeoutError):
        while waiting and (remaining := deadline - time.monotonic()) > 0:
            channel.connection.drain_events(timeout=remaining)
    silence = Reply(f"answers no call within {client.timeout:.0f} s", Reason.TIMEOUT)
    return replies | dict.fromkeys(waiting.values(), silence)
