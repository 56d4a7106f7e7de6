"""Restores a cloud's networks that were stopped or removed without halab, and reconnects its nodes.

A network keeps its UUID: with another, the engine would rebuild every node on it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from enum import StrEnum
from typing import Any

from lxml import etree

from halab import children
from halab.backend.deployed import DOMAIN, NETWORK
from halab.backend.hypervisor import Fence
from halab.backend.hypervisor.links import links
from halab.backend.libvirt import opened
from halab.embedded.providers.libvirt.host import Host, api, find
from halab.embedded.providers.libvirt.network import network_xml, stop_bridgeless
from halab.embedded.providers.libvirt.xml import node, render
from halab.errors import HalabError, RefusedError

Resource = Mapping[str, Any]


class Defect(StrEnum):
    """What was wrong with a network. The values complete a sentence that begins with its name."""

    UNDEFINED = "was undefined"
    BRIDGELESS = "had lost its bridge"
    STOPPED = "was stopped"


def restore(state: Sequence[Resource], uri: str, prefix: Sequence[str] | None) -> dict[str, str]:
    """Make the networks of a state run, with their nodes connected. Returns what was wrong, by bridge.

    `prefix` runs a command beside the bridges; None if they are on another host. Raises RefusedError if a foreign
    network has one of the names.
    """
    networks = [resource for resource in state if resource.get("type") == NETWORK and not resource.get("delete")]
    if not networks:
        return {}
    domains = {str(resource["outputs"]["name"]) for resource in state if resource.get("type") == DOMAIN}
    repairs: dict[str, str] = {}
    with opened(uri) as host:
        for network in networks:
            if prefix is None:
                problems = _restore_elsewhere(host, network, domains)
            else:
                problems = _restore_here(host, network, domains, prefix)
            if problems:
                repairs[str(network["outputs"]["bridge"])] = _sentence(network, problems)
    return repairs


def restart_fence(fence: Fence, repaired_bridges: Collection[str], prefix: Sequence[str]) -> None:
    """Restart the fence daemon if its bridge was repaired: it does not hear a new bridge of the same name."""
    if fence.setting("interface") in repaired_bridges and not fence.held:
        fence.start(prefix)


def _restore_here(host: Host, network: Resource, domains: Collection[str], prefix: Sequence[str]) -> list[str]:
    bridge_of_link = links(prefix)
    problems: list[str] = list(_start(host, network, bridge_of_link))
    if problems:
        bridge_of_link = links(prefix)
    name = str(network["outputs"]["name"])
    bridge = str(network["outputs"]["bridge"])
    ports = [port for port in _ports(host, name, domains) if port in bridge_of_link]
    loose_ports = [port for port in ports if bridge_of_link[port] != bridge]
    for port in loose_ports:
        _plug(name, port, bridge, prefix)
    if loose_ports:
        problems.append(f"had {len(loose_ports)} of its nodes' interfaces off its bridge")
    return problems


def _restore_elsewhere(host: Host, network: Resource, domains: Collection[str]) -> Sequence[str]:
    """Restore a network on another host. Raises HalabError if running nodes there have lost their bridge."""
    defects = _start(host, network, None)
    if Defect.STOPPED in defects and any(_ports(host, str(network["outputs"]["name"]), domains)):
        raise HalabError(
            f"{_sentence(network, defects)}; it runs again, but its nodes are off it until libvirtd at {host.uri} "
            "restarts (systemctl restart libvirtd), then ./halab up"
        )
    return defects


def _sentence(network: Resource, problems: Sequence[str]) -> str:
    return f"network {network['outputs']['name']} {', '.join(problems)}"


def _start(host: Host, resource: Resource, host_links: Mapping[str, str | None] | None) -> list[Defect]:
    """Define and start the network where that is needed. `host_links` are the host's interfaces, if known."""
    connection = host.connection()
    name = str(resource["outputs"]["name"])
    uuid = str(resource["id"])
    network = find(lambda: connection.networkLookupByUUIDString(uuid), "VIR_ERR_NO_NETWORK")
    if network is None and find(lambda: connection.networkLookupByName(name), "VIR_ERR_NO_NETWORK") is not None:
        raise RefusedError(
            f"network {name} at {host.uri} has the stack's name, but not its UUID ({uuid}): "
            f"virsh -c {host.uri} net-destroy {name}; virsh -c {host.uri} net-undefine {name}; then ./halab up"
        )
    defects = []
    if network is None or not network.isPersistent():
        defects.append(Defect.UNDEFINED)
        definition = network_xml(resource["inputs"])
        definition.insert(1, node("uuid", uuid))
        network = connection.networkDefineXML(render(definition, resource["inputs"]))
        network.setAutostart(int(resource["inputs"].get("autostart", False)))
    if host_links is not None and stop_bridgeless(network, host_links):
        defects.append(Defect.BRIDGELESS)
    elif not network.isActive():
        defects.append(Defect.STOPPED)
    if not network.isActive():
        network.create()
    return defects


def _plug(network: str, port: str, bridge: str, prefix: Sequence[str]) -> None:
    reply = children.ask([*prefix, "ip", "link", "set", "dev", port, "master", bridge])
    if reply.returncode:
        raise HalabError(
            f"network {network}: {port}, a node's interface, is not on its bridge {bridge}, and cannot be put there: "
            f"{reply.stderr.strip()}; sudo ip link set dev {port} master {bridge}, or restart libvirtd, "
            "then ./halab up"
        )


def _ports(host: Host, network: str, domains: Collection[str]) -> Iterator[str]:
    """The host's interfaces that belong to the running nodes on the network."""
    for domain in host.connection().listAllDomains(api().VIR_CONNECT_LIST_DOMAINS_ACTIVE):
        if domain.name() not in domains:
            continue
        for nic in etree.fromstring(domain.XMLDesc(0)).iterfind("devices/interface[@type='network']"):
            source = nic.find("source")
            target = nic.find("target")
            if source is not None and target is not None and source.get("network") == network:
                yield target.get("dev", "")
