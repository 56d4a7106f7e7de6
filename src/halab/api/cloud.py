"""The handle to one cloud."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Mapping
from contextlib import AbstractContextManager
from pathlib import Path

from halab import project as projects
from halab.api.node import Node
from halab.components.topology import Topology
from halab.errors import RefusedError
from halab.stack.connection import Connection
from halab.stack.workspace import Workspace
from halab.status import NodeAnswer, Report, pacing
from halab.status import command as status


class Cloud:
    """A cloud on this host. Every method blocks, works from any thread, and raises only HalabError."""

    def __init__(self, workspace: Workspace) -> None:
        """Use `Cloud.up` or `Cloud.attach`."""
        self._workspace = workspace
        self._opened: Connection | None = None
        self._opening = threading.Lock()

    @classmethod
    def attach(
        cls, stack: str, *, project: str | os.PathLike[str] | None = None, state: str | os.PathLike[str] | None = None
    ) -> Cloud:
        """Open a cloud that is up. `project` and `state` default to $HALAB_PROJECT and $HALAB_STATE."""
        folder = Path(project) if project else projects.current()
        cloud = cls(Workspace.standing(folder, stack, Path(state) if state else None))
        cloud._connect()
        return cloud

    def close(self) -> None:
        """Close the connections. The cloud keeps running, and the next call opens them again."""
        with self._opening:
            opened, self._opened = self._opened, None
        if opened:
            opened.close()

    def _connect(self) -> Connection:
        with self._opening:
            self._opened = self._opened or Connection(self._workspace.as_it_stands())
            return self._opened

    @property
    def connection(self) -> Connection:
        """For halab's own packages; it is not part of the stable API."""
        return self._connect()

    @property
    def name(self) -> str:
        return self._workspace.stack

    @property
    def topology(self) -> Topology:
        """The cloud's nodes, networks, VIPs and clusters."""
        return self._connect().topology

    @property
    def nodes(self) -> tuple[Node, ...]:
        return tuple(
            Node(node.name, str(node.role), str(node.ip), tuple(map(str, node.services)), self._connect)
            for node in self.topology.nodes
        )

    def node(self, name: str) -> Node:
        nodes = {node.name: node for node in self.nodes}
        if name not in nodes:
            raise RefusedError(f"node: {name!r}: {self.name} has {', '.join(nodes)}")
        return nodes[name]

    def network(self) -> AbstractContextManager[None]:
        """Within the block, the calling thread and the threads and programs that it starts reach the cloud."""
        return self._connect().inside()

    def status(self) -> Report:
        """Check the cloud's health, as `halab status` does."""
        connection = self._connect()
        connection.refresh()

        async def poll() -> tuple[Mapping[str, NodeAnswer], Report]:
            states = {name: vm.state for name, vm in (await asyncio.to_thread(connection.power.vms)).items()}
            return await status.ask(connection.workspace, connection.remote, states)

        return connection.wait(pacing.confirmed(poll))

    def wait_healthy(self, timeout: float = 600.0) -> None:
        """Raises HalabError after `timeout` seconds, or earlier if only an operator can repair the cloud."""
        connection = self._connect()
        connection.wait(status.until_healthy(connection.workspace, timeout))
