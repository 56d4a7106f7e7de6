"""Runs the router through which the nodes of a stack with `networks.egress` reach the host's network."""

from __future__ import annotations

import json
import os
import sys

from halab.backend.hypervisor import Hypervisor, Paths
from halab.backend.hypervisor.egress import Egress, EgressConfig
from halab.backend.libvirt import on_this_host
from halab.components.model.topology import Topology
from halab.components.services.egress import router
from halab.errors import DONE, HalabError, RefusedError


def require(topology: Topology, uri: str) -> None:
    """Raises RefusedError if the stack wants egress and cannot have it on that libvirt."""
    if not topology.stack.networks.egress:
        return
    key = f"{topology.stack.name}: networks.egress: true"
    if not on_this_host(uri):
        raise RefusedError(f"{key}: it needs a hypervisor on this host, not {uri}")
    if os.geteuid() != 0:
        raise RefusedError(f"{key}: only root can connect its router to the stack's bridge")


def resume(topology: Topology, paths: Paths, uri: str) -> None:
    """Restart a router that has died or lost its bridge. The first start is left to the Pulumi program."""
    if not topology.stack.networks.egress:
        return
    egress = _egress(paths, uri)
    config = EgressConfig(**router(topology))
    egress.outside()
    if egress.enabled and config.bridge in egress.links():
        egress.start(config)


def converge(topology: Topology, paths: Paths, uri: str) -> None:
    """Start or remove the router as the stack file says. The cloud's networks must exist."""
    if topology.stack.networks.egress:
        _egress(paths, uri).start(EgressConfig(**router(topology)))
    else:
        Egress(paths).remove()


def start(stack: str) -> int:
    """`halab egress start`. The Pulumi program runs it, with `uri` and `router` as JSON on stdin."""
    try:
        request = json.load(sys.stdin)
        uri = request["uri"]
        config = EgressConfig(**request["router"])
    except (ValueError, KeyError, TypeError) as error:
        raise HalabError(f"egress start: stdin is not the program's JSON ({type(error).__name__})") from None
    _egress(Paths.of(stack), uri).start(config)
    print(f"the egress router is {config.address} on {config.bridge}")
    return DONE


def stop(stack: str) -> int:
    """`halab egress stop`."""
    Egress(Paths.of(stack)).remove()
    return DONE


def _egress(paths: Paths, uri: str) -> Egress:
    if paths.serve(uri):
        return Egress(paths, Hypervisor(paths.stack, paths.state).holder())
    return Egress(paths)
