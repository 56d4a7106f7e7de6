"""Dials a node until it lets a step in, or the step's patience ends. A node that boots takes many attempts."""

from __future__ import annotations

import asyncio
import time
from dataclasses import dataclass, field
from typing import Any

import asyncssh

from halab.embedded.providers.command.endpoint import HANDSHAKE, Endpoint, Patience, options, tcp
from halab.host.waiting import Wait
from halab.provider import Call, ProviderError
from halab.transport.ssh_pool import Link, Pool

#: Seconds between dials: at first; at most while nothing accepts TCP; at most while sshd accepts it and then fails.
_FIRST_PAUSE = 0.1
_PAUSE_WHILE_SILENT = 1.0
_PAUSE_WHILE_ANSWERING = 5.0


@dataclass(slots=True)
class Attempt:
    """One step's way to its node. It remembers what was tried, for the error message."""

    call: Call
    endpoint: Endpoint
    patience: Patience
    started: float = field(default_factory=time.monotonic)
    dials: int = 0
    connected: bool = False
    last_error: str = "none"
    task: asyncio.Task[Any] | None = None
    #: When the last dial began, and whether the node accepted its TCP connection.
    _dialled_at: float = 0.0
    _was_accepted: bool = False

    def cancel(self) -> None:
        if self.task is not None:
            self.task.cancel()

    def unanswered(self, why: str) -> ProviderError:
        """The error for a step that has ended early: it `why` "timed out", "gave up" or was "cancelled"."""
        waited = time.monotonic() - self.started
        if self.connected:
            return ProviderError(f"ssh {self.endpoint}: the command did not end: {why} after {waited:.0f} s")
        return ProviderError(
            f"ssh {self.endpoint}: awaited an SSH login, {why} after {waited:.0f} s and {self.dials} "
            f"attempts, last error: {self.last_error}: see the node's console log"
        )

    async def log_in(self, pool: Pool) -> tuple[Link, bool]:
        """`Pool.acquire`, repeated after failures. Raises ProviderError when the patience ends, or for a bad key."""
        wait = Wait(f"an SSH login to {self.endpoint}")
        failures = 0
        pause = _FIRST_PAUSE
        while True:
            try:
                link, is_reused = await pool.acquire(self.endpoint, self._dial)
            except (asyncssh.Error, OSError, TimeoutError) as error:
                self.last_error = words(error)
            else:
                self.connected = True
                return link, is_reused
            failures += 1
            if 0 <= self.patience.errors < failures:
                raise self.unanswered("gave up")
            if failures.bit_count() == 1:  # the first, the second, the fourth, and so on
                self.call.log("debug", f"ssh {self.endpoint}: attempt {failures} failed: {self.last_error}")
            if self._was_accepted:
                await wait.again_async(self.last_error, pause=pause)
                pause = min(pause * 1.5, _PAUSE_WHILE_ANSWERING)
            else:
                # The time spent waiting for TCP counts as pause.
                await wait.again_async(self.last_error, pause=max(0.0, self._dialled_at + pause - time.monotonic()))
                pause = min(pause * 1.5, _PAUSE_WHILE_SILENT)

    async def _dial(self) -> asyncssh.SSHClientConnection:
        self.dials += 1
        self._dialled_at = time.monotonic()
        self._was_accepted = False
        settings = options(self.endpoint)
        async with asyncio.timeout(self.patience.dial or None):
            sock = await tcp(self.endpoint)
        self._was_accepted = True
        try:
            async with asyncio.timeout(HANDSHAKE):
                return await asyncssh.connect(self.endpoint.host, self.endpoint.port, sock=sock, **settings)
        except BaseException:
            sock.close()
            raise


def words(error: BaseException) -> str:
    """The error's message, or a description of its type if it has none."""
    if isinstance(error, TimeoutError) and not str(error):
        return "no answer in time"
    return str(error) or type(error).__name__
