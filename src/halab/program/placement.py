"""Where a plain `pulumi up` puts a stack, and what its nodes are."""

from __future__ import annotations

import os
import shutil
from dataclasses import replace
from pathlib import Path

from halab.embedded.hypervisor import Hypervisor
from halab.errors import RefusedError
from halab.host import doctor
from halab.stack import engines, hypervisors, nodes
from halab.stack.claims import on_this_host
from halab.stack.hypervisors import DOMAIN_TYPE, Choice
from halab.stack.workspace import Workspace


def choose(workspace: Workspace, preview: bool) -> tuple[Choice, str]:
    """The hypervisor and the domain type that ./halab up would choose. Raises RefusedError."""
    stack = workspace.topology.stack
    if forced := os.environ.get(DOMAIN_TYPE):
        stack = replace(stack, hypervisor=replace(stack.hypervisor, domain_type=forced))
        workspace = replace(workspace, topology=replace(workspace.topology, stack=stack))
    plugins = engines.has_plugins(Path.cwd())
    if plugins and nodes.expected(workspace) == nodes.CONTAINERS and (lacking := doctor.lacks(embedded=True)):
        names = ", ".join(requirement.name for requirement in lacking)
        raise RefusedError(f"{stack.name}: this host lacks {names}: run {doctor.INSTALL} as root")
    kind = nodes.choose(workspace, containers=plugins)
    if kind.domain_type != nodes.CONTAINERS:
        return of_vms(workspace, preview), kind.domain_type
    if not plugins:
        raise no_containers(stack.name, engines.NO_PLUGINS)
    hypervisors.choose(workspace)  # refuses a user who is not root
    return Choice(True, Hypervisor(stack.name, workspace.state, containers=True).uri, kind.why), kind.domain_type


def no_containers(stack: str, why: str) -> RefusedError:
    return RefusedError(f"{stack}: hypervisor.domain_type: lxc: {why}: ./halab up --engine embedded --stack {stack}")


def of_vms(workspace: Workspace, preview: bool) -> Choice:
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
    if workspace.record() or workspace.topology.stack.hypervisor.uri != "auto":
        raise RefusedError(f"{stack}: only halab enters the embedded hypervisor: ./halab up --stack {stack}")
    raise RefusedError(
        f"{stack}: no libvirtd answers on {hypervisors.SYSTEM}: "
        f"start it with ./halab up --stack {stack}, or install libvirtd"
    )
