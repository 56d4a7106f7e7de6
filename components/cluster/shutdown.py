"""An orderly shutdown: HAProxy stops using a node's backends before the node is gone."""

from __future__ import annotations

from pathlib import Path

from components.recipe import File, Recipe
from components.services import haproxy
from components.steps import Step, configured
from components.topology import Node, Topology
from components.variant import Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
_SCRIPT = Path(__file__).parent / "files" / "shutdown.sh"
_SCRIPT_PATH = "/usr/local/lib/halab/shutdown.sh"
#: Seconds from a backend's first failed check until HAProxy marks it down, and one to spare.
_FALL = 3
#: systemd stops units in the reverse of this order.
_DRAIN = "After=pacemaker.service mariadb.service galera-check.service keepalived.service"
_LINGER = "After=network.target\nBefore=network-online.target mariadb.service"


def _unit(action: str, description: str, order: str, seconds: int) -> File:
    text = f"""[Unit]
Description={description}
{order}

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop={_SCRIPT_PATH} {action} {seconds}
TimeoutStopSec={seconds + 60}

[Install]
WantedBy=multi-user.target
"""
    return File(f"/etc/systemd/system/halab-{action}.service", text)


def _step(topology: Topology, node: Node) -> Step:
    seconds = topology.stack.timers.haproxy_check + _FALL
    units = [_unit("linger", "Stay reachable until HAProxy has marked this node down", _LINGER, seconds)]
    if Service.GALERA in node.services:
        units.append(_unit("drain", "Hand the database's clients over before a shutdown", _DRAIN, seconds))
    names = " ".join(Path(unit.path).name for unit in units)
    return configured(
        RECIPE, node.name, {"UNITS": names}, (*units, File(_SCRIPT_PATH, _SCRIPT.read_text(), mode=0o755))
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """`shutdown.configure@N` on every node that has a backend of HAProxy."""
    proxied = {listener.service for listener in haproxy.listeners(topology) if topology.running(Service.HAPROXY)}
    return tuple(_step(topology, node) for node in topology.nodes if proxied.intersection(node.services))
