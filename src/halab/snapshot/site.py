"""What saving and restoring need of a stack: its hypervisor, its fence daemon and its nodes."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from urllib.parse import urlsplit

from halab.embedded.hypervisor import Fence, Hypervisor
from halab.errors import RefusedError
from halab.screen.progress import Reporter
from halab.screen.text import duration
from halab.snapshot.live import Live
from halab.stack import hypervisors, nodes
from halab.stack.workspace import Workspace


def refuse_hosts(workspace: Workspace) -> None:
    if workspace.topology.stack.hosts:
        raise RefusedError(
            f"{workspace.stack}: it has nodes on other hosts; snapshots and forks need all on this machine"
        )


class Site:
    """Raises RefusedError for a hypervisor whose RAM and disks are out of reach. `seconds`: by finished step."""

    def __init__(
        self, workspace: Workspace, choice: hypervisors.Choice, reporter: Reporter, *, containers: bool = False
    ) -> None:
        """`containers`: whether a stack that is down will get containers."""
        refuse_hosts(workspace)
        self.workspace, self.name, self.kind = workspace, choice.name, "embedded" if choice.embedded else "system"
        self._reporter, self.warn, self.seconds = reporter, reporter.warn, dict[str, float]()
        self.containers = containers or nodes.contained(workspace)
        forced = workspace.topology.stack.hypervisor.domain_type
        kvm = None if forced == "auto" and not self.containers else forced == "kvm"
        own = Hypervisor(workspace.stack, workspace.state, kvm, containers=self.containers)
        self.embedded = own if choice.embedded else None
        self.uri = own.uri if choice.embedded else choice.uri
        self.fence = own.fence if choice.embedded else Fence(workspace.paths, choice.uri)
        if os.geteuid() != 0:
            raise RefusedError(f"{workspace.stack}: snapshots need root, who owns the nodes' RAM and disks")
        if not choice.embedded and (urlsplit(choice.uri).hostname or urlsplit(choice.uri).path != "/system"):
            raise RefusedError(
                f"{workspace.stack}: it runs on {choice.uri}; snapshots need the embedded hypervisor, or "
                f"{hypervisors.SYSTEM} on this host"
            )

    @property
    def prefix(self) -> Sequence[str]:
        """The prefix that runs a command in the namespaces of the stack's libvirtd."""
        return self.embedded.inside() if self.embedded else ()

    @contextmanager
    def step(self, name: str) -> Iterator[None]:
        """Show a spinner during the block, and its duration afterwards."""
        began = time.monotonic()
        with self._reporter.console.status(name):
            yield
        self.seconds[name] = time.monotonic() - began
        self._reporter.say(f"  {name:<48} {duration(self.seconds[name])}")

    def start(self) -> None:
        """Start the embedded hypervisor, if the stack has one."""
        if self.embedded:
            if self.workspace.topology.stack.cloud != self.workspace.stack:
                self.embedded.leave_unconfined()
            self.embedded.start()

    @contextmanager
    def live(self) -> Iterator[Live]:
        """The stack's libvirt objects. An error of libvirt within the block becomes a HalabError."""
        with hypervisors.opened(self.uri) as host:
            yield Live(host, self.workspace.topology.prefix, self.workspace.paths if self.embedded else None)
