"""SSH for many callers: one asyncio thread, one connection per endpoint, many sessions on it.

A handshake costs an emulated guest about a second of CPU, so a connection stays open until it has been idle for
IDLE seconds.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Coroutine, Mapping
from concurrent.futures import wait
from typing import Any

import asyncssh

from halab import debug
from halab.embedded.providers.command.endpoint import Endpoint, Patience
from halab.embedded.providers.command.login import Attempt, words
from halab.embedded.providers.command.output import Capture
from halab.embedded.providers.command.session import ENDING, Session, end, session_guard, start
from halab.provider import Call, ProviderError
from halab.transport.ssh_pool import Link, Pool

IDLE = 60.0
CLOSING = 60.0
POLL = 0.25


class Ssh:
    """The thread and its connections. The methods block and may be called from any thread; they raise ProviderError."""

    def __init__(self, idle: float = IDLE) -> None:
        asyncssh.set_log_level(logging.WARNING)  # it logs commands and environments at INFO
        self._pool = Pool(idle)
        self._start = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None

    def run(
        self,
        call: Call,
        endpoint: Endpoint,
        patience: Patience,
        command: str,
        *,
        capture: Capture,
        stdin: str = "",
        environment: Mapping[str, str] | None = None,
    ) -> int:
        """Run a command; its exit status. What it prints goes to `capture`.

        What a process that died left running there for the same URN is ended first.
        """
        attempt = Attempt(call, endpoint, patience)
        command = session_guard(call.urn) + command
        return self._wait(attempt, self._run(attempt, command, capture, stdin.encode(), environment or {}))

    def close(self) -> None:
        """Close every connection and end the thread."""
        with self._start:
            loop, thread = self._loop, self._thread
            self._loop = self._thread = None
        if loop is None or thread is None:
            return
        asyncio.run_coroutine_threadsafe(self._close_all(), loop).result(CLOSING)
        loop.call_soon_threadsafe(loop.stop)
        thread.join(CLOSING)
        loop.close()

    def _wait[T](self, attempt: Attempt, coroutine: Coroutine[Any, Any, T]) -> T:
        loop = self.start()
        future = asyncio.run_coroutine_threadsafe(_bounded(attempt, coroutine), loop)
        while not wait([future], timeout=POLL).done:
            if attempt.call.cancelled.is_set():
                loop.call_soon_threadsafe(attempt.cancel)
                wait([future], timeout=ENDING)
                raise attempt.unanswered("cancelled")
        return future.result()

    def start(self) -> asyncio.AbstractEventLoop:
        """Start the thread unless it runs. It connects from the network namespace of the thread that started it."""
        with self._start:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                self._thread = threading.Thread(target=self._loop.run_forever, name="halab-ssh", daemon=True)
                self._thread.start()
            return self._loop

    async def _run(
        self, attempt: Attempt, command: str, capture: Capture, stdin: bytes, environment: Mapping[str, str]
    ) -> int:
        while True:
            link, is_reused = await attempt.log_in(self._pool)
            try:
                async with link.sessions:
                    opened = await start(link.connection, command, capture, environment, reused=is_reused)
                    if opened is not None:
                        return await _finish(attempt, link, *opened, stdin)
                link.retire()  # It went away while idle, and nothing was started on it.
                attempt.connected = False
            finally:
                self._pool.release(link)

    async def _close_all(self) -> None:
        await self._pool.close()
        await asyncio.get_running_loop().shutdown_default_executor()


async def _finish(
    attempt: Attempt, link: Link, channel: asyncssh.SSHClientChannel[bytes], session: Session, stdin: bytes
) -> int:
    """Give a started command its input, and return its exit status."""
    try:
        if stdin:
            channel.write(stdin)
        channel.write_eof()
        await session.finished()
    except asyncio.CancelledError:
        await end(link.connection, channel, session)
        raise
    except asyncssh.Error, OSError:
        debug.handled()
        await session.finished()  # It ended without reading its input.
    finally:
        channel.close()
    if session.status is None:
        raise ProviderError(f"ssh {attempt.endpoint}: the connection was lost while the command ran")
    return session.status


async def _bounded[T](attempt: Attempt, coroutine: Coroutine[Any, Any, T]) -> T:
    attempt.task = asyncio.current_task()
    limit = asyncio.timeout(attempt.call.timeout)
    try:
        async with limit:
            return await coroutine
    except TimeoutError:
        if limit.expired():
            raise attempt.unanswered("timed out") from None
        raise
    except (asyncssh.Error, OSError) as error:
        raise ProviderError(f"ssh {attempt.endpoint}: {words(error)}") from error
