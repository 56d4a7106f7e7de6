"""`halab status` sends a request to each memcached."""

from __future__ import annotations

from collections.abc import Awaitable

from halab.components.model.topology import Node
from halab.components.services.memcached import PORT
from halab.status.answers import Reply
from halab.status.polling import clients
from halab.status.polling.poll import Poll


def ask(poll: Poll, node: Node) -> Awaitable[Reply]:
    return clients.memcached(str(node.ip), PORT)
