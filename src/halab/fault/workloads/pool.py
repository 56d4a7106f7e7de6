"""Connections that overlapping requests share."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from halab.debug import ignoring
from halab.fault.runner import FailedError, reason

_IDLE = 2


class Pool[T]:
    """`drop` closes a connection without waiting for its peer. After an error, the idle connections go too."""

    def __init__(self, connect: Callable[[], T], drop: Callable[[T], object]) -> None:
        self._connect, self._drop, self._idle, self._lock = connect, drop, list[T](), threading.Lock()

    @contextmanager
    def lend(self) -> Iterator[T]:
        """Raises FailedError if no connection can be made."""
        with self._lock:
            idle = self._idle.pop() if self._idle else None
        try:
            connection = self._connect() if idle is None else idle
        except Exception as error:
            raise FailedError(f"no connection: {reason(error)}") from None
        keep = 0
        try:
            yield connection
            keep = _IDLE
        finally:
            with self._lock:
                self._idle.append(connection)
            self.clear(keep)

    def clear(self, keep: int = 0) -> None:
        with self._lock:
            surplus, self._idle = self._idle[keep:], self._idle[:keep]
        for connection in surplus:
            with ignoring(Exception):
                self._drop(connection)
