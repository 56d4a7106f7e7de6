"""Routes a cloud with `networks.egress` outwards, through its gateways and a router that halab runs on the host."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured
from halab.components.services import provider
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: This network links the router to slirp4netns. RFC 6890 reserves its addresses, so they hide no real server.
_TRANSIT = IPv4Network("192.0.0.0/25")
#: slirp4netns itself answers pings to this address.
UPLINK = _TRANSIT[2]
#: slirp4netns passes DNS queries to this address on to the host's name server.
NAME_SERVER = _TRANSIT[3]
_UNIT = "/etc/systemd/system/halab-egress.service"


def address(topology: Topology) -> IPv4Address:
    """The router's address on the outer network. It follows the host's own address there."""
    return topology.outer.cidr[2]


def router(topology: Topology) -> dict[str, str]:
    """The settings of the router on the host, as the fields of an `EgressConfig`."""
    return {
        "bridge": topology.outer.bridge,
        "address": f"{address(topology)}/{topology.outer.cidr.prefixlen}",
        "transit": str(_TRANSIT),
        "cloud": str(topology.cloud.cidr),
    }


def rules(topology: Topology, chain: str) -> str:
    """The rules that `networks.egress` adds to one chain of a gateway's nftables ruleset.

    Instances need no forwarding rule here, because their traffic reaches the outer network in any case.
    """
    if not topology.stack.networks.egress:
        return ""
    by_chain = {
        # Neutron gives instances its own node's name server, which is the gateway.
        "input": [f'iifname "{provider.INTERFACE}" {protocol} dport 53 accept' for protocol in ("udp", "tcp")],
        "forward": ["iifname $CLOUD oifname $OUTER accept"],
        "postrouting": [f"oifname $OUTER ip saddr {topology.cloud.cidr} masquerade"],
    }
    return "".join(f"        {rule}\n" for rule in by_chain[chain])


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
