"""The place where a cloud is saved or restored: its stack, its backend, and the display of the work's steps."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from urllib.parse import urlsplit

from halab.backend import libvirt
from halab.backend.interface import Backend
from halab.components.model.topology import Topology
from halab.components.variant.hosts import SYSTEM
from halab.errors import RefusedError
from halab.screen.progress import Reporter
from halab.screen.text import duration
from halab.snapshot.live import Live
from halab.stack.workspace import Workspace


def refuse_hosts(topology: Topology) -> None:
    if topology.stack.hosts:
        raise RefusedError(
            f"{topology.stack.name}: it has nodes on other hosts; snapshots and forks need all on this machine"
        )


class Site:
    def __init__(self, workspace: Workspace, backend: Backend, reporter: Reporter) -> None:
        """Raises RefusedError if the nodes' RAM and disks are out of this process's reach."""
        refuse_hosts(workspace.topology)
        if os.geteuid() != 0:
            raise RefusedError(f"{workspace.stack}: snapshots need root, who owns the nodes' RAM and disks")
        address = urlsplit(backend.uri)
        if address.hostname or address.path != "/system":
            raise RefusedError(
                f"{workspace.stack}: it runs on {backend.uri}; snapshots need the embedded hypervisor, or "
                f"{SYSTEM} on this host"
            )
        self.workspace = workspace
        self.backend = backend
        self.warn = reporter.warn
        #: The duration of each finished step.
        self.seconds: dict[str, float] = {}
        self._reporter = reporter

    @contextmanager
    def step(self, name: str) -> Iterator[None]:
        """Show a spinner during the block, and its duration afterwards."""
        began = time.monotonic()
        with self._reporter.console.status(name):
            yield
        self.seconds[name] = time.monotonic() - began
        self._reporter.say(f"  {name:<48} {duration(self.seconds[name])}")

    def start(self) -> None:
        """Make the cloud's libvirtd run."""
        is_fork = self.workspace.topology.stack.cloud != self.workspace.stack
        self.backend.start_libvirt(shares_uuids=is_fork)

    def follow_description(self) -> None:
        """From now on, use the stack as it is deployed. After a restore, that is as it was saved."""
        self.workspace = self.workspace.as_deployed()
        self.backend = replace(self.backend, topology=self.workspace.topology)

    def release_fence(self) -> None:
        """End the hold on the fence daemon, and start it."""
        self.backend.fence.release(self.backend.command_prefix())

    @contextmanager
    def live(self) -> Iterator[Live]:
        """The cloud's libvirt objects. An error of libvirt within the block becomes a HalabError."""
        with libvirt.opened(self.backend.uri) as host:
            yield Live(host, self.workspace.topology.prefix, self.backend.pool_folder.parent)
