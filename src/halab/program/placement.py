"""Which hypervisor a plain `pulumi up` uses, and whether the nodes are VMs or containers."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

from halab import children, engines
from halab.backend import libvirt, selection
from halab.backend.deployed import Deployed
from halab.backend.interface import Backend
from halab.backend.selection import Choice
from halab.components.runtime import invocation
from halab.errors import RefusedError
from halab.host.equipment import own_tools
from halab.stack import hypervisors
from halab.stack.workspace import Workspace


def choose(workspace: Workspace, deployed: Deployed, preview: bool, *, add_plugins: bool) -> Choice:
    """The backend that ./halab up would choose. Raises RefusedError.

    `add_plugins`: whether a project that does not list halab's plugins may get them, and so may have containers.
    """
    stack = workspace.topology.stack
    if forced := os.environ.get(engines.DOMAIN_TYPE_VARIABLE):
        stack = replace(stack, hypervisor=replace(stack.hypervisor, domain_type=forced))
        workspace = replace(workspace, topology=replace(workspace.topology, stack=stack))
    own_providers = add_plugins or engines.has_plugins(Path.cwd())
    if not preview:  # Without the tools, a host would seem to have no KVM.
        own_tools.ensure(invocation.progress())
    situation = hypervisors.Situation(workspace, deployed)
    choice = selection.choose(situation, own_providers=own_providers, boot_probe=not preview)
    if not (own_providers or choice.backend.kind.has_pulumi_provider):
        raise no_containers(stack.name, engines.NO_PLUGINS)
    _make_usable(choice.backend)
    return choice


def _make_usable(backend: Backend) -> None:
    """Give Pulumi the plugins for an isolated backend. Raises RefusedError if a system libvirtd does not answer."""
    uri = backend.uri
    if backend.is_isolated:
        engines.provide_plugins(Path.cwd(), invocation.halab())
    elif libvirt.on_this_host(uri) and children.which("virsh") and not libvirt.answers(uri):
        raise RefusedError(f"{backend.paths.stack}: no libvirtd answers on {uri}: virsh -c {uri} version says why")


def no_containers(stack: str, why: str) -> RefusedError:
    return RefusedError(f"{stack}: hypervisor.domain_type: lxc: {why}: ./halab up --engine embedded --stack {stack}")


def for_vms(workspace: Workspace, preview: bool) -> Backend:
    """For the program of halab 0.1.0. It starts no embedded hypervisor, so it can only preview on one that runs."""
    stack = workspace.stack
    backend = hypervisors.expected(workspace, own_providers=False)
    if backend.is_isolated and not (preview and libvirt.answers(backend.uri)):
        raise RefusedError(f"{stack}: this copy of __main__.py needs a system libvirtd; run ./halab up --stack {stack}")
    _make_usable(backend)
    return backend
