"""Requests to RabbitMQ's members. They block, and leave no queue or message behind."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterator, Mapping, Set
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Any

import amqp  # type: ignore[import-untyped]

from halab.debug import ignoring
from halab.status.answers import Reply
from halab.status.model import Reason
from halab.status.polling.clients import RequestError, failure

ERRORS = (OSError, RequestError, amqp.AMQPError, amqp.exceptions.MessageNacked)
#: Seconds after which a member that only lagged knows of another member's new queue.
_LAG = 0.5


@dataclass(frozen=True, slots=True)
class Client:
    """`timeout`: seconds for each answer."""

    port: int
    user: str
    password: str = field(repr=False)
    timeout: float
    virtual_host: str = "/"

    def publish(self, host: str) -> Reply:
        """Publishes a confirmed message that no queue receives."""
        try:
            with self.channel(host) as channel:
                self._send(channel, "halab-status", "1")
        except ERRORS as error:
            return failure(error, self.timeout)
        return Reply("publishes")

    def cut_off(self, hosts: Mapping[str, str]) -> dict[str, Reply]:
        """The members, of these by name, that do not exchange messages with the others.

        After a partition the members can be connected again, and yet each side knows only its own new queues.
        """
        queues = {member: f"halab-status-{secrets.token_hex(6)}" for member in hosts}
        senders: dict[str, set[str]] = {member: {member} for member in hosts}
        try:
            with ExitStack() as opened:
                channels = {}
                for asked, host in hosts.items():
                    channels[asked] = opened.enter_context(self.channel(host))
                    channels[asked].queue_declare(queues[asked], exclusive=True, arguments={"x-queue-type": "classic"})
                for pause in (0.0, _LAG):
                    if not split(senders):
                        break
                    time.sleep(pause)
                    for asked, channel in channels.items():
                        for receiver in hosts.keys() - {asked}:
                            self._send(channel, queues[receiver], asked)
                    for asked, channel in channels.items():
                        senders[asked].update(_received(channel, queues[asked]))
        except ERRORS as error:
            return {asked: failure(error, self.timeout)}
        return split(senders)

    def _send(self, channel: Any, queue: str, body: str) -> None:
        channel.basic_publish_confirm(amqp.Message(body), routing_key=queue, timeout=self.timeout)

    @contextmanager
    def channel(self, host: str) -> Iterator[Any]:
        """A channel on a new connection to that member. Raises one of ERRORS."""
        # RabbitMQ does not read from a blocked connection: only a failed heartbeat tells it that the client has gone.
        connection = amqp.Connection(
            f"{host}:{self.port}",
            self.user,
            self.password,
            virtual_host=self.virtual_host,
            connect_timeout=self.timeout,
            heartbeat=60,
        )
        connection.on_blocked = _blocked
        try:
            connection.connect()
            connection.transport.sock.settimeout(self.timeout)
            yield connection.channel()
            connection.close()
        finally:
            with ignoring(OSError):
                connection.collect()


def _blocked(_: str) -> None:
    raise RequestError(Reply("a memory or disk alarm blocks publishers", Reason.ALARM))


def _received(channel: Any, queue: str) -> Iterator[str]:
    while message := channel.basic_get(queue, no_ack=True):
        yield message.body


def split(senders: Mapping[str, Set[str]]) -> dict[str, Reply]:
    """The members on the smallest side of a split. `senders`: by member, those whose message it has received."""
    unreached = {
        member: [other for other in senders if other not in senders[member] or member not in senders[other]]
        for member in senders
    }
    most = max(map(len, unreached.values()))
    return {
        member: Reply(f"split: it exchanges no messages with {' and '.join(others)}", Reason.SPLIT)
        for member, others in unreached.items()
        if others and len(others) == most
    }
