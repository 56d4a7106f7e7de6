"""The connection to a running cloud: its network namespace, one SSH pool and its hypervisor, usable from any thread.

A cloud on the embedded hypervisor has a network namespace of its own, and two clouds may use the same addresses.
setns(2) moves a single thread. A socket stays in the namespace in which it was created, and threads and processes
start in the namespace of the thread that starts them.
"""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

from halab.components.topology import Topology
from halab.embedded.hypervisor import namespaces
from halab.stack import cloud, nodes
from halab.stack.power import Power
from halab.stack.workspace import Record, Workspace

_T = TypeVar("_T")


class Connection:
    """Raises RefusedError for a stack that is not up. It keeps the stack's namespace alive until it is closed."""

    def __init__(self, workspace: Workspace) -> None:
        hypervisor = cloud.running(workspace)
        self.workspace = workspace
        self.uri = hypervisor.uri if hypervisor else (workspace.record() or Record()).hypervisor
        self.domain_type = nodes.expected(workspace)
        self.keys = cloud.keys(workspace)
        self.remote = cloud.remote(workspace)
        self.power = Power(workspace.topology, self.uri)
        self._namespace = hypervisor.open_network() if hypervisor else None
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name=f"halab {workspace.stack}", daemon=True)
        with self.inside():
            self._thread.start()

    @property
    def topology(self) -> Topology:
        return self.workspace.topology

    @contextmanager
    def inside(self) -> Iterator[None]:
        """Within the block, the calling thread reaches the cloud's addresses."""
        if self._namespace is None:
            yield
        else:
            with namespaces.visiting(self._namespace):
                yield

    def wait(self, coroutine: Coroutine[Any, Any, _T]) -> _T:
        """Run a coroutine on the connection's event loop, which owns `remote`. Ctrl-C cancels it."""
        future = asyncio.run_coroutine_threadsafe(coroutine, self._loop)
        try:
            return future.result()
        finally:
            future.cancel()

    def refresh(self) -> None:
        """Read the stack's description again: an `up` may have added or removed nodes."""
        self.workspace = self.workspace.as_it_stands()
        self.power = Power(self.topology, self.uri)
        self.remote.meet({node.name: str(node.ip) for node in self.topology.nodes})

    def close(self) -> None:
        if self._loop.is_closed():
            return
        self.wait(self._disconnect())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
        if self._namespace is not None:
            os.close(self._namespace)

    async def _disconnect(self) -> None:
        running = asyncio.all_tasks() - {asyncio.current_task()}
        for task in running:
            task.cancel()
        await asyncio.gather(*running, return_exceptions=True)
        await self.remote.__aexit__(None, None, None)
