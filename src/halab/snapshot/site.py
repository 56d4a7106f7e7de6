"""Where a stack lives, for those that save and restore it: its hypervisor, its fencing, its VMs, its guests."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from urllib.parse import urlsplit

from halab.embedded.hypervisor import Fence, Hypervisor
from halab.embedded.providers.libvirt.host import api
from halab.errors import HalabError, RefusedError, again
from halab.host.waiting import wait_for
from halab.snapshot.live import Live
from halab.snapshot.manifest import Manifest
from halab.stack import cloud, hypervisors, nodes
from halab.stack.remote import Remote
from halab.stack.workspace import Workspace

#: Around something that takes time: its name goes in, and whoever watches is shown it and how long it took.
Step = Callable[[str], AbstractContextManager[None]]
#: Told a line that is not a step.
Say = Callable[[str], None]


class Site:
    """Raises RefusedError for a hypervisor on which RAM and disks are out of reach."""

    def __init__(self, workspace: Workspace, choice: hypervisors.Choice, *, containers: bool = False) -> None:
        """`containers`: whether a stack that is down is to get some."""
        self.workspace, self.name = workspace, choice.name
        self.containers = containers or nodes.contained(workspace)
        forced = workspace.topology.stack.hypervisor.domain_type
        kvm = None if forced == "auto" and not self.containers else forced == "kvm"
        own = Hypervisor(workspace.stack, workspace.state, kvm, containers=self.containers)
        self.embedded = own if choice.embedded else None
        self.uri = own.uri if choice.embedded else choice.uri
        self.fence = own.fence if choice.embedded else Fence(workspace.paths, choice.uri)
        if os.geteuid() != 0:
            raise RefusedError(f"{workspace.stack}: snapshots need root: RAM and disks of VMs are root's")
        if not choice.embedded and (urlsplit(choice.uri).hostname or urlsplit(choice.uri).path != "/system"):
            raise RefusedError(
                f"{workspace.stack}: it lives on {choice.uri}; snapshots are of the embedded hypervisor and of "
                f"{hypervisors.SYSTEM} on this host"
            )

    @classmethod
    def for_saved(cls, workspace: Workspace, saved: Manifest) -> Site:
        """Where a snapshot comes back, with the nodes it has. Raises RefusedError for a stack that has another kind."""
        kind = saved.host.domain_type
        nodes.refuse_other(workspace, kind, f"snapshot {saved.name} is of {nodes.WORDS[kind]}")
        choice = hypervisors.choose(workspace, containers=saved.containers)
        return cls(workspace, choice, containers=saved.containers)

    @property
    def kind(self) -> str:
        return "embedded" if self.embedded else "system"

    @property
    def prefix(self) -> Sequence[str]:
        """What to put before a command for it to run where the stack's libvirtd is."""
        return self.embedded.inside() if self.embedded else ()

    def start(self) -> None:
        """The hypervisor runs, and this process is where the guests' addresses are. With no other thread alive."""
        if self.embedded is None:
            return
        if self.workspace.topology.stack.cloud != self.workspace.stack:
            self.embedded.leave_unconfined()
        self.embedded.start()
        holder = next(one for one in self.embedded.processes() if one.role == "holder")
        if os.stat("/proc/self/ns/net").st_ino != holder.netns:
            # threads that were joined are gone a moment later
            wait_for(lambda: len(os.listdir("/proc/self/task")) == 1, 5.0)
            self.embedded.enter()

    @contextmanager
    def live(self) -> Iterator[Live]:
        """The stack's VMs. An error of libvirt within the block leaves it as a HalabError."""
        libvirt = api()
        found = Live(self.uri, self.workspace.topology.prefix, self.workspace.paths if self.embedded else None)
        try:
            yield found
        except libvirt.libvirtError as error:
            said = error.get_error_message()
            raise HalabError(f"libvirt on {self.uri}: {said}; {again(said)}, it goes on from there") from error
        finally:
            with suppress(libvirt.libvirtError):  # the daemon may be gone, the connection with it
                found.close()

    def remote(self) -> Remote:
        """SSH to the stack's nodes. Raises RefusedError where the stack has no keys."""
        return cloud.remote(self.workspace)

    def known(self, nodes: Iterable[str]) -> list[str]:
        """Those of `nodes` that the stack's file still has, whose addresses and host keys are known by that."""
        return [node.name for node in self.workspace.topology.nodes if node.name in set(nodes)]
