"""An orderly shutdown: HAProxy stops using a node's backends before the node is gone."""

from __future__ import annotations

import math
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured
from halab.components.services import haproxy, openstack
from halab.components.services.registry import declared
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
_SCRIPT = Path(__file__).parent / "files" / "shutdown.sh"
_SCRIPT_PATH = "/usr/local/lib/halab/shutdown.sh"
_UNIT = "halab-drain.service"


def _unit(topology: Topology, node: Node) -> File:
    """systemd stops units in the reverse of their order."""
    seconds = math.ceil(haproxy.exclusion(topology.timing)) + 1
    known = (*declared(openstack.Api), *openstack.apis(topology.stack.brought))
    apis = "".join(f" {api.unit}.service" for api in known if api.service in node.services)
    text = f"""[Unit]
Description=Hand this node's clients over before a shutdown
After=pacemaker.service keepalived.service mariadb.service galera-check.service{apis}

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop={_SCRIPT_PATH} {seconds}
TimeoutStopSec={seconds + 60}

[Install]
WantedBy=multi-user.target
"""
    return File(f"/etc/systemd/system/{_UNIT}", text)


def steps(topology: Topology) -> tuple[Step, ...]:
    """`shutdown.configure@N` on every node that has HAProxy or a backend of it."""
    proxied = {listener.service for listener in haproxy.listeners(topology) if topology.running(Service.HAPROXY)}
    script = File(_SCRIPT_PATH, _SCRIPT.read_text(), mode=0o755)
    return tuple(
        configured(RECIPE, node.name, {"UNIT": _UNIT}, (_unit(topology, node), script))
        for node in topology.nodes
        if {Service.HAPROXY, *proxied}.intersection(node.services)
    )
