"""Runs scripts on a cloud's nodes over SSH, with every host key verified."""

from __future__ import annotations

import asyncio
import os
import socket
from collections.abc import Awaitable, Callable, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

lazy import asyncssh
lazy from asyncssh import SSHClientConnection

from halab import debug
from halab.components.model.topology import Topology
from halab.components.recipes.recipe import PLAIN_CLIENTS
from halab.errors import HalabError
from halab.stack.keys import Keys
from halab.transport.ssh_pool import Link, Pool

#: Seconds for a login: an emulated guest that boots or recovers takes half a minute over the handshake.
LOGIN_TIMEOUT = 60.0
_BLOCK = 1 << 16


class RemoteError(HalabError):
    """A node cannot be reached, or a script has failed there.

    `reason` is the message without the node's name. `status` is the script's exit code, if it ran.
    """

    def __init__(self, node: str, message: str, status: int | None = None) -> None:
        super().__init__(f"{node}: {message}")
        self.node = node
        self.reason: str = message
        self.status = status


@dataclass(frozen=True, slots=True)
class ScriptResult:
    """A script's exit code and output."""

    status: int
    stdout: str
    stderr: str


class Remote(AbstractAsyncContextManager["Remote"]):
    """The SSH connections to a cloud's nodes. A request raises RemoteError if its node does not answer in time."""

    def __init__(self, addresses: Mapping[str, str], key: Path, known_hosts: Path) -> None:
        """`addresses` has the IP address of each node."""
        self._addresses = dict(addresses)
        self._key = key
        self._known_hosts = known_hosts
        # This loads asyncssh, which would otherwise use up some of the first request's timeout.
        self._connect = asyncssh.connect
        self._pool = Pool()
        self._tunnels: set[asyncio.Task[None]] = set()

    @classmethod
    def of(cls, topology: Topology, keys: Keys) -> Remote:
        return cls(_addresses(topology), keys.client, keys.known_hosts)

    async def __aexit__(self, *error: object) -> None:
        await self._pool.close()

    def reset(self) -> None:
        """Close all connections; the next request logs in again."""
        self._pool.reset()

    def meet(self, topology: Topology) -> None:
        """Learn the addresses of nodes that were added."""
        self._addresses |= _addresses(topology)

    async def run(self, node: str, script: str, *, timeout: float | None = None) -> str:
        """The stdout of a script that has to succeed."""
        result = await self.execute(node, script, timeout=timeout, check=True)
        return result.stdout

    async def dial(self, node: str, *, timeout: float | None = None) -> None:
        """Log in, unless there is a connection already."""
        link, _ = await self._within(node, self._acquire(node), timeout)
        self._pool.release(link)

    async def execute(
        self, node: str, script: str, *, timeout: float | None = None, check: bool = False, as_operator: bool = False
    ) -> ScriptResult:
        """Run `bash -s` as root with the script on stdin. With `check`, a failing script raises RemoteError.

        Normally the clients in the script ignore the node's proxy variables and files like ~/.my.cnf. With
        `as_operator` they use them.
        """
        prelude = "" if as_operator else PLAIN_CLIENTS
        result = await self._within(node, self._execute(node, prelude + script), timeout)
        debug.log.debug("ran a script on %s: exit code %d", node, result.status)
        if check and result.status:
            lines = (result.stderr.strip() or result.stdout.strip() or "no output").splitlines()
            raise RemoteError(node, f"exit {result.status}: {' | '.join(lines[-3:])}", result.status)
        return result

    async def tunnel(self, node: str, path: str, *, timeout: float | None = None) -> socket.socket:
        """A socket that is connected, as root, to the unix socket `path` of the node."""
        opening = self._open(node, lambda connection: connection.open_unix_connection(path))
        link, (node_reader, node_writer) = await self._within(node, opening, timeout)
        own_end, callers_end = socket.socketpair()

        async def forward() -> None:
            try:
                local_reader, local_writer = await asyncio.open_unix_connection(sock=own_end)
                await asyncio.gather(_copy(local_reader, node_writer), _copy(node_reader, local_writer))
            finally:
                self._pool.release(link)

        task = asyncio.create_task(forward())
        self._tunnels.add(task)
        task.add_done_callback(self._tunnels.discard)
        return callers_end

    async def _within[T](self, node: str, request: Awaitable[T], timeout: float | None) -> T:
        """The request's result. After any failure the node's connection is suspect, and is not used again."""
        try:
            return await asyncio.wait_for(request, timeout)
        except TimeoutError:
            self._pool.retire(node)
            raise RemoteError(node, f"no answer within {timeout or LOGIN_TIMEOUT:.0f} s") from None
        except asyncio.CancelledError:
            self._pool.retire(node)  # The caller may have given up because the connection is dead.
            raise
        except (OSError, asyncssh.Error) as error:
            self._pool.retire(node)
            raise RemoteError(node, f"ssh to {self._addresses[node]}: {_reason(error)}") from None

    async def _execute(self, node: str, script: str) -> ScriptResult:
        link, process = await self._open(node, lambda ssh: ssh.create_process("bash -s", errors="replace"))
        try:
            stdout, stderr = await process.communicate(script)
        finally:
            self._pool.release(link)
        if process.exit_status is None:
            raise asyncssh.ConnectionLost("the connection was lost before the script ended")
        return ScriptResult(process.exit_status, str(stdout or ""), str(stderr or ""))

    async def _open[T](self, node: str, open_channel: Callable[[SSHClientConnection], Awaitable[T]]) -> tuple[Link, T]:
        """A new channel and its link, which the caller releases.

        A reused connection may be from before a reboot of the node, so after a failure a new one is tried.
        """
        while True:
            link, is_reused = await self._acquire(node)
            try:
                return link, await open_channel(link.connection)
            except BaseException as error:
                self._pool.release(link)
                if not (is_reused and isinstance(error, OSError | asyncssh.Error)):
                    raise
                debug.handled()
                link.retire()

    async def _acquire(self, node: str) -> tuple[Link, bool]:
        if node not in self._addresses:
            raise RemoteError(node, f"no such node; there are: {', '.join(self._addresses)}")
        return await self._pool.acquire(node, partial(self._dial, self._addresses[node]))

    async def _dial(self, address: str) -> SSHClientConnection:
        return await self._connect(
            address,
            username="root",
            client_keys=[str(self._key)],
            known_hosts=str(self._known_hosts),
            agent_path=None,
            config=None,
            connect_timeout=LOGIN_TIMEOUT,
            login_timeout=LOGIN_TIMEOUT,
            keepalive_interval=5,
            keepalive_count_max=3,
        )


def _addresses(topology: Topology) -> dict[str, str]:
    return {node.name: str(node.ip) for node in topology.nodes}


async def _copy(reader: Any, writer: Any) -> None:
    try:
        with debug.ignoring(OSError, asyncssh.Error):
            while block := await reader.read(_BLOCK):
                writer.write(block)
                await writer.drain()
    finally:
        writer.close()


def _reason(error: Exception) -> str:
    if isinstance(error, OSError) and error.errno:
        return os.strerror(error.errno)
    return (str(error) or type(error).__name__).splitlines()[0]
