"""Gives a stack its backend. This gathers the facts about the stack, and `backend.selection` decides."""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from halab import debug
from halab.backend import libvirt, selection
from halab.backend.deployed import NETWORK, POOL, Deployed
from halab.backend.hypervisor import Paths
from halab.backend.interface import Backend
from halab.backend.kinds import NodeKind
from halab.backend.objects import Owner
from halab.backend.selection import Choice
from halab.components.model.topology import Topology
from halab.components.variant.hosts import SYSTEM
from halab.embedded.providers.libvirt.host import SYSTEM_SOCKETS
from halab.stack.keys import Keys, KeysError
from halab.stack.record import Record, resources_in
from halab.stack.workspace import Workspace

SOCKETS = SYSTEM_SOCKETS


@dataclass(frozen=True, slots=True)
class Situation:
    """A stack's `selection.Situation`. `deployed` is the state of a plain `pulumi up`, which may be out of reach."""

    workspace: Workspace
    deployed: Deployed | None = None

    @property
    def topology(self) -> Topology:
        return self.workspace.topology

    @property
    def paths(self) -> Paths:
        return self.workspace.paths

    @property
    def recorded_backend(self) -> str:
        return self._record.hypervisor

    @property
    def recorded_reason(self) -> str:
        return self._record.nodes

    def has_resources(self) -> bool:
        return self.workspace.made

    def deployed_type(self) -> str:
        if self.deployed is not None:
            return self.deployed.domain_type
        state_file = self.workspace.checkpoint
        try:
            return _domain_type_in(state_file, state_file.stat().st_mtime_ns)
        except OSError:
            debug.handled()
            return self._record.domain_type

    def system_libvirtd_answers(self) -> bool:
        return system_libvirtd_answers()

    @property
    def _record(self) -> Record:
        return self.workspace.record() or Record()


def choose(workspace: Workspace, *, own_providers: bool = True) -> Choice:
    """The backend for an `up`. It may boot a guest to test KVM. Raises RefusedError."""
    return selection.choose(Situation(workspace), own_providers=own_providers)


def expected(workspace: Workspace, *, own_providers: bool = True) -> Backend:
    """The backend that the cloud has or will get, without booting a guest. Raises RefusedError if none can be used."""
    return selection.expect(Situation(workspace), own_providers=own_providers).backend


def expected_kind(workspace: Workspace) -> NodeKind:
    """The kind of node that the cloud has or will get, without booting a guest."""
    return selection.expect_kind(Situation(workspace))


def nodes_in_words(workspace: Workspace) -> str:
    """What the cloud's nodes are or will be, and why. No guest is booted. Raises RefusedError as `choose` does."""
    kind, why = selection.choose_kind(Situation(workspace), boot_probe=False)
    return f"{kind.words} ({why})"


def recorded(workspace: Workspace) -> Backend:
    """The backend that the cloud's record names. It asks no libvirt, and never raises."""
    return selection.recorded(Situation(workspace))


def owner_of(workspace: Workspace, deployed: Deployed | None = None) -> Owner:
    """What identifies the cloud's libvirt objects, from whatever is left of its keys, record and state."""
    deployed = deployed or workspace.resources()
    ids = {*deployed.ids(POOL), (workspace.record() or Record()).cloud_id}
    ssh_key = ""
    with debug.ignoring(KeysError):
        if keys := Keys.load(workspace.stack, workspace.state):
            ids.add(keys.secrets.cloud_id)
            if not keys.secrets.cloud_id:
                ssh_key = keys.secrets.ssh_public("client")
    return Owner(frozenset(ids - {""}), deployed.ids(NETWORK), ssh_key)


def has_system_libvirtd() -> bool:
    """Whether a socket of the system's libvirtd exists."""
    return any(Path(socket).exists() for socket in SOCKETS)


def system_libvirtd_answers() -> bool:
    return has_system_libvirtd() and libvirt.answers(SYSTEM)


@lru_cache(maxsize=64)
def _domain_type_in(state_file: Path, _modified: int) -> str:
    """The nodes' domain type in a state file. It is cached, because every poll asks, and a state has megabytes."""
    return Deployed(resources_in(state_file) or ()).domain_type


def repair_networks(workspace: Workspace, backend: Backend, deployed: Deployed) -> list[str]:
    """Have the backend restore the cloud's networks, and return a line for each repair.

    After a repair the cloud no longer counts as verified, because that was on other bridges.
    """
    repairs = backend.repair_networks(deployed)
    if repairs:
        workspace.note(verified="")
    return repairs
