"""Runs the gateway, which provides DNS and DHCP for the cloud's network and is the only way in from outside."""

from __future__ import annotations

from ipaddress import IPv4Address
from pathlib import Path

from halab.components.cluster import survivors
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Listener, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured
from halab.components.services import egress, haproxy, openstack, provider
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("gateway.sh"))
_SYSCTL = "net.ipv4.ip_forward = 1\nnet.ipv4.conf.all.rp_filter = 1\n"
#: DHCP gives unknown machines the addresses between these offsets in the cloud network, above the block of every role.
GUESTS = (1000, 1021)


def _open(topology: Topology) -> tuple[Listener, ...]:
    """The listeners that the stack's `networks.open` makes reachable from outside."""
    wanted = topology.stack.networks.open
    return tuple(
        listener for listener in haproxy.listeners(topology) if listener.service in wanted and not listener.inside
    )


def ports(topology: Topology) -> tuple[int, ...]:
    """The TCP ports that answer on a gateway's outer address; every other one is dropped."""
    return tuple(sorted(listener.port for listener in _open(topology)))


def ruleset(topology: Topology, node: Node) -> str:
    """The nftables rules of a gateway. Its cloud-init seed gives the interfaces the names that they use.

    From outside, only connections to the translated ports are forwarded, so nothing else in the cloud can be reached,
    whatever routes the outside has. The nodes' own traffic is forwarded outwards only with `networks.egress`.
    """
    outer = node.nics[1].ip
    translate = "".join(
        f"        iifname $OUTER ip daddr {outer} tcp dport {listener.port} "
        f"dnat to {topology.vip(listener.service).ip}:{listener.port}\n"
        for listener in _open(topology)
    )
    return f"""define CLOUD = "eth0"
define OUTER = "eth1"

table inet halab
delete table inet halab
table inet halab {{
    chain input {{
        type filter hook input priority filter; policy drop;
        iifname "lo" accept
        ct state established,related accept
        iifname $CLOUD ip protocol icmp accept
        iifname $CLOUD ip saddr {topology.cloud.cidr} tcp dport {{ 22, 53 }} accept
        iifname $CLOUD ip saddr {topology.cloud.cidr} udp dport 53 accept
        iifname $CLOUD udp dport 67 accept
        iifname $CLOUD ip saddr {topology.cloud.cidr} udp dport {survivors.PORT} accept
{provider.pings(topology, node)}{egress.rules(topology, "input")}    }}
    chain forward {{
        type filter hook forward priority filter; policy drop;
        ct state established,related accept
        iifname $OUTER oifname $CLOUD ct status dnat accept
{provider.forwarding(topology, node)}{egress.rules(topology, "forward")}    }}
    chain prerouting {{
        type nat hook prerouting priority dstnat; policy accept;
{translate}    }}
    chain postrouting {{
        type nat hook postrouting priority srcnat; policy accept;
        oifname $CLOUD ct status dnat masquerade
{egress.rules(topology, "postrouting")}    }}
}}
"""


def _address(topology: Topology, offset: int) -> IPv4Address:
    return topology.cloud.cidr.network_address + offset


def dnsmasq(topology: Topology, node: Node) -> str:
    """The text of dnsmasq.conf, with the cloud's DNS zone and a fixed lease for each node's MAC address.

    dnsmasq forwards other queries only if the stack has `networks.egress`.
    """
    domain = topology.domain
    hosts = "".join(f"host-record={host.name}.{domain},{host.name},{host.ip}\n" for host in topology.nodes)
    vips = "".join(f"host-record={vip.name}.{domain},{vip.ip}\n" for vip in topology.vips)
    leases = "".join(f"dhcp-host={host.nics[0].mac},{host.ip},{host.name},infinite\n" for host in topology.nodes)
    first, last = (_address(topology, offset) for offset in GUESTS)
    upstream = f"server={egress.NAME_SERVER}\n" if topology.stack.networks.egress else ""
    return f"""listen-address=127.0.0.1,{node.ip}
bind-interfaces
no-hosts
no-resolv
{upstream}domain-needed
bogus-priv
domain={domain}
local=/{domain}/
{hosts}{vips}dhcp-authoritative
dhcp-range={first},{last},{topology.cloud.cidr.netmask},12h
dhcp-option=option:router,{node.ip}
dhcp-option=option:dns-server,{node.ip}
{leases}"""


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.GATEWAY)
    configure = tuple(
        configured(
            RECIPE,
            node.name,
            files=(
                File("/etc/nftables.conf", ruleset(topology, node)),
                File("/etc/dnsmasq.conf", dnsmasq(topology, node)),
                File("/etc/sysctl.d/60-halab-gateway.conf", _SYSCTL),
            ),
        )
        for node in nodes
    )
    configure += egress.steps(topology)
    exposed = _open(topology)
    ready_after = {"haproxy.ready", *(step.name for step in configure)}
    for listener in exposed:
        ready_after |= openstack.entered(topology, listener.service)
    ready = Step(
        name="gateway.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={
            "CLOUD_ADDRESS": str(nodes[0].ip),
            "PORTS": " ".join(str(port) for port in ports(topology)),
            "NAMES": " ".join(f"{vip.name}.{topology.domain}/{vip.ip}" for vip in topology.vips),
            "FRONTS": " ".join(f"{topology.vip(listener.service).ip}/{listener.port}" for listener in exposed),
        },
        after=frozenset(ready_after),
        timeout=900,
    )
    return (*configure, ready)


PART = ServicePart(Service.GATEWAY, steps)
