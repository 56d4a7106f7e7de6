"""What the members of a cluster on lab hosts need for fencing: each host's key, and a way to its BMC."""

from __future__ import annotations

from pathlib import Path

from halab.components.cluster import fencing
from halab.components.documents import hosts
from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: fence_ipmilan would put a password into ipmitool's arguments, and the CIB has one address for all members.
_IPMITOOL = '#!/bin/sh\nexec ipmitool "$@" -H {relay} -f {password}\n'


def steps(topology: Topology) -> tuple[Step, ...]:
    """`hosts.configure@N` on every full member."""
    members = (node for cluster in topology.clusters for node in cluster.members)
    return tuple(_configure(topology, node) for node in members) if topology.stack.hosts else ()


def _configure(topology: Topology, node: Node) -> Step:
    with_bmc = [host for host in topology.stack.hosts if host.bmc]
    keys = {fencing.key(host): fencing.key_file(host) for host in topology.stack.hosts}
    keys |= {fencing.password(host): fencing.password_file(host) for host in with_bmc}
    relay = hosts.address(topology, topology.placement[node.name]).ip
    files = tuple(
        File(fencing.ipmitool(host), _IPMITOOL.format(relay=relay, password=fencing.password_file(host)), mode=0o755)
        for host in with_bmc
    )
    env = {"KEYS": " ".join(f"{name}={path}" for name, path in keys.items()), "BMC": "yes" if with_bmc else ""}
    return configured(RECIPE, node.name, env, files, frozenset(keys))
