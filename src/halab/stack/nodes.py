"""What a stack's nodes are on this host: VMs on KVM, containers, or VMs that are emulated."""

from __future__ import annotations

import os
from dataclasses import dataclass

from halab.embedded.hypervisor import container
from halab.errors import RefusedError
from halab.host.capacity import existing
from halab.host.probe import virt_type
from halab.image import cache
from halab.stack.workspace import Record, Workspace

KVM, CONTAINERS, EMULATED = "kvm", "lxc", "qemu"
WORDS = {KVM: "VMs on KVM", CONTAINERS: "containers", EMULATED: "emulated VMs"}


@dataclass(frozen=True, slots=True)
class Kind:
    """`domain_type`: kvm, lxc or qemu, as in libvirt and the stack file; `why` is the reason that the user is shown."""

    domain_type: str
    why: str

    def __str__(self) -> str:
        return f"nodes: {WORDS[self.domain_type]} ({self.why})"


def choose(workspace: Workspace, *, containers: bool = True) -> Kind:
    """A running stack keeps its kind; otherwise its file decides. `auto` takes the best, and may boot a guest to see.

    `containers`: whether the engine can create them. Raises RefusedError if the file asks for the impossible.
    """
    stack, asked = workspace.stack, workspace.topology.stack.hypervisor.domain_type
    if asked != "auto":
        refuse_other(workspace, asked, f"hypervisor.domain_type: {asked}")
    why = (workspace.record() or Record()).nodes or "the stack has them"
    if contained(workspace):
        return Kind(CONTAINERS, why)
    if asked == CONTAINERS and (lacking := _lacking(workspace) or _driver()):
        raise RefusedError(f"{stack}: hypervisor.domain_type: lxc: no containers here: {lacking}; use auto")
    if asked != "auto":
        return Kind(asked, "the stack file says so")
    if workspace.topology.stack.hosts:
        return Kind(KVM, "the default on other hosts")
    probe = virt_type(workspace.state)
    if probe.kvm or workspace.made:
        return Kind(probe.domain_type, why if workspace.made else probe.seen)
    without = _lacking(workspace) or _driver() if containers else "Pulumi.yaml does not list halab's plugins"
    seen = f"no KVM: {probe.seen}"
    return Kind(EMULATED, f"{seen}; no containers: {without}") if without else Kind(CONTAINERS, seen)


def foreseen(workspace: Workspace) -> Kind:
    """`choose` without booting a guest: untested KVM counts as working."""
    if workspace.topology.stack.hypervisor.domain_type == "auto" and _untried(workspace) and not contained(workspace):
        return Kind(KVM, "there is a /dev/kvm, which an up tries first")
    return choose(workspace)


def _untried(workspace: Workspace) -> bool:
    return os.access("/dev/kvm", os.R_OK | os.W_OK) and not (workspace.state / "probe.json").exists()


def contained(workspace: Workspace) -> bool:
    """Whether the stack is up with containers."""
    return workspace.paths.driver == CONTAINERS


def refuse_other(workspace: Workspace, domain_type: str, who: str) -> None:
    """Raises RefusedError if `who` asks for containers in a running stack of VMs, or the reverse."""
    if (contained(workspace) or workspace.made) and contained(workspace) != (domain_type == CONTAINERS):
        raise RefusedError(
            f"{workspace.stack}: {who}, but it is up with {'containers' if contained(workspace) else 'VMs'}, which it "
            f"keeps: first ./halab down --stack {workspace.stack}"
        )


def expected(workspace: Workspace) -> str:
    """The domain type that `choose` will return, as far as is known without booting a guest."""
    asked = workspace.topology.stack.hypervisor.domain_type
    if asked != "auto":
        return asked
    if contained(workspace):
        return CONTAINERS
    if workspace.topology.stack.hosts or _untried(workspace) or virt_type(workspace.state).kvm:
        return KVM
    return EMULATED if workspace.made or _lacking(workspace) else CONTAINERS


def _lacking(workspace: Workspace) -> str:
    """Why containers are impossible, or "". Missing packages do not count, since they get installed."""
    at = (workspace.record() or Record()).hypervisor or workspace.topology.stack.hypervisor.uri
    if at not in ("auto", "embedded"):
        return f"only the embedded hypervisor has them, not {at}"
    return container.lacking(existing(cache.cache_root()), existing(workspace.state))


def _driver() -> str:
    return "" if container.emulator() else "libvirt's LXC driver is not installed (./halab doctor --install)"
