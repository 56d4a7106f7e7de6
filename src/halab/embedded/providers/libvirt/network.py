"""libvirt:index/network:Network."""

from __future__ import annotations

import ipaddress
from collections.abc import Container
from typing import Any, ClassVar

from lxml import etree

from halab.embedded.providers.libvirt.host import Host, api, find, gone
from halab.embedded.providers.libvirt.pool import XSLT
from halab.embedded.providers.libvirt.xml import node, render
from halab.embedded.providers.schema import Field, Fields, stated
from halab.provider import Call, Created, Props, ProviderError


class Network:
    fields: ClassVar[Fields] = {
        "name": Field(str, required=True),
        "mode": Field(str, default="nat"),
        "bridge": Field(str, computed=True),
        "addresses": Field(list),
        "autostart": Field(bool, replaces=False, computed=True),
        "dhcp": Field(dict, computed=True, fields={"enabled": Field(bool, computed=True)}),
        "xml": XSLT,
    }
    computed: ClassVar[tuple[str, ...]] = ("autostart", "bridge", "dhcp", "dns")

    def create(self, host: Host, call: Call, inputs: Props) -> Created:
        libvirt = api()
        name, text = inputs["name"], render(network_xml(inputs), inputs)
        connection = host.connection()
        with host.defining:
            if find(lambda: connection.networkLookupByName(name), "VIR_ERR_NO_NETWORK") is not None:
                raise ProviderError(
                    f"Network {name}: a network of that name exists at {host.uri} and is not this stack's: "
                    f"rename one, or remove it with virsh net-destroy and net-undefine"
                )
            network = connection.networkDefineXML(text)
            try:
                network.create()
                network.setAutostart(int(inputs.get("autostart", False)))
            except libvirt.libvirtError:
                if network.isActive():
                    network.destroy()
                network.undefine()
                raise
        return Created(network.UUIDString(), stated(inputs) | _live(network))

    def read(self, host: Host, call: Call, id_: str, outputs: Props) -> Props | None:
        network = _by_id(host, id_)
        return None if network is None else outputs | _live(network)

    def update(self, host: Host, call: Call, id_: str, old: Props, inputs: Props) -> Props:
        network = _by_id(host, id_)
        if network is None:
            raise ProviderError(f"Network {inputs['name']} is gone from {host.uri}: run up with --refresh")
        if not network.isActive():
            network.create()
        if "autostart" in inputs:
            network.setAutostart(int(inputs["autostart"]))
        return stated(inputs) | _live(network)

    def delete(self, host: Host, call: Call, id_: str, outputs: Props) -> None:
        libvirt = api()
        network = _by_id(host, id_)
        if network is None:
            return
        try:
            if network.isActive():
                network.destroy()
            network.undefine()
        except libvirt.libvirtError as error:
            if not gone(error, "VIR_ERR_NO_NETWORK"):
                raise


def stop_bridgeless(network: Any, links: Container[str]) -> bool:
    """Stop a network whose bridge somebody deleted, which to libvirt runs on. `links`: the interfaces there are.

    Whether it was so.
    """
    if not network.isActive() or network.bridgeName() in links:
        return False
    network.destroy()
    return True


def network_xml(inputs: Props) -> etree._Element:
    """<network>, isolated and without DHCP. The host takes the first address of each subnet."""
    name, addresses = inputs["name"], inputs.get("addresses", [])
    if inputs["mode"] != "none" or (addresses and inputs.get("dhcp", {}).get("enabled", True)):
        raise ProviderError(f"Network {name}: the embedded engine has only mode none, without DHCP: use --engine cli")
    bridge = node("bridge", **({"name": inputs["bridge"]} if inputs.get("bridge") else {}), stp="on")
    ips = (
        node("ip", family=f"ipv{subnet.version}", address=str(subnet[1]), prefix=str(subnet.prefixlen))
        for subnet in map(ipaddress.ip_network, addresses)
    )
    return node("network", node("name", name), bridge, *ips)


def _by_id(host: Host, id_: str) -> Any | None:
    return find(lambda: host.connection().networkLookupByUUIDString(id_), "VIR_ERR_NO_NETWORK")


def _live(network: Any) -> Props:
    tree = etree.fromstring(network.XMLDesc(0))
    forward, bridge, dns = tree.find("forward"), tree.find("bridge"), tree.find("dns")
    addresses = [
        str(ipaddress.ip_network(f"{ip.get('address')}/{ip.get('prefix') or ip.get('netmask')}", strict=False))
        for ip in tree.findall("ip")
    ]
    live: Props = {
        "name": network.name(),
        "mode": "none" if forward is None else forward.get("mode", "nat"),
        "bridge": "" if bridge is None else bridge.get("name", ""),
        "autostart": bool(network.autostart()),
        "dhcp": {"enabled": tree.find("ip/dhcp") is not None},
        "dns": {"enabled": dns is None or dns.get("enable", "yes") == "yes", "localOnly": False},
    }
    return live | ({"addresses": addresses} if addresses else {})
