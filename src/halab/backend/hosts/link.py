"""A lasting connection to a lab host's libvirtd. Repeated polls wait for an absent host only once."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future
from functools import cache
from typing import Any

from halab import children, debug
from halab.embedded.providers.libvirt.host import Host, api
from halab.provider import ProviderError

#: Seconds for an answer, the login included.
_TIMEOUT = 20.0


class Link:
    def __init__(self, uri: str) -> None:
        self._host = Host(uri)
        self._retry: Future[Any] | None = None

    def read[T](self, request: Callable[[Any], T]) -> T | None:
        """Call `request` with the libvirt connection, and return its result. Returns None if the host does not answer.

        After such a failure, calls return None at once until a retry in the background has succeeded.
        """
        if self._retry is not None:
            if not self._retry.done():
                return None
            if self._retry.exception():
                self._retry = children.in_thread(lambda: self._ask(request))
                return None
        attempt = children.in_thread(lambda: self._ask(request))
        try:
            answer = attempt.result(_TIMEOUT)
        except TimeoutError, ProviderError, api().libvirtError:
            debug.handled()
            self._retry = attempt
            return None
        self._retry = None
        return answer

    def _ask[T](self, request: Callable[[Any], T]) -> T:
        """Tries twice, because only a failed request reveals that an idle connection has ended."""
        try:
            return request(self._host.connection())
        except api().libvirtError:
            debug.handled()
            return request(self._host.connection())


@cache
def to(uri: str) -> Link:
    return Link(uri)
