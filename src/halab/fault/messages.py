"""A client of RabbitMQ that numbers its messages and sends each once, and the count of what became of them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import count, cycle

import amqp  # type: ignore[import-untyped]

from halab.components.topology import Node
from halab.errors import HalabError
from halab.fault.probe import reason
from halab.verify.checks.messaging import USER, connect
from halab.verify.report import Finding

_QUEUE = "halab-fault"
CHECK = "rabbitmq: every message sent once is delivered once"
_ERRORS = (OSError, amqp.AMQPError)


class Messages:
    """A probe: a message into a quorum queue, until RabbitMQ confirms it; after a failure through the next member."""

    def __init__(self, members: Sequence[Node], password: str, limit: float) -> None:
        """Begins with an empty queue. Raises HalabError."""
        self._members, self._password, self._limit = cycle(members), password, limit
        self._numbers, self._confirmed = count(), list[int]()
        self._channel: amqp.Channel | None = None
        try:
            with connect(members[0], USER, password) as connection:
                channel = connection.channel()
                channel.queue_delete(_QUEUE)
                channel.queue_declare(_QUEUE, durable=True, auto_delete=False, arguments={"x-queue-type": "quorum"})
        except _ERRORS as error:
            raise HalabError(f"no queue on {members[0].name} before the fault: {error}; see ./halab status") from None

    def ask(self) -> None:
        number = next(self._numbers)
        try:
            if self._channel is None:
                self._channel = connect(next(self._members), USER, self._password, limit=self._limit).channel()
            # Without `mandatory` a member that does not know the queue would confirm what it drops.
            self._channel.basic_publish_confirm(
                amqp.Message(str(number), delivery_mode=2), routing_key=_QUEUE, mandatory=True, timeout=self._limit
            )
        except Exception:
            self._drop()
            raise
        self._confirmed.append(number)

    def _drop(self) -> None:
        channel, self._channel = self._channel, None
        if channel is not None and channel.connection is not None:
            with suppress(*_ERRORS):
                channel.connection.collect()

    def collect(self, members: Sequence[Node]) -> Finding:
        """Read the queue to its end, a share through each of today's members, and delete it."""
        self._drop()
        delivered: list[int] = []
        try:
            for turn, member in enumerate(members, start=1):
                last = turn == len(members)
                with connect(member, USER, self._password) as connection:
                    channel, share = connection.channel(), turn * len(self._confirmed) // len(members)
                    while (last or len(delivered) < share) and (message := channel.basic_get(_QUEUE, no_ack=True)):
                        delivered.append(int(message.body))
                    if last:
                        channel.queue_delete(_QUEUE)
        except _ERRORS as error:
            return Finding(CHECK, False, f"messages cannot be read through {member.name}: {reason(error)}")
        return counted(self._confirmed, delivered)


def counted(confirmed: Sequence[int], delivered: Iterable[int]) -> Finding:
    """A message that was not confirmed may arrive or not, but not twice."""
    times = Counter(delivered)
    lost, repeated = sum(not times[number] for number in confirmed), sum(often > 1 for often in times.values())
    return Finding(CHECK, not lost + repeated, f"{len(confirmed)} messages confirmed, {lost} lost, {repeated} repeated")
