"""Survivors are told: every node drops its connections to a fenced node, and to a VIP that has moved."""

from __future__ import annotations

import json
from pathlib import Path

from halab.components.cluster import fencing
from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: Only root can send from it, which is how a receiver knows that a notice comes from the sender's daemon.
PORT = 694
UNIT = "halab-survivor.service"
#: The number that marks the daemon's routes (rtnetlink(7), rtm_protocol).
PROTOCOL = 194
#: The alert agent, which Pacemaker calls after each fencing.
ALERT = "/usr/local/lib/halab/fenced.sh"
_PROGRAM, _CONFIG = "/usr/local/lib/halab/survivor.py", "/etc/halab/survivor.json"
_FILES = Path(__file__).parent / "files"
#: Without the daemon nobody would remove a route, so its routes go with it.
_UNIT_TEXT = f"""[Unit]
Description=Drop connections to fenced nodes and to VIPs that have moved
After=network.target
StartLimitIntervalSec=0

[Service]
ExecStart=/usr/bin/python3 -IS {_PROGRAM} {_CONFIG} /run/halab-survivor/fenced
ExecStopPost=-/usr/bin/ip -4 route flush proto {PROTOCOL}
RuntimeDirectory=halab-survivor
Restart=always
RestartSec=1
CPUWeight=1000
NoNewPrivileges=yes

[Install]
WantedBy=multi-user.target
"""


def config(topology: Topology) -> str:
    """What survivor.py reads. `fencers`: the nodes that may report a fencing."""
    return json.dumps(
        {
            "interface": "eth0",
            "broadcast": str(topology.cloud.cidr.broadcast_address),
            "port": PORT,
            "protocol": PROTOCOL,
            "fencers": [str(node.ip) for cluster in topology.clusters for node in cluster.members],
            "vips": [str(vip.ip) for vip in topology.vips],
        },
        indent=1,
    )


def _neighbours(topology: Topology) -> str:
    """Where nobody tells the survivors, a connection to a lost node fails at once only when ARP has failed.

    An idle socket's next packet counts as a sign of the peer's life, so the timers must run out between two of those.
    """
    seconds = fencing.silence(topology).neighbour
    reachable, delay, retransmit = (30_000, 5, 1000) if seconds is None else (round(1000 * seconds), 0, 200)
    values = {"base_reachable_time_ms": reachable, "delay_first_probe_time": delay, "retrans_time_ms": retransmit}
    return "".join(f"net.ipv4.neigh.eth0.{name} = {value}\n" for name, value in values.items())


def steps(topology: Topology) -> tuple[Step, ...]:
    """`survivors.configure@N` on every node."""
    sysctl = File("/etc/sysctl.d/60-halab-neighbours.conf", _neighbours(topology))
    files = (
        File(_PROGRAM, (_FILES / "survivor.py").read_text()),
        File(_CONFIG, config(topology)),
        File(f"/etc/systemd/system/{UNIT}", _UNIT_TEXT),
        File(ALERT, (_FILES / "fenced.sh").read_text(), mode=0o755),
        sysctl,
    )
    env = {
        "UNIT": UNIT,
        "READS": f"{_PROGRAM} {_CONFIG}",
        "SYSCTL": sysctl.path,
        "WANTED": "yes" if topology.timing.tells_survivors else "",
    }
    return tuple(configured(RECIPE, node.name, env, files) for node in topology.nodes)
