"""Moves a whole process into a stack's network. Everything but fault/ and dashboard/ uses a Connection instead."""

from __future__ import annotations

from collections.abc import Mapping

from halab.embedded.hypervisor.hypervisor import Hypervisor
from halab.stack.connection import running as running
from halab.stack.keys import Keys
from halab.stack.power import Power
from halab.stack.remote import Remote
from halab.stack.workspace import Record, Workspace

keys, remote = Keys.of, Remote.of


def enter(workspace: Workspace) -> str:
    hypervisor = reach(workspace)
    return hypervisor.uri if hypervisor else (workspace.record() or Record()).hypervisor


def domains(workspace: Workspace, uri: str) -> Mapping[str, str]:
    return Power(workspace.topology, uri).states()


def reach(workspace: Workspace) -> Hypervisor | None:
    if hypervisor := running(workspace):
        hypervisor.enter()
    return hypervisor
