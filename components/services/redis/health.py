"""`halab status` asks the Redis server and the sentinel on each node."""

from __future__ import annotations

from collections.abc import Awaitable

from halab.components.model.topology import Node
from halab.components.services.redis import PASSWORD, PORT, SENTINEL_PORT
from halab.status.answers import Reply
from halab.status.polling import clients
from halab.status.polling.poll import Poll


def ask(poll: Poll, node: Node) -> Awaitable[Reply]:
    password = poll.keys.secrets.value(PASSWORD)
    return clients.redis(str(node.ip), PORT, SENTINEL_PORT, password, poll.topology.stack.cloud)
