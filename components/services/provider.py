"""The network between the gateway and OVN's gateway chassis: a VLAN on the cloud's network, where floating IPs are.

They are the upper half of the outer network: the gateway answers for them there and routes them here, so that who is
outside needs no route, and no node but the gateway has a foot there.
"""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured
from halab.components.services import messaging
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
#: The interface on every node that has it.
INTERFACE = "provider"
_VLAN = 100
_UNIT = "/etc/systemd/system/provider.service"


def network(topology: Topology) -> IPv4Network:
    """The floating IPs'."""
    return tuple(topology.outer.cidr.subnets())[1]


def router(topology: Topology) -> IPv4Address:
    """The gateway's address among them."""
    return network(topology)[1]


def gateway(topology: Topology) -> Node:
    """Of several gateways the first: an address has one owner."""
    return topology.running(Service.GATEWAY)[0]


def nodes(topology: Topology) -> tuple[Node, ...]:
    """Those with the interface."""
    return (*topology.running(Service.OVN), gateway(topology)) if topology.running(Service.OVN) else ()


def forwarding(topology: Topology, node: Node) -> str:
    """What nftables lets through the gateway between outside and floating IPs; "" elsewhere.

    Instances are guarded by their security groups. They also reach the services that have clients in them.
    """
    if node not in nodes(topology):
        return ""
    rules = (
        f'        iifname $OUTER oifname "{INTERFACE}" accept\n        iifname "{INTERFACE}" oifname $OUTER accept\n'
    )
    if messaging.is_used_by_instances(topology):
        brokers = ", ".join(str(one.ip) for one in topology.running(Service.RABBITMQ))
        to = f"oifname $CLOUD ip daddr {{ {brokers} }} tcp dport {messaging.PORT}"
        rules += f'        iifname "{INTERFACE}" {to} accept\n'
    for service in topology.stack.services:
        if service.facts.instance_ports and topology.running(service):
            addresses = ", ".join(str(one.ip) for one in topology.running(service))
            ports = ", ".join(map(str, service.facts.instance_ports))
            to = f"oifname $CLOUD ip daddr {{ {addresses} }} meta l4proto {{ tcp, udp }} th dport {{ {ports} }}"
            rules += f'        iifname "{INTERFACE}" {to} accept\n'
    return rules


def pings(topology: Topology, node: Node) -> str:
    """The input rule by which instances can ping their external network's gateway; "" elsewhere."""
    rule = f'        iifname "{INTERFACE}" ip daddr {router(topology)} icmp type echo-request accept\n'
    return rule if node in nodes(topology) else ""


def _unless_nic(command: str) -> str:
    """A container has a NIC of that name in the VLAN's place."""
    return f"/bin/sh -c 'systemd-detect-virt --quiet --container || {command}'"


def _commands(topology: Topology, node: Node) -> Iterator[str]:
    yield _unless_nic(f"ip link add link eth0 name {INTERFACE} type vlan id {_VLAN}")
    if node == gateway(topology):
        yield f"/sbin/ip address replace {router(topology)}/{network(topology).prefixlen} dev {INTERFACE}"
        yield "/sbin/sysctl -q -w net.ipv4.conf.eth1.proxy_arp=1 net.ipv4.neigh.eth1.proxy_delay=0"
    yield f"/sbin/ip link set {INTERFACE} up"


def unit(topology: Topology, node: Node) -> str:
    """The unit that makes the interface at every boot."""
    commands = "".join(f"ExecStart={command}\n" for command in _commands(topology, node))
    return f"""[Unit]
Description=VLAN of the floating IPs
After=networking.service
Wants=networking.service

[Service]
Type=oneshot
RemainAfterExit=yes
{commands}ExecStop={_unless_nic(f"ip link delete {INTERFACE}")}

[Install]
WantedBy=multi-user.target
"""


def steps(topology: Topology) -> tuple[Step, ...]:
    """`provider.configure@N` on the gateway and on every gateway chassis."""
    return tuple(
        configured(RECIPE, node.name, env={"UNIT": _UNIT}, files=(File(_UNIT, unit(topology, node)),))
        for node in nodes(topology)
    )
