"""The provider network carries the floating IPs. It is a VLAN between the gateway node and OVN's gateway chassis.

The floating IPs are the upper half of the outer network. The gateway answers ARP for them there, and routes their
traffic into this VLAN. So outside clients need no route, and only the gateway is attached to the outer network.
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
#: The name of the provider network's interface on a node.
INTERFACE = "provider"
_VLAN = 100
_UNIT = "/etc/systemd/system/provider.service"


def network(topology: Topology) -> IPv4Network:
    """The range of the floating IPs, which is the upper half of the outer network."""
    return tuple(topology.outer.cidr.subnets())[1]


def router(topology: Topology) -> IPv4Address:
    """The gateway's address on the provider network."""
    return network(topology)[1]


def gateway(topology: Topology) -> Node:
    """The gateway node that routes the floating IPs. It is always the first, because an address has only one owner."""
    return topology.running(Service.GATEWAY)[0]


def nodes(topology: Topology) -> tuple[Node, ...]:
    """The nodes on the provider network, which are the gateway chassis and the gateway. Without OVN there are none."""
    if not topology.running(Service.OVN):
        return ()
    return (*topology.running(Service.OVN), gateway(topology))


def _addresses(topology: Topology, service: Service) -> str:
    """The addresses of the service's nodes, as the elements of an nftables set."""
    return ", ".join(str(node.ip) for node in topology.running(service))


def forwarding(topology: Topology, node: Node) -> str:
    """The nftables rules that forward the floating IPs' traffic, or "" for a node outside the provider network.

    All traffic passes between the outside and the floating IPs, because security groups guard the instances. Instances
    may also reach those services of the cloud whose clients run inside instances.
    """
    if node not in nodes(topology):
        return ""
    from_instances = f'iifname "{INTERFACE}"'
    matches = [f'iifname $OUTER oifname "{INTERFACE}"', f"{from_instances} oifname $OUTER"]
    if messaging.is_used_by_instances(topology):
        brokers = _addresses(topology, Service.RABBITMQ)
        matches.append(f"{from_instances} oifname $CLOUD ip daddr {{ {brokers} }} tcp dport {messaging.PORT}")
    for service in topology.stack.services:
        if service.facts.instance_ports and topology.running(service):
            addresses = _addresses(topology, service)
            ports = ", ".join(map(str, service.facts.instance_ports))
            destination = f"ip daddr {{ {addresses} }} meta l4proto {{ tcp, udp }} th dport {{ {ports} }}"
            matches.append(f"{from_instances} oifname $CLOUD {destination}")
    return "".join(f"        {match} accept\n" for match in matches)


def pings(topology: Topology, node: Node) -> str:
    """The nftables rule that lets instances ping the gateway, or "" for a node outside the provider network."""
    if node not in nodes(topology):
        return ""
    return f'        iifname "{INTERFACE}" ip daddr {router(topology)} icmp type echo-request accept\n'


def _except_in_container(command: str) -> str:
    """Wrap a command so that a container skips it. A container has a NIC of its own in place of the VLAN interface."""
    return f"/bin/sh -c 'systemd-detect-virt --quiet --container || {command}'"


def _commands(topology: Topology, node: Node) -> Iterator[str]:
    """The commands that create the node's interface on the provider network and bring it up."""
    yield _except_in_container(f"ip link add link eth0 name {INTERFACE} type vlan id {_VLAN}")
    if node == gateway(topology):
        yield f"/sbin/ip address replace {router(topology)}/{network(topology).prefixlen} dev {INTERFACE}"
        yield "/sbin/sysctl -q -w net.ipv4.conf.eth1.proxy_arp=1 net.ipv4.neigh.eth1.proxy_delay=0"
    yield f"/sbin/ip link set {INTERFACE} up"


def unit(topology: Topology, node: Node) -> str:
    """The text of the systemd unit that creates the interface at every boot."""
    commands = "".join(f"ExecStart={command}\n" for command in _commands(topology, node))
    return f"""[Unit]
Description=VLAN of the floating IPs
After=networking.service
Wants=networking.service

[Service]
Type=oneshot
RemainAfterExit=yes
{commands}ExecStop={_except_in_container(f"ip link delete {INTERFACE}")}

[Install]
WantedBy=multi-user.target
"""


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that set up the interface on the gateway and on every gateway chassis."""
    return tuple(
        configured(RECIPE, node.name, env={"UNIT": _UNIT}, files=(File(_UNIT, unit(topology, node)),))
        for node in nodes(topology)
    )
