"""Chooses a cloud's backend. A cloud that exists keeps its own; for a new one the stack file and this host decide."""

from __future__ import annotations

import os
from dataclasses import dataclass
from typing import Protocol

from halab.backend.embedded import Embedded
from halab.backend.hypervisor import Paths
from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.interface import Backend
from halab.backend.kinds import NodeKind
from halab.backend.lab_hosts import LabHosts
from halab.backend.system import SystemLibvirt
from halab.components.model.topology import Topology
from halab.components.variant.hosts import SYSTEM
from halab.errors import FixableError, RefusedError
from halab.host.probe import last_answer, virt_type
from halab.tools import selinux


class Situation(Protocol):
    """What the choice depends on. The methods take time, and are only called if their answer matters."""

    @property
    def topology(self) -> Topology: ...

    @property
    def paths(self) -> Paths: ...

    @property
    def recorded_backend(self) -> str:
        """The name of the backend that the cloud is on; "" if it is down."""

    @property
    def recorded_reason(self) -> str:
        """Why its nodes are of their kind, as its first `up` said; "" if that is not recorded."""

    def has_resources(self) -> bool:
        """Whether the cloud's state has any."""

    def deployed_type(self) -> str:
        """The domain type of the nodes in that state; "" without nodes."""

    def system_libvirtd_answers(self) -> bool: ...


@dataclass(frozen=True, slots=True)
class Choice:
    """A backend, with the reasons that the user is shown."""

    backend: Backend
    why_hypervisor: str
    why_nodes: str

    @property
    def hypervisor(self) -> str:
        return f"{self.backend.name} ({self.why_hypervisor})"

    @property
    def nodes(self) -> str:
        return f"{self.backend.kind.words} ({self.why_nodes})"


def choose(situation: Situation, *, own_providers: bool = True, boot_probe: bool = True) -> Choice:
    """The backend for an `up`. Raises RefusedError if the stack file asks for what this host cannot do.

    `own_providers`: whether the engine has halab's providers, without which it creates no containers.
    `boot_probe`: whether a guest may be booted to test KVM. Otherwise untested KVM counts as working.
    """
    kind, why_nodes = choose_kind(situation, own_providers=own_providers, boot_probe=boot_probe)
    backend, why_hypervisor = _place(situation, kind)
    return Choice(backend, why_hypervisor, why_nodes)


def expect(situation: Situation, *, own_providers: bool = True) -> Choice:
    """What `choose` will return once halab's tools are set up, as far as is known without booting a guest."""
    kind = expect_kind(situation)
    if kind is NodeKind.CONTAINERS and not own_providers and not situation.paths.has_containers:
        kind = NodeKind.EMULATED
    backend, why_hypervisor = _place(situation, kind)
    return Choice(backend, why_hypervisor, situation.recorded_reason)


def recorded(situation: Situation) -> Backend:
    """The backend that the cloud is on. One that is down gets its lab hosts, or else the embedded hypervisor."""
    hosts = situation.topology.stack.hosts
    name = situation.recorded_backend or (hosts[0].uri if hosts else EMBEDDED)
    return named(name, situation.topology, situation.paths, expect_kind(situation))


def for_snapshot(situation: Situation, kind: NodeKind, *, is_imported: bool) -> Backend:
    """The backend onto which a snapshot of such nodes is restored. Raises RefusedError."""
    if not situation.recorded_backend and (is_imported or kind is NodeKind.CONTAINERS):
        return Embedded(situation.topology, situation.paths, kind, EMBEDDED)
    backend, _ = _place(situation, kind)
    return backend


def named(name: str, topology: Topology, paths: Paths, kind: NodeKind) -> Backend:
    """The backend with this `name`, which is "embedded" or the URI of a libvirt."""
    if name == EMBEDDED:
        return Embedded(topology, paths, kind, name)
    if topology.stack.hosts:
        return LabHosts(topology, paths, kind, name)
    return SystemLibvirt(topology, paths, kind, name)


