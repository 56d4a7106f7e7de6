"""`status` requests the health check of each node's object server."""

from __future__ import annotations

from collections.abc import Awaitable

from halab.components.model.topology import Node
from halab.components.services.openstack import CHECK_PATH
from halab.components.services.swift_storage import PORTS
from halab.status.answers import Reply
from halab.status.polling import clients
from halab.status.polling.poll import Poll


def ask(poll: Poll, node: Node) -> Awaitable[Reply]:
    return clients.page(str(node.ip), PORTS["object"], CHECK_PATH)
