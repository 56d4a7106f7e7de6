"""Which hypervisor a plain `pulumi up` uses, and whether the nodes are VMs or containers."""

from __future__ import annotations

import os
import shutil
from dataclasses import replace
from pathlib import Path

from halab.components import invocation
from halab.embedded.hypervisor import Hypervisor
from halab.errors import RefusedError
from halab.host import doctor
from halab.stack import engines, hypervisors, nodes
from halab.stack.claims import on_this_host
from halab.stack.deployed import Deployed
from halab.stack.hypervisors import DOMAIN_TYPE, Choice
from halab.stack.workspace import Workspace


def choose(workspace: Workspace, deployed: Deployed, preview: bool, *, add_plugins: bool) -> tuple[Choice, nodes.Kind]:
    """The hypervisor and the kind of node that ./halab up would choose. Raises RefusedError.

    `add_plugins`: whether a project that does not list halab's plugins may get containers.
    """
    stack = workspace.topology.stack
    if forced := os.environ.get(DOMAIN_TYPE):
        stack = replace(stack, hypervisor=replace(stack.hypervisor, domain_type=forced))
        workspace = replace(workspace, topology=replace(workspace.topology, stack=stack))
    possible = add_plugins or engines.has_plugins(Path.cwd())
    # Without its packages, a host would seem to have neither KVM nor containers.
    if hypervisors.choose(workspace, containers=possible).embedded:
        _require_packages(stack.name)
    kind = nodes.choose(workspace, containers=possible, boot=not preview, deployed=deployed)
    containers = kind.domain_type == nodes.CONTAINERS
    if containers and not possible:
        raise no_containers(stack.name, engines.NO_PLUGINS)
    choice = hypervisors.choose(workspace, containers=containers)
    if not (containers or choice.embedded):
        return _answering(stack.name, choice), kind
    engines.provide_plugins(Path.cwd(), invocation.halab())
    return Choice(True, Hypervisor(stack.name, workspace.state, containers=containers).uri, choice.why), kind


def _require_packages(stack: str) -> None:
    lacking = [requirement.name for requirement in doctor.lacks(embedded=True) if not requirement.optional]
    if lacking:
        doctor.require_supported_system()
        raise RefusedError(f"{stack}: this host lacks {', '.join(lacking)}: run {doctor.INSTALL} as root")


def _answering(stack: str, choice: Choice) -> Choice:
    if not on_this_host(choice.uri) or shutil.which("virsh") is None or hypervisors.answers(choice.uri):
        return choice
    raise RefusedError(f"{stack}: no libvirtd answers on {choice.uri}: virsh -c {choice.uri} version says why")


def no_containers(stack: str, why: str) -> RefusedError:
    return RefusedError(f"{stack}: hypervisor.domain_type: lxc: {why}: ./halab up --engine embedded --stack {stack}")


def for_vms(workspace: Workspace, preview: bool) -> Choice:
    """For the program of halab 0.1.0. It starts no embedded hypervisor, so it can only preview on one that runs."""
    stack = workspace.stack
    choice = hypervisors.choose(workspace, containers=False)
    if not choice.embedded:
        return _answering(stack, choice)
    if not (preview and hypervisors.answers(choice.uri)):
        raise RefusedError(f"{stack}: this copy of __main__.py needs a system libvirtd; run ./halab up --stack {stack}")
    engines.provide_plugins(Path.cwd(), invocation.halab())
    return choice
