"""`halab status` asks each Galera member for its state over HTTP, as HAProxy's health check does."""

from __future__ import annotations

from collections.abc import Awaitable

from halab.components.model.topology import Node
from halab.components.services.galera import CHECK_PORT
from halab.status.answers import Reply
from halab.status.polling import clients
from halab.status.polling.poll import Poll


def ask(poll: Poll, node: Node) -> Awaitable[Reply]:
    return clients.galera_check(str(node.ip), CHECK_PORT)