def choose_kind(situation: Situation, *, own_providers: bool = True, boot_probe: bool = True) -> tuple[NodeKind, str]:
    """The kind of node that `choose` takes, and why. `auto` prefers KVM, then containers, then emulation."""
    stack = situation.topology.stack
    asked = NodeKind.named_by(stack)
    if asked:
        require_compatible(situation, asked, f"hypervisor.domain_type: {asked}")
    why_kept = situation.recorded_reason or "the stack has them"
    if situation.paths.has_containers:
        return NodeKind.CONTAINERS, why_kept
    if asked is NodeKind.CONTAINERS:
        obstacle = _container_obstacle(situation)
        if obstacle:
            raise RefusedError(f"{stack.name}: hypervisor.domain_type: lxc: no containers here: {obstacle}; use auto")
    if asked:
        return asked, "the stack file says so"
    if deployed_type := situation.deployed_type():
        return NodeKind(deployed_type), why_kept
    if stack.hosts:
        return NodeKind.KVM, "the default on other hosts"

    state = situation.paths.state
    probe = virt_type(state) if boot_probe else last_answer(state)
    if situation.has_resources():
        return NodeKind.of_vms(probe), why_kept
    if probe.kvm:
        return NodeKind.KVM, probe.seen
    obstacle = _container_obstacle(situation) if own_providers else "Pulumi.yaml does not list halab's plugins"
    if obstacle:
        return NodeKind.EMULATED, f"no KVM: {probe.seen}; no containers: {obstacle}"
    return NodeKind.CONTAINERS, f"no KVM: {probe.seen}"


def expect_kind(situation: Situation) -> NodeKind:
    """The kind of node that `expect` takes. It never raises."""
    stack = situation.topology.stack
    if asked := NodeKind.named_by(stack):
        return asked
    if situation.paths.has_containers:
        return NodeKind.CONTAINERS
    if deployed_type := situation.deployed_type():
        return NodeKind(deployed_type)
    if stack.hosts or last_answer(situation.paths.state).kvm:
        return NodeKind.KVM
    if situation.has_resources() or _container_obstacle(situation):
        return NodeKind.EMULATED
    return NodeKind.CONTAINERS


def require_compatible(situation: Situation, kind: NodeKind, request: str) -> None:
    """Raises RefusedError if `request` would put containers into an existing cloud of VMs, or the reverse."""
    has_containers = situation.paths.has_containers
    if not (has_containers or situation.has_resources()):
        return
    if has_containers != (kind is NodeKind.CONTAINERS):
        stack = situation.paths.stack
        present = "containers" if has_containers else "VMs"
        raise RefusedError(
            f"{stack}: {request}, but it is up with {present}, which it keeps: first ./halab down --stack {stack}"
        )


def _place(situation: Situation, kind: NodeKind) -> tuple[Backend, str]:
    name, why = _hypervisor(situation, kind)
    if name == EMBEDDED and os.geteuid() != 0:
        raise FixableError(
            f"{situation.paths.stack}: the embedded hypervisor ({why}) needs root, and nothing answers on {SYSTEM}",
            "run as root, or start libvirtd and join the group libvirt",
        )
    return named(name, situation.topology, situation.paths, kind), why


def _hypervisor(situation: Situation, kind: NodeKind) -> tuple[str, str]:
    """The name of the backend for such nodes, and why."""
    settings = situation.topology.stack.hypervisor
    present = situation.recorded_backend
    if settings.hosts and present in ("", settings.hosts[0].uri):
        return settings.hosts[0].uri, f"the first of the hosts {', '.join(host.name for host in settings.hosts)}"
    if present:
        return present, "the stack is up on it"
    if settings.uri != "auto":
        return SYSTEM if settings.uri == "system" else settings.uri, "the stack file says so"
    if kind is NodeKind.CONTAINERS:
        return EMBEDDED, "containers need it"
    if selinux.is_enabled() and os.geteuid() == 0:
        return EMBEDDED, "it needs no setting of SELinux"
    if situation.system_libvirtd_answers():
        return SYSTEM, "it answers"
    return EMBEDDED, "no system libvirtd answers"


def _container_obstacle(situation: Situation) -> str:
    """Why containers are impossible, or ""."""
    name = situation.recorded_backend or situation.topology.stack.hypervisor.uri
    if name not in ("auto", EMBEDDED):
        return f"only the embedded hypervisor has them, not {name}"
    return NodeKind.CONTAINERS.obstacle(situation.paths.state)
