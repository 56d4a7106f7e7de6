"""`status` fetches the login page from each node, with the headers that HAProxy would send."""

from __future__ import annotations

from collections.abc import Awaitable

from halab.components.model.topology import Node
from halab.components.services.horizon import HORIZON, LOGIN, SERVICE
from halab.status.answers import Reply
from halab.status.polling import clients
from halab.status.polling.poll import Poll


def ask(poll: Poll, node: Node) -> Awaitable[Reply]:
    headers = {"Host": poll.topology.endpoint_host(SERVICE), "X-Forwarded-Proto": "https"}
    return clients.page(str(node.ip), HORIZON.port, LOGIN, headers)
