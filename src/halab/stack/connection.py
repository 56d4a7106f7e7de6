"""The connection to a running cloud: its network namespace, one SSH pool and its hypervisor, usable from any thread.

A cloud on the embedded hypervisor has a network namespace of its own, and two clouds may use the same addresses.
setns(2) moves a single thread. A socket stays in the namespace in which it was created, and threads and processes
start in the namespace of the thread that starts them.
"""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import CancelledError
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from typing import Any, TypeVar

from halab.components.topology import Topology
from halab.embedded.hypervisor import Hypervisor, namespaces
from halab.errors import HalabError, RefusedError
from halab.stack import destroyed, nodes
from halab.stack.claims import EMBEDDED
from halab.stack.keys import Keys
from halab.stack.power import Power
from halab.stack.record import LEAVING, STOPPED
from halab.stack.workspace import Record, Workspace

_T = TypeVar("_T")
#: Seconds that an interrupted coroutine has to clean up.
_GRACE = 30.0


def running(workspace: Workspace) -> Hypervisor | None:
    """The stack's embedded hypervisor, None if it is on another one. Raises RefusedError for a stack that is not up."""
    stack, record = workspace.stack, workspace.record()
    if destroyed.is_destroyed(workspace):
        raise RefusedError(f"{stack}: {destroyed.advice(stack)}")
    if record is None or not record.hypervisor:
        raise RefusedError(f"{stack}: not up (nothing recorded in {workspace.record_file}); run ./halab up")
    refuse_stopped(workspace)
    if os.path.exists(workspace.paths.root / LEAVING):
        raise RefusedError(
            f"{stack}: down except on hosts that were absent; ./halab down --stack {stack} finishes that"
        )
    if record.hypervisor != EMBEDDED:
        return None
    if os.geteuid() != 0:
        raise RefusedError(f"{stack}: it runs on the embedded hypervisor, which only root can enter")
    hypervisor = Hypervisor(stack, workspace.state)
    if not any(process.role == "holder" for process in hypervisor.processes()):
        raise RefusedError(f"{stack}: its hypervisor does not run (was this host rebooted?); ./halab up starts it")
    return hypervisor


def refuse_stopped(workspace: Workspace) -> None:
    if os.path.exists(workspace.paths.root / STOPPED):
        raise RefusedError(f"{workspace.stack}: stopped, with its data; ./halab up --stack {workspace.stack} starts it")


@contextmanager
def network(hypervisor: Hypervisor | None) -> Iterator[None]:
    """Within the block, the calling thread is in the network namespace of the embedded hypervisor, if there is one."""
    with ExitStack() as stack:
        if hypervisor:
            stack.callback(os.close, namespace := namespaces.open_network(hypervisor.holder().pid))
            stack.enter_context(namespaces.visiting(namespace))
        yield


def connected(workspace: Workspace, work: Callable[[Connection], Coroutine[Any, Any, _T]]) -> _T:
    """Run a coroutine on a new connection. Raises RefusedError for a stack that is not up."""
    with Connection(workspace) as connection:
        return connection.wait(work(connection))


class Connection(AbstractContextManager["Connection"]):
    """Raises RefusedError for a stack that is not up. It keeps the stack's namespace alive until it is closed."""

    def __init__(self, workspace: Workspace) -> None:
        from halab.stack.remote import Remote  # asyncssh is slow to import

        hypervisor = running(workspace)
        self.workspace, self._stamps = workspace, stamps(workspace)
        self.uri = hypervisor.uri if hypervisor else (workspace.record() or Record()).hypervisor
        self.domain_type = nodes.expected(workspace)
        self.keys = Keys.of(workspace)
        self.remote = Remote.of(workspace, self.keys)
        self.power = Power(workspace.topology, self.uri)
        self._holder = hypervisor.holder() if hypervisor else None
        self._namespace = namespaces.open_network(self._holder.pid) if self._holder else None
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
        if self._loop.is_closed() or not stamps(self.workspace)[0]:
            return True
        try:
            return self._holder is not None and os.stat(f"/proc/{self._holder.pid}/ns/net").st_ino != self._holder.netns
        except OSError:
            return True

    def inside(self) -> AbstractContextManager[None]:
        """Within the block, the calling thread reaches the cloud's addresses."""
        self._require_open()
        return nullcontext() if self._namespace is None else namespaces.visiting(self._namespace)

    def wait(self, coroutine: Coroutine[Any, Any, _T]) -> _T:
        """Run a coroutine on the connection's event loop, which owns `remote`. Ctrl-C cancels it."""
        self._require_open()
        if threading.current_thread() is self._thread:
            raise HalabError(f"{self.workspace.stack}: a progress callback cannot use the cloud")
        ended = threading.Event()

        async def run() -> _T:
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
        if (current := stamps(self.workspace)) == self._stamps:
            return
        self.workspace = self.workspace.as_deployed()
        self.keys, self.power = Keys.of(self.workspace), Power(self.topology, self.uri)
        self.remote.meet({node.name: str(node.ip) for node in self.topology.nodes})
        if current[0] != self._stamps[0]:
            self._loop.call_soon_threadsafe(self.remote.reset)
        self._stamps = current

    def close(self) -> None:
        if self._loop.is_closed():
            return
        self.wait(self._disconnect())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
        if self._namespace is not None:
            os.close(self._namespace)

    def __exit__(self, *error: object) -> None:
        self.close()

    def _require_open(self) -> None:
        if self._loop.is_closed():
            raise HalabError(f"{self.workspace.stack}: the connection is closed")

    async def _disconnect(self) -> None:
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self.remote.__aexit__()


def stamps(workspace: Workspace) -> list[int]:
    """When the seed of the keys and the description were last written; 0 for a missing file."""
    files = (workspace.paths.keys / "seed.json", workspace.description)
    return [file.stat().st_mtime_ns if os.path.exists(file) else 0 for file in files]
