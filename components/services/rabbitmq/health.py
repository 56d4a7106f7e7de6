"""`halab status` publishes a message through each RabbitMQ member."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable

from halab.components.model.topology import Node
from halab.status.answers import Reply
from halab.status.polling.poll import Poll


def ask(poll: Poll, node: Node) -> Awaitable[Reply]:
    return asyncio.to_thread(poll.broker.publish, str(node.ip))
