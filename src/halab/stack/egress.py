"""Runs the egress router of a stack with `networks.egress`, on either hypervisor."""

from __future__ import annotations

import json
import os
import sys

from halab.components.services.egress import router
from halab.embedded.hypervisor import Hypervisor
from halab.embedded.hypervisor.egress import Egress, EgressConfig
from halab.errors import DONE, HalabError, RefusedError
from halab.stack.claims import on_this_host
from halab.stack.workspace import Workspace


def require(workspace: Workspace, at: str) -> None:
    """Raises RefusedError if the stack wants egress and cannot have it on that hypervisor."""
    if not workspace.topology.stack.networks.egress:
        return
    key = f"{workspace.stack}: networks.egress: true"
    if not on_this_host(at):
        raise RefusedError(f"{key}: it needs a hypervisor on this host, not {at}")
    if os.geteuid() != 0:
        raise RefusedError(f"{key}: only root can connect its router to the stack's bridge")


def resume(workspace: Workspace, uri: str) -> None:
    """Before an engine runs: restart a router that has died or lost its bridge. A new one is the program's to start."""
    if workspace.topology.stack.networks.egress:
        egress, config = _of(Hypervisor(workspace.stack, workspace.state), uri), _config(workspace)
        egress.outside()
        if egress.enabled and config.bridge in egress.links():
            egress.start(config)


def converge(workspace: Workspace, uri: str) -> None:
    """Start or remove the router of a cloud whose networks exist, without an engine."""
    if workspace.topology.stack.networks.egress:
        _of(Hypervisor(workspace.stack, workspace.state), uri).start(_config(workspace))
    else:
        Egress(workspace.paths).remove()


def start(stack: str) -> int:
    """For the Pulumi program, which passes `uri` and `router` as JSON on stdin."""
    try:
        given = json.load(sys.stdin)
        uri, config = given["uri"], EgressConfig(**given["router"])
    except (ValueError, KeyError, TypeError) as error:
        raise HalabError(f"egress start: stdin is not the program's JSON ({type(error).__name__})") from None
    _of(Hypervisor(stack), uri).start(config)
    print(f"the egress router is {config.address} on {config.bridge}")
    return DONE


def stop(stack: str) -> int:
    Egress(Hypervisor(stack).paths).remove()
    return DONE


def _config(workspace: Workspace) -> EgressConfig:
    return EgressConfig(**router(workspace.topology))


def _of(hypervisor: Hypervisor, uri: str) -> Egress:
    return Egress(hypervisor.paths, hypervisor.holder() if hypervisor.paths.serve(uri) else None)
