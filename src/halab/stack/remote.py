"""SSH to a stack's nodes: one connection per node, reused and renewed, with every host key verified."""

from __future__ import annotations

import asyncio
import os
import socket
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import AbstractAsyncContextManager, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

import asyncssh
from asyncssh import SSHClientConnection as Ssh

from halab.components.recipe import PLAIN_CLIENTS
from halab.errors import HalabError
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

T = TypeVar("T")
#: Seconds for a login: an emulated guest that boots or recovers takes half a minute over the handshake.
LOGIN_TIMEOUT = 60.0


class RemoteError(HalabError):
    """A node that cannot be reached, or a script that failed there; `status` is its exit code, None if never run."""

    def __init__(self, node: str, message: str, status: int | None = None) -> None:
        super().__init__(f"{node}: {message}")
        self.node, self.status = node, status


@dataclass(frozen=True, slots=True)
class Outcome:
    """A script's exit code and output."""

    status: int
    stdout: str
    stderr: str


class Remote(AbstractAsyncContextManager["Remote"]):
    """`addresses`: node to IP. Every method raises RemoteError if the node cannot be reached within the timeout."""

    def __init__(self, addresses: Mapping[str, str], key: Path, known_hosts: Path) -> None:
        self._addresses, self._key, self._known_hosts = dict(addresses), key, known_hosts
        self._connections: dict[str, Ssh] = {}
        self._dialing: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._users: Counter[Ssh] = Counter()
        self._tunnels: set[asyncio.Task[None]] = set()

    @classmethod
    def of(cls, workspace: Workspace, keys: Keys | None = None) -> Remote:
        keys = keys or Keys.of(workspace)
        return cls({node.name: str(node.ip) for node in workspace.topology.nodes}, keys.client, keys.known_hosts)

    async def __aexit__(self, *error: object) -> None:
        connections = list(self._connections.values())
        self.reset()
        await asyncio.gather(*(connection.wait_closed() for connection in connections), return_exceptions=True)

    def reset(self) -> None:
        """Close all connections; the next request logs in again."""
        while self._connections:
            self._connections.popitem()[1].abort()

    def meet(self, addresses: Mapping[str, str]) -> None:
        """Add nodes."""
        self._addresses |= addresses

    async def run(self, node: str, script: str, *, timeout: float | None = None) -> str:
        """The stdout of a script that has to succeed."""
        return (await self.execute(node, script, timeout=timeout, check=True)).stdout

    async def dial(self, node: str, *, timeout: float | None = None) -> None:
        """Log in, unless there is a connection."""
        await self._within(node, self._connection(node), timeout)

    async def execute(
        self, node: str, script: str, *, timeout: float | None = None, check: bool = False, as_operator: bool = False
    ) -> Outcome:
        """Run `bash -s` as root with the script on stdin. With `check`, a failing script raises RemoteError.

        Only `as_operator` do the script's clients follow the node's proxy variables, ~/.my.cnf and their like.
        """
        prelude = "" if as_operator else PLAIN_CLIENTS
        done = await self._within(node, self._execute(node, prelude + script), timeout)
        if check and done.status:
            lines = (done.stderr.strip() or done.stdout.strip() or "no output").splitlines()
            raise RemoteError(node, f"exit {done.status}: {' | '.join(lines[-3:])}", done.status)
        return done

    async def tunnel(self, node: str, path: str, *, timeout: float | None = None) -> socket.socket:
        """A socket that is connected, as root, to the unix socket `path` of the node."""
        ssh, far = await self._within(node, self._open(node, lambda ssh: ssh.open_unix_connection(path)), timeout)
        ours, theirs = socket.socketpair()
        near = await asyncio.open_unix_connection(sock=ours)

        async def forward() -> None:
            with self._using(ssh):
                await asyncio.gather(_copy(near[0], far[1]), _copy(far[0], near[1]))

        self._tunnels.add(task := asyncio.create_task(forward()))
        task.add_done_callback(self._tunnels.discard)
        return theirs

    async def _within(self, node: str, request: Awaitable[T], timeout: float | None) -> T:
        try:
            return await asyncio.wait_for(request, timeout)
        except TimeoutError:
            self._retire(node)
            raise RemoteError(node, f"no answer within {timeout or LOGIN_TIMEOUT:.0f} s") from None
        except asyncio.CancelledError:
            self._retire(node)  # the caller may have given up because the connection is dead
            raise
        except (OSError, asyncssh.Error) as error:
            self._retire(node)
            raise RemoteError(node, f"ssh to {self._addresses[node]}: {_reason(error)}") from None

    async def _execute(self, node: str, script: str) -> Outcome:
        ssh, process = await self._open(node, lambda ssh: ssh.create_process("bash -s", errors="replace"))
        with self._using(ssh):
            stdout, stderr = await process.communicate(script)
        if process.exit_status is None:
            raise asyncssh.ConnectionLost("the connection was lost before the script ended")
        return Outcome(process.exit_status, str(stdout or ""), str(stderr or ""))

    async def _open(self, node: str, channel: Callable[[Ssh], Awaitable[T]]) -> tuple[Ssh, T]:
        """A reused connection may predate a reboot of the node, so a new one gets a second try."""
        while True:
            reused, ssh = node in self._connections, await self._connection(node)
            try:
                return ssh, await channel(ssh)
            except (OSError, asyncssh.Error):
                if not reused:
                    raise
                self._retire(node)

    async def _connection(self, node: str) -> Ssh:
        if node not in self._addresses:
            raise RemoteError(node, f"no such node; there are: {', '.join(self._addresses)}")
        async with self._dialing[node]:
            if node not in self._connections or self._connections[node].is_closed():
                self._connections[node] = await asyncssh.connect(
                    self._addresses[node],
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
            return self._connections[node]

    def _retire(self, node: str) -> None:
        """Later requests get a new connection. The old one stays open for the requests that still use it."""
        if (ssh := self._connections.pop(node, None)) and not self._users[ssh]:
            ssh.abort()

    @contextmanager
    def _using(self, ssh: Ssh) -> Iterator[None]:
        self._users[ssh] += 1
        try:
            yield
        finally:
            self._users -= Counter([ssh])
            if not self._users[ssh] and ssh not in self._connections.values():
                ssh.abort()


async def _copy(reader: Any, writer: Any) -> None:
    try:
        with suppress(OSError, asyncssh.Error):
            while data := await reader.read(65536):
                writer.write(data)
                await writer.drain()
    finally:
        writer.close()


def _reason(error: Exception) -> str:
    if isinstance(error, OSError) and error.errno:
        return os.strerror(error.errno)
    return (str(error) or type(error).__name__).splitlines()[0]
