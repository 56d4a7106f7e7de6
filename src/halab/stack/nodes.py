"""What a stack's nodes are on this host: VMs on KVM, containers, or VMs that are emulated."""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from halab.embedded.hypervisor import container
from halab.errors import RefusedError
from halab.host.capacity import existing
from halab.host.probe import last_answer, virt_type
from halab.image import cache
from halab.stack.deployed import Deployed
from halab.stack.record import resources_in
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


def choose(
    workspace: Workspace, *, containers: bool = True, boot: bool = True, deployed: Deployed | None = None
) -> Kind:
    """An existing cloud keeps its kind; otherwise its file decides. `auto` takes the best that works.

    `containers`: whether the engine can create them. `boot`: whether a guest may be booted to test KVM. `deployed`: the
    state of a plain `pulumi up`. Raises RefusedError if the file asks for the impossible.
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
    if kept := _deployed_type(workspace) if deployed is None else deployed.domain_type:
        return Kind(kept, why)
    if workspace.topology.stack.hosts:
        return Kind(KVM, "the default on other hosts")
    probe = virt_type(workspace.state) if boot else last_answer(workspace.state)
    if probe.kvm or workspace.made:
        return Kind(probe.domain_type, why if workspace.made else probe.seen)
    without = _lacking(workspace) or _driver() if containers else "Pulumi.yaml does not list halab's plugins"
    seen = f"no KVM: {probe.seen}"
    return Kind(EMULATED, f"{seen}; no containers: {without}") if without else Kind(CONTAINERS, seen)


def foreseen(workspace: Workspace) -> Kind:
    """`choose` without booting a guest: untested KVM counts as working."""
    return choose(workspace, boot=False)


def _deployed_type(workspace: Workspace) -> str:
    """The domain type of the nodes that exist, or ""."""
    state_file = workspace.checkpoint
    try:
        return _type_in(state_file, state_file.stat().st_mtime_ns)
    except OSError:
        return (workspace.record() or Record()).domain_type


@lru_cache(maxsize=64)
def _type_in(state_file: Path, _modified: int) -> str:
    """Every poll of a cloud's health asks for it, and a state has megabytes."""
    return Deployed(resources_in(state_file) or ()).domain_type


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
    if kept := _deployed_type(workspace):
        return kept
    if workspace.topology.stack.hosts or last_answer(workspace.state).kvm:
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
