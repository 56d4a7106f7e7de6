"""Connects to a member of RabbitMQ, for the checks and workloads that speak AMQP."""

from __future__ import annotations

import amqp  # type: ignore[import-untyped]

from halab.components.model.topology import Node
from halab.components.services.messaging import PORT

#: The RabbitMQ user that only the operator and this verification use.
USER = "halab"
SECRET = "RABBITMQ_HALAB"


def connect(node: Node, user: str, password: str, host: str = "/", limit: float = 30) -> amqp.Connection:
    """Connect to one member. `host` is the virtual host, and `limit` the timeout of each request."""
    connection = amqp.Connection(
        host=f"{node.ip}:{PORT}",
        userid=user,
        password=password,
        virtual_host=host,
        connect_timeout=limit,
        read_timeout=limit,
        write_timeout=limit,
    )
    connection.connect()
    return connection
