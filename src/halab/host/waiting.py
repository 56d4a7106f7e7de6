"""The one way to wait for something by asking again. The debug log says what was awaited, and how the wait ended."""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from halab.debug import log

_INTERVAL = 0.02


class Wait:
    """Paces a loop that asks until it gets the answer that it wants, for at most `timeout` seconds:

    wait = Wait("a quorum", timeout=60, interval=0.5)
    while problems := ask():
        if not wait.again(problems):
            raise HalabError(...)
    """

    def __init__(self, awaited: str, timeout: float = math.inf, interval: float = _INTERVAL) -> None:
        self.awaited = awaited
        self.timeout = timeout
        self._interval = interval
        self._began = time.monotonic()
        self._last_seen: str | None = None

    @property
    def elapsed(self) -> float:
        return time.monotonic() - self._began

    def again(self, seen: object = "", *, pause: float | None = None) -> bool:
        """Sleep until the next attempt and return True, or return False if the time is up.

        `seen` is what the last attempt found. `pause` replaces the interval for this one sleep.
        """
        if not self._has_time(seen):
            return False
        time.sleep(self._interval if pause is None else pause)
        return True

    async def again_async(self, seen: object = "", *, pause: float | None = None) -> bool:
        """`again` for coroutines."""
        import asyncio  # Commands without an event loop start faster without it.

        if not self._has_time(seen):
            return False
        await asyncio.sleep(self._interval if pause is None else pause)
        return True

    def _has_time(self, seen: object) -> bool:
        """Logs the first attempt, each change of what was seen, and the timeout."""
        saw = f"; saw: {seen}" if seen else ""
        if self.elapsed >= self.timeout:
            log.debug("gave up on %s after %.1f s%s", self.awaited, self.elapsed, saw, stacklevel=3)
            return False
        if saw != self._last_seen:
            self._last_seen = saw
            log.debug("waiting for %s, %.1f of %g s%s", self.awaited, self.elapsed, self.timeout, saw, stacklevel=3)
        return True


def wait_for(
    condition: Callable[[], bool], timeout: float, interval: float = _INTERVAL, *, awaited: str = "a condition"
) -> bool:
    """Whether the condition holds within `timeout` seconds. It is evaluated every `interval` seconds."""
    wait = Wait(awaited, timeout, interval)
    while not condition():
        if not wait.again():
            return False
    return True
