"""Which hypervisor a plain `pulumi up` uses, and whether the nodes are VMs or containers."""

from __future__ import annotations

import os
import shutil
from dataclasses import replace
from pathlib import Path

from halab.components import invocation, plugins
from halab.embedded.hypervisor import Hypervisor
from halab.errors import RefusedError
from halab.host import doctor, pulumi_cli
from halab.stack import engines, hypervisors, nodes
from halab.stack.claims import on_this_host
from halab.stack.hypervisors import DOMAIN_TYPE, Choice
from halab.stack.workspace import Workspace


def choose(workspace: Workspace, preview: bool, *, add_plugins: bool) -> tuple[Choice, str]:
    """The hypervisor and the domain type that ./halab up would choose. Raises RefusedError."""
    stack = workspace.topology.stack
    if forced := os.environ.get(DOMAIN_TYPE):
        stack = replace(stack, hypervisor=replace(stack.hypervisor, domain_type=forced))
        workspace = replace(workspace, topology=replace(workspace.topology, stack=stack))
    listed = engines.has_plugins(Path.cwd())
    possible = listed or add_plugins
    if possible and nodes.expected(workspace) == nodes.CONTAINERS and (lacking := doctor.lacks(embedded=True)):
        names = ", ".join(requirement.name for requirement in lacking)
        raise RefusedError(f"{stack.name}: this host lacks {names}: run {doctor.INSTALL} as root")
    kind = nodes.choose(workspace, containers=possible)
    if kind.domain_type != nodes.CONTAINERS:
        return for_vms(workspace, preview), kind.domain_type
    if not possible:
        raise no_containers(stack.name, engines.NO_PLUGINS)
    hypervisors.choose(workspace)  # refuses a user who is not root
    if not listed:
        plugins.install(pulumi_cli.home(), Path.cwd(), invocation.halab())
    return Choice(True, Hypervisor(stack.name, workspace.state, containers=True).uri, kind.why), kind.domain_type


def no_containers(stack: str, why: str) -> RefusedError:
    return RefusedError(f"{stack}: hypervisor.domain_type: lxc: {why}: ./halab up --engine embedded --stack {stack}")


def for_vms(workspace: Workspace, preview: bool) -> Choice:
    """pulumi-command cannot reach VMs on the embedded hypervisor; only a preview is possible there."""
    stack = workspace.stack
    try:
        found = hypervisors.choose(workspace, containers=False)
    except RefusedError:  # the embedded hypervisor, for a user who is not root
        found = None
    if found and not found.embedded:
        if not on_this_host(found.uri) or shutil.which("virsh") is None or hypervisors.answers(found.uri):
            return found
        raise RefusedError(f"{stack}: no libvirtd answers on {found.uri}: virsh -c {found.uri} version says why")
    if found and preview and hypervisors.answers(found.uri):
        return found
    if invocation.prefix(stack):
        raise RefusedError(f"{stack}: VMs need a libvirtd on {hypervisors.SYSTEM}, and containers need domain_type lxc")
    if workspace.record() or workspace.topology.stack.hypervisor.uri != "auto":
        raise RefusedError(
            f"{stack}: Pulumi cannot reach VMs on the embedded hypervisor; run ./halab up --stack {stack}"
        )
    advice = f"start it with ./halab up --stack {stack}, or install libvirtd"
    raise RefusedError(f"{stack}: no libvirtd answers on {hypervisors.SYSTEM}: {advice}")
