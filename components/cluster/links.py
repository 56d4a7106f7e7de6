"""The link guard: a node whose link is lossy, or that one peer cannot reach, leaves as if it were dead.

corosync, Galera and RabbitMQ each choose a loser of their own after a cut between two members. Two different losers
leave no majority. So the guard chooses first (files/link_guard.py).
"""

from __future__ import annotations

import json
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: Only root can send from it, which is how a receiver knows that a report comes from the sender's guard.
PORT = 695
UNIT = "halab-link-guard.service"
_FILES = Path(__file__).parent / "files"
_PROGRAM, _MUTE = "/usr/local/lib/halab/link_guard.py", "/usr/local/lib/halab/mute.sh"
_CONFIG = "/etc/halab/link-guard.json"
#: A node with one of these is never silenced: instances or their data would go with it.
_SPARED = frozenset({Service.COMPUTE, Service.NFS, Service.CEPH, Service.GATEWAY})
#: The services whose members talk to each other, and how many of them can spare one.
_CLUSTERED = {Service.GALERA: 3, Service.RABBITMQ: 3, Service.OVN: 3, Service.KEEPALIVED: 2}
#: A judgement needs the node itself, and two others to compare it with.
_LEAST_NODES = 3
#: At a boot it is ready when the node may join, and the services wait for that.
_UNIT_TEXT = f"""[Unit]
Description=Keep a node with a bad link out of its clusters
After=network.target
Before=network-online.target mariadb.service rabbitmq-server.service memcached.service garb.service
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=/usr/bin/python3 -IS {_PROGRAM} {_CONFIG}
ExecStopPost={_MUTE} off {PORT}
RuntimeDirectory=halab-link-guard
TimeoutStartSec=infinity
Restart=always
RestartSec=1
CPUWeight=1000

[Install]
WantedBy=multi-user.target
"""


def _groups(topology: Topology) -> list[tuple[tuple[Node, ...], int]]:
    """The members of each cluster, of Pacemaker or of a service, and the least size at which it can spare one."""
    services = [(topology.voters(service), least) for service, least in _CLUSTERED.items()]
    return [*services, *((cluster.members, 3) for cluster in topology.clusters)]


def guarded(topology: Topology) -> tuple[Node, ...]:
    """The nodes that watch their links to each other, if the profile has a guard and they are enough."""
    clustered = {node for members, _ in _groups(topology) for node in members}
    serving = {node for service in (*topology.stack.proxied, Service.HAPROXY) for node in topology.running(service)}
    return tuple(node for node in topology.nodes if node in clustered | serving and _SPARED.isdisjoint(node.services))


def dispensable(topology: Topology, node: Node) -> bool:
    """Whether the cloud serves without the node."""
    majorities = all(len(members) >= least for members, least in _groups(topology) if node in members)
    single = (service for service in (*topology.stack.proxied, Service.HAPROXY) if topology.running(service) == (node,))
    return majorities and not any(single)


def config(topology: Topology, node: Node) -> str:
    """What link_guard.py reads. `fellows` share a cluster with the node; after a cut it `yields_to` some of them."""
    nodes = guarded(topology)
    peers = [peer for peer in nodes if peer is not node]
    shared = {member for members, _ in _groups(topology) if node in members for member in members}
    fellows = [peer for peer in peers if peer in shared]
    seniors = [peer for peer in fellows if nodes.index(peer) < nodes.index(node) or not dispensable(topology, peer)]
    return json.dumps(
        {
            "broadcast": str(topology.cloud.cidr.broadcast_address),
            "port": PORT,
            "mute": _MUTE,
            "name": node.name,
            "peers": {peer.name: str(peer.ip) for peer in peers},
            "fellows": [peer.name for peer in fellows],
            "yields_to": [peer.name for peer in seniors],
            "dispensable": dispensable(topology, node),
        },
        indent=1,
    )


def _configure(topology: Topology, node: Node) -> Step:
    files = (
        File(_PROGRAM, (_FILES / "link_guard.py").read_text()),
        File(_MUTE, (_FILES / "mute.sh").read_text(), mode=0o755),
        File(_CONFIG, config(topology, node)),
        File(f"/etc/systemd/system/{UNIT}", _UNIT_TEXT),
    )
    wanted = topology.timing.guards_links and len(guarded(topology)) >= _LEAST_NODES
    env = {"UNIT": UNIT, "READS": f"{_PROGRAM} {_CONFIG}", "WANTED": "yes" if wanted else ""}
    return configured(RECIPE, node.name, env, files)


def steps(topology: Topology) -> tuple[Step, ...]:
    """`links.configure@N` on every guarded node."""
    return tuple(_configure(topology, node) for node in guarded(topology))
