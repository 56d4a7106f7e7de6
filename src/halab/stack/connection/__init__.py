"""The connection to a running cloud: its backend, its network namespace and its SSH pool, usable from any thread."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Callable, Coroutine
from concurrent.futures import CancelledError
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from halab import debug
from halab.backend.hypervisor import Paths
from halab.backend.interface import Backend
from halab.components.model.topology import Topology
from halab.errors import HalabError, RefusedError
from halab.stack import destroyed, hypervisors
from halab.stack.keys import Keys
from halab.stack.record import STOPPED
from halab.stack.workspace import Workspace

#: Seconds that an interrupted coroutine has to clean up.
_GRACE = 30.0


def running(workspace: Workspace) -> Backend:
    """The backend of a cloud that is up. Raises RefusedError for any other, with the command that helps."""
    stack = workspace.stack
    record = workspace.record()
    if destroyed.is_destroyed(workspace):
        raise RefusedError(f"{stack}: {destroyed.advice(stack)}")
    if record is None or not record.hypervisor:
        raise RefusedError(f"{stack}: not up (nothing recorded in {workspace.record_file}); run ./halab up")
    refuse_stopped(workspace.paths)
    if os.path.exists(workspace.paths.leaving):
        raise RefusedError(
            f"{stack}: down except on hosts that were absent; ./halab down --stack {stack} finishes that"
        )
    backend = hypervisors.recorded(workspace)
    backend.require_reachable()
    return backend


def refuse_stopped(paths: Paths) -> None:
    if os.path.exists(paths.root / STOPPED):
        raise RefusedError(f"{paths.stack}: stopped, with its data; ./halab up --stack {paths.stack} starts it")


def connected[T](workspace: Workspace, work: Callable[[Connection], Coroutine[Any, Any, T]]) -> T:
    """Run a coroutine on a new connection. Raises RefusedError for a stack that is not up."""
    with Connection(workspace) as connection:
        return connection.wait(work(connection))


class Stamps(NamedTuple):
    """When two of a stack's files were last written, in nanoseconds; 0 for a missing file."""

    keys: int
    description: int


def stamps(workspace: Workspace) -> Stamps:
    """When the keys and the description were last written. A restore changes the first, and every `up` the second."""
    return Stamps(_modified(workspace.paths.keys / "seed.json"), _modified(workspace.description))


def _modified(file: Path) -> int:
    return file.stat().st_mtime_ns if os.path.exists(file) else 0


class Connection(AbstractContextManager["Connection"]):
    """A connection to one cloud. Its event loop runs in a thread of its own, in the cloud's network namespace."""

    def __init__(self, workspace: Workspace) -> None:
        """Raises RefusedError for a stack that is not up."""
        from halab.stack.connection.remote import Remote  # asyncssh is slow to import

        self.backend = running(workspace)
        self.workspace = workspace
        self.kind = self.backend.kind
        self.power = self.backend.power
        self._stamps = stamps(workspace)
        self.keys = Keys.of(workspace)
        self.remote = Remote.of(workspace.topology, self.keys)
        self._namespace = self.backend.open_network()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name=f"halab {workspace.stack}", daemon=True)
        with self.inside():
            self._thread.start()

    @property
    def topology(self) -> Topology:
        return self.workspace.topology

    @property
    def obsolete(self) -> bool:
        """Whether it is closed, or the cloud was taken down or its hypervisor restarted since it was opened."""
        return self._loop.is_closed() or not stamps(self.workspace).keys or self._namespace.is_abandoned

    def inside(self) -> AbstractContextManager[None]:
        """Within the block, the calling thread reaches the cloud's addresses."""
        self._require_open()
        return self._namespace.entered()

    def wait[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine on the connection's event loop, which owns `remote`. Ctrl-C cancels it."""
        self._require_open()
        if threading.current_thread() is self._thread:
            raise HalabError(f"{self.workspace.stack}: a progress callback cannot use the cloud")
        ended = threading.Event()

        async def run() -> T:
            try:
                return await coroutine
            finally:
                ended.set()

        future = asyncio.run_coroutine_threadsafe(run(), self._loop)
        try:
            return future.result()
        except CancelledError:
            raise HalabError(f"{self.workspace.stack}: the connection was closed during a request") from None
        finally:
            if future.cancel():
                ended.wait(_GRACE)

    def refresh(self) -> None:
        """Follow an `up` that added or removed nodes, and a restore, after which the cloud may have other keys."""
        current = stamps(self.workspace)
        if current == self._stamps:
            return
        self.workspace = self.workspace.as_deployed()
        self.backend = replace(self.backend, topology=self.topology)
        self.power = self.backend.power
        self.keys = Keys.of(self.workspace)
        self.remote.meet(self.topology)
        if current.keys != self._stamps.keys:
            self._loop.call_soon_threadsafe(self.remote.reset)
        self._stamps = current

    def close(self) -> None:
        if self._loop.is_closed():
            return
        self.wait(self._disconnect())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
        self._namespace.close()

    def __exit__(self, *error: object) -> None:
        self.close()

    def _require_open(self) -> None:
        if self._loop.is_closed():
            raise HalabError(f"{self.workspace.stack}: the connection is closed")

    async def _disconnect(self) -> None:
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        for task in tasks:
            task.cancel()
        debug.handled_among(await asyncio.gather(*tasks, return_exceptions=True))
        await self.remote.__aexit__()
