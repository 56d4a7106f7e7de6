"""`status` fetches the console's page from each node."""

from __future__ import annotations

from collections.abc import Awaitable

from halab.components.model.topology import Node
from halab.components.services.nova_novncproxy import PORT
from halab.status.answers import Reply
from halab.status.polling import clients
from halab.status.polling.poll import Poll


def ask(poll: Poll, node: Node) -> Awaitable[Reply]:
    return clients.page(str(node.ip), PORT, "/vnc_lite.html")
