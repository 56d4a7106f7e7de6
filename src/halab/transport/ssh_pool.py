"""The one pool of SSH connections, for the engine's steps and for halab's own requests to the nodes.

It keeps one connection for each target, and counts who uses it. Its callers say how to dial, and when a connection is
suspect. A pool belongs to one event loop.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Hashable

lazy from asyncssh import SSHClientConnection

from halab import debug

#: Below sshd's MaxSessions of 10.
_SESSIONS = 8


class Link:
    """A connection in the pool."""

    def __init__(self, connection: SSHClientConnection) -> None:
        self.connection = connection
        #: For callers that may open more sessions at once than sshd allows.
        self.sessions = asyncio.Semaphore(_SESSIONS)
        self.users = 0
        self.is_retired = False
        self.idle_timer: asyncio.TimerHandle | None = None

    @property
    def is_usable(self) -> bool:
        return not self.is_retired and not self.connection.is_closed()

    def retire(self) -> None:
        """Later requests get a new connection. This one stays open for those that still use it."""
        self.is_retired = True
        if not self.users:
            self.connection.abort()


class Pool:
    def __init__(self, idle: float | None = None) -> None:
        """A connection that nobody has used for `idle` seconds is closed. With None it stays open."""
        self._idle = idle
        self._links: dict[Hashable, Link] = {}
        self._dialling: defaultdict[Hashable, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def acquire(self, target: Hashable, dial: Callable[[], Awaitable[SSHClientConnection]]) -> tuple[Link, bool]:
        """The target's connection, and whether it existed before. The caller must `release` it.

        If there is no usable one, this calls `dial` once, and raises what that raises.
        """
        async with self._dialling[target]:
            link = self._links.get(target)
            is_reused = link is not None and link.is_usable
            if link is None or not is_reused:
                debug.log.debug("dialling %s", target)
                link = self._links[target] = Link(await dial())
            link.users += 1
            if link.idle_timer:
                link.idle_timer.cancel()
            return link, is_reused

    def release(self, link: Link) -> None:
        link.users -= 1
        if link.users:
            return
        if not link.is_usable:
            link.connection.abort()
        elif self._idle is not None:
            link.idle_timer = asyncio.get_running_loop().call_later(self._idle, _close_idle, link)

    def retire(self, target: Hashable) -> None:
        """Retire the target's connection, if it has one."""
        if link := self._links.pop(target, None):
            link.retire()

    def reset(self) -> None:
        """Cut all connections, also those in use."""
        while self._links:
            _, link = self._links.popitem()
            link.is_retired = True
            link.connection.abort()

    async def close(self) -> None:
        """`reset`, and wait until the connections have ended."""
        connections = [link.connection for link in self._links.values()]
        self.reset()
        closings = (connection.wait_closed() for connection in connections)
        debug.handled_among(await asyncio.gather(*closings, return_exceptions=True))


def _close_idle(link: Link) -> None:
    link.is_retired = True
    link.connection.close()
