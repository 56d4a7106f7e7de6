"""The one interface to where and how a cloud's nodes run.

embedded.py, system.py and lab_hosts.py implement it, and selection.py chooses among them. Code outside this package
asks a backend to act, or asks what it can do. It does not ask which one it is.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from halab.backend.deployed import Deployed
from halab.backend.hypervisor import Fence, Hypervisor, Paths
from halab.backend.kinds import NodeKind
from halab.backend.network.claims import Claim, Clash
from halab.backend.network.namespace import NetworkNamespace
from halab.backend.objects import Owner
from halab.backend.power import Power
from halab.backend.teardown import Remains, Teardown
from halab.backend.traces import Traces
from halab.components.model.topology import Node, Topology


@dataclass(frozen=True)
class Backend(ABC):
    """The place of one cloud. Making one starts nothing and connects to nothing."""

    topology: Topology
    paths: Paths
    kind: NodeKind
    #: What the cloud's record stores: "embedded", or the URI of a libvirt.
    name: str

    #: What snapshots store of the hypervisor: "embedded" or "system".
    family: ClassVar[str]
    #: Whether the cloud has a libvirtd and a network namespace to itself. Its addresses then clash with no other
    #: cloud's, but only root and halab's own providers can reach it.
    is_isolated: ClassVar[bool]

    @property
    @abstractmethod
    def uri(self) -> str:
        """The cloud's libvirt; the first one, if it has several."""

    @property
    def uris(self) -> list[str]:
        """All libvirts of the cloud."""
        return [host.uri for host in self.topology.stack.hosts] or [self.uri]

    def uri_of(self, node: Node) -> str:
        """The libvirt that runs the node."""
        host = self.topology.host_of(node.name)
        return host.uri if host else self.uri

    @property
    @abstractmethod
    def is_local(self) -> bool:
        """Whether all nodes run on this machine."""

    @property
    @abstractmethod
    def pool_folder(self) -> Path:
        """The folder of the cloud's volumes, as this process sees it."""

    @property
    @abstractmethod
    def fence(self) -> Fence:
        """The cloud's fence daemon on this machine."""

    @property
    def power(self) -> Power:
        return Power(self.topology, self.uri)

    @abstractmethod
    def console_log(self, node: Node) -> Path | None:
        """The file with the node's serial console; None if that is on another host."""

    @abstractmethod
    def clashes(self, neighbours: Sequence[Claim], owner: Owner, *, is_built: bool) -> list[Clash]:
        """What already has the cloud's names or addresses. Raises ProviderError if libvirt does not answer.

        `neighbours` are the other clouds that are up. `is_built`: whether the state says that this one exists.
        """

    def stored_objects(self) -> list[str]:
        """A line for each domain, network, pool and volume in a libvirt that only this cloud uses."""
        return []

    @abstractmethod
    def require_reachable(self) -> None:
        """Raises RefusedError if this process cannot enter the cloud's network now."""

    @abstractmethod
    def open_network(self) -> NetworkNamespace:
        """The network namespace from which the cloud's addresses can be reached. The caller closes it."""

    @contextmanager
    def inside(self) -> Iterator[None]:
        """Within the block, the calling thread reaches the cloud's addresses."""
        with closing(self.open_network()) as namespace, namespace.entered():
            yield

    @abstractmethod
    def qemu(self) -> Path:
        """The QEMU that runs the cloud's VMs on this machine. It need not exist."""

    @abstractmethod
    def command_prefix(self) -> Sequence[str]:
        """The words before a command that make it run beside the cloud's libvirtd and bridges."""

    @abstractmethod
    def start_libvirt(self, *, shares_uuids: bool = False) -> None:
        """Start libvirtd, if that is halab's job. `shares_uuids`: the nodes will have those of another cloud's."""

    @abstractmethod
    def start(self) -> None:
        """Start libvirtd and the cloud's daemons, also after a reboot of the host. The nodes stay as they are."""

    @abstractmethod
    def connect_outside(self) -> None:
        """Make the egress router and the host link match the stack file, without an engine. The networks must exist."""

    @abstractmethod
    def repair_networks(self, deployed: Deployed) -> list[str]:
        """Restore the deployed networks that were stopped or removed without halab. Returns a line for each."""

    @abstractmethod
    def may_have_running_nodes(self) -> bool:
        """False only if it is known, without asking libvirt, that none runs."""

    def stop(self) -> list[str]:
        """End the cloud's daemons on this machine. Returns a line for each thing that is left."""
        return self.own_hypervisor.stop()

    @abstractmethod
    def remove(self, teardown: Teardown) -> Remains:
        """Delete the cloud. It continues after a failure, and leaves alone what is not the cloud's."""

    @abstractmethod
    def apparmor_profiles(self, owner: Owner) -> Traces:
        """The profiles that libvirt has made on this host for the cloud's VMs. It does not delete them with the VMs."""

    @property
    def own_hypervisor(self) -> Hypervisor:
        """The keeper of the stack's folder and of its daemons on this machine, whether or not it runs a libvirtd."""
        return Hypervisor(self.paths.stack, self.paths.state)
