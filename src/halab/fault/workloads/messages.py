"""A client of RabbitMQ that numbers its messages and sends each once."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import amqp  # type: ignore[import-untyped]

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.components.model import topology
from halab.components.variant import Service
from halab.errors import HalabError, RefusedError
from halab.fault.runner import Workload, reason
from halab.fault.workloads.pool import Pool
from halab.verify.checks.messaging import SECRET, USER, connect

_QUEUE = "halab-fault"


def brokers(cloud: Cloud, first: Node | None) -> list[topology.Node]:
    """RabbitMQ's members, beginning with `first`."""
    members = cloud.topology.voters(Service.RABBITMQ)
    if first and first.name not in (names := [member.name for member in members]):
        raise RefusedError(f"broker: {first.name!r}: RabbitMQ's members are {', '.join(names)}")
    return sorted(members, key=lambda member: first is None or member.name != first.name)


@contextmanager
def channel(cloud: Cloud, member: topology.Node) -> Iterator[amqp.Channel]:
    """Raises HalabError."""
    try:
        with connect(member, USER, cloud.connection.keys.secrets.value(SECRET)) as connection:
            yield connection.channel()
    except (OSError, amqp.AMQPError) as error:
        raise HalabError(f"RabbitMQ on {member.name}: {reason(error)}; see ./halab status") from None


class Messages(Workload):
    """Each request publishes its number to a quorum queue and waits for the confirmation.

    The queue's leader and the first connection are on `broker`; after a failure the next member is used. The final read
    is the list of delivered numbers. See `checkers.delivered_once`.
    """

    interval, timeout, costly = 0.1, 2.0, True
    needs = (Service.RABBITMQ,)

    def __init__(self, broker: Node | None = None) -> None:
        self._broker, self._turn = broker, 0

    def setup(self, cloud: Cloud) -> None:
        self._cloud, self._timeout, self._members = cloud, self.pace(cloud).timeout, brokers(cloud, self._broker)
        password = cloud.connection.keys.secrets.value(SECRET)
        self._pools = [
            Pool(
                lambda member=member: connect(member, USER, password, limit=self._timeout).channel(),  # type: ignore[misc]
                lambda opened: opened.connection.collect(),
            )
            for member in self._members
        ]
        with channel(cloud, self._members[0]) as opened:
            opened.queue_delete(_QUEUE)
            opened.queue_declare(_QUEUE, durable=True, auto_delete=False, arguments={"x-queue-type": "quorum"})

    def invoke(self, n: int) -> int:
        turn = self._turn
        try:
            with self._pools[turn % len(self._pools)].lend() as opened:
                # Without `mandatory`, a member that does not know the queue would confirm what it drops.
                message = amqp.Message(str(n), delivery_mode=2)
                opened.basic_publish_confirm(message, routing_key=_QUEUE, mandatory=True, timeout=self._timeout)
        except Exception:
            self._turn = max(self._turn, turn + 1)
            raise
        return n

    def final_read(self) -> list[int]:
        """Every member that the cloud has now delivers a share."""
        delivered: list[int] = []
        members = brokers(self._cloud, None)
        for left, member in reversed(list(enumerate(members, start=1))):
            with channel(self._cloud, member) as opened:
                share = len(delivered) + opened.queue_declare(_QUEUE, passive=True).message_count // left
                while (left == 1 or len(delivered) < share) and (message := opened.basic_get(_QUEUE, no_ack=True)):
                    delivered.append(int(message.body))
        return delivered

    def teardown(self) -> None:
        for pool in self._pools:
            pool.clear()
        with channel(self._cloud, brokers(self._cloud, None)[0]) as opened:
            opened.queue_delete(_QUEUE)
