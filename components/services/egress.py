"""`networks.egress`: the gateways forward to a router on the outer network, which halab runs on the host."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured
from halab.components.services import provider
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: Between the router and slirp4netns. RFC 6890 reserves these addresses, so they hide no server.
_TRANSIT = IPv4Network("192.0.0.0/25")
#: slirp4netns answers pings to the first itself, and passes queries to the second on to the host's name server.
UPLINK, NAME_SERVER = _TRANSIT[2], _TRANSIT[3]
_UNIT = "/etc/systemd/system/halab-egress.service"


def address(topology: Topology) -> IPv4Address:
    """The router's address. The host has the one before it."""
    return topology.outer.cidr[2]


def router(topology: Topology) -> dict[str, str]:
    """The fields of the router's EgressConfig."""
    return {
        "bridge": topology.outer.bridge,
        "address": f"{address(topology)}/{topology.outer.cidr.prefixlen}",
        "transit": str(_TRANSIT),
        "cloud": str(topology.cloud.cidr),
    }


def rules(topology: Topology, chain: str) -> str:
    """The lines that a chain of the gateway's ruleset gains. Instances are forwarded to the outer network anyway."""
    by_chain = {
        # Neutron gives instances its own node's name server, which is the gateway.
        "input": [f'iifname "{provider.INTERFACE}" {protocol} dport 53 accept' for protocol in ("udp", "tcp")],
        "forward": ["iifname $CLOUD oifname $OUTER accept"],
        "postrouting": [f"oifname $OUTER ip saddr {topology.cloud.cidr} masquerade"],
    }
    return "".join(f"        {rule}\n" for rule in by_chain[chain]) if topology.stack.networks.egress else ""


def _unit(topology: Topology) -> str:
    return f"""[Unit]
Description=Default route for networks.egress
After=networking.service
Wants=networking.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/sbin/ip route replace default via {address(topology)}
ExecStop=-/sbin/ip route delete default via {address(topology)}

[Install]
WantedBy=multi-user.target
"""


def steps(topology: Topology) -> tuple[Step, ...]:
    if not topology.stack.networks.egress:
        return ()
    return tuple(
        configured(
            RECIPE,
            node.name,
            env={"UNIT": _UNIT, "UPLINK": str(UPLINK)},
            files=(File(_UNIT, _unit(topology)),),
            after=(f"gateway.configure@{node.name}",),
            # Only a step with members is undone when it leaves the plan.
            members=frozenset({node.name}),
        )
        for node in topology.running(Service.GATEWAY)
    )
