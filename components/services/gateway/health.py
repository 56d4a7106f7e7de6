"""`halab status` has each gateway resolve its own name and the names of the VIPs."""

from __future__ import annotations

from collections.abc import Awaitable

from halab.components.model.topology import Node, Vip
from halab.status.answers import Reply
from halab.status.polling import clients
from halab.status.polling.poll import Poll


def ask(poll: Poll, node: Node) -> Awaitable[Reply]:
    named: list[Node | Vip] = [node, *poll.topology.vips]
    addresses = {f"{each.name}.{poll.topology.domain}": str(each.ip) for each in named}
    return clients.dns(str(node.ip), 53, addresses)
