"""Restores a stack's networks that were stopped or removed without halab, and reconnects its nodes.

A network keeps its UUID: with another, the engine would rebuild every node on it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from lxml import etree

from halab import children
from halab.components.variant import LabHost
from halab.embedded.hypervisor import Fence, Hypervisor
from halab.embedded.hypervisor.links import links
from halab.embedded.providers.libvirt.host import Host, api, find
from halab.embedded.providers.libvirt.network import network_xml, stop_bridgeless
from halab.embedded.providers.libvirt.xml import node, render
from halab.errors import HalabError, RefusedError
from halab.stack import egress, host_link
from halab.stack.claims import on_this_host
from halab.stack.deployed import DOMAIN, NETWORK, Deployed
from halab.stack.hosts import attachment, shell
from halab.stack.hypervisors import Choice, opened
from halab.stack.workspace import Workspace


def repair(workspace: Workspace, choice: Choice, deployed: Deployed) -> list[str]:
    """Restore the networks of the stack's state, and restart the daemons whose bridge was affected.

    Returns a line for each repair. Raises RefusedError if a foreign network has one of the names.
    """
    if hosts := workspace.topology.stack.hosts:
        return _repair_hosts(workspace, hosts, deployed)
    prefix: Sequence[str] | None = None
    if choice.embedded:
        prefix = Hypervisor(workspace.stack, workspace.state).inside()
    elif on_this_host(choice.uri):
        prefix = ()
    found = restore(deployed.resources, choice.uri, prefix)
    fence = Fence(workspace.paths, choice.uri)
    # A daemon that listened on a deleted bridge does not hear a new bridge of the same name.
    if fence.setting("interface") in found and not fence.held:
        fence.start(prefix or ())
    egress.resume(workspace, choice.uri)
    host_link.converge(workspace, choice.uri)
    if found:
        workspace.note(verified="")
    return list(found.values())


def _repair_hosts(workspace: Workspace, hosts: Iterable[LabHost], deployed: Deployed) -> list[str]:
    def on(host: LabHost) -> list[str]:
        found = restore(deployed.at(host.uri).resources, host.uri, None if host.remote else ())
        return [f"{line} on host {host.name}" for line in found.values()]

    lines = [line for found in shell.each(on, hosts) for line in found]
    if lines:
        attachment.resume(workspace.paths)
        egress.resume(workspace, workspace.topology.stack.hosts[0].uri)
        workspace.note(verified="")
    return lines


def restore(state: Sequence[Mapping[str, Any]], uri: str, prefix: Sequence[str] | None) -> dict[str, str]:
    """Make the networks of a state run with their nodes connected. Returns the problems that it found, by bridge.

    `prefix` runs a command in the bridges' namespace; None if that is on another host.
    """
    networks = [resource for resource in state if resource.get("type") == NETWORK and not resource.get("delete")]
    if not networks:
        return {}
    domains = {str(resource["outputs"]["name"]) for resource in state if resource.get("type") == DOMAIN}
    found: dict[str, str] = {}
    with opened(uri) as host:
        there = None if prefix is None else links(prefix)
        for resource in networks:
            name, bridge = str(resource["outputs"]["name"]), str(resource["outputs"]["bridge"])
            wrong = list(_network(host, resource, there))
            if prefix is not None:
                there = links(prefix) if wrong or there is None else there
                wrong += _reconnect(host, resource, domains, prefix, there)
            if wrong:
                found[bridge] = f"network {name} {', '.join(wrong)}"
            if "was stopped" in wrong and prefix is None and any(_plugged(host, name, domains)):
                raise HalabError(
                    f"{found[bridge]}; it runs again, but its nodes are off it until libvirtd at {uri} restarts "
                    "(systemctl restart libvirtd), then ./halab up"
                )
    return found


def _network(host: Host, resource: Mapping[str, Any], there: Mapping[str, str | None] | None) -> Iterator[str]:
    """Repair the network, and yield its problems. `there`: the host's interfaces, if known."""
    connection, name, id_ = host.connection(), str(resource["outputs"]["name"]), str(resource["id"])
    network = find(lambda: connection.networkLookupByUUIDString(id_), "VIR_ERR_NO_NETWORK")
    if network is None and find(lambda: connection.networkLookupByName(name), "VIR_ERR_NO_NETWORK") is not None:
        raise RefusedError(
            f"network {name} at {host.uri} has the stack's name, but not its UUID ({id_}): "
            f"virsh -c {host.uri} net-destroy {name}; virsh -c {host.uri} net-undefine {name}; then ./halab up"
        )
    if network is None or not network.isPersistent():
        yield "was undefined"
        tree = network_xml(resource["inputs"])
        tree.insert(1, node("uuid", id_))
        network = connection.networkDefineXML(render(tree, resource["inputs"]))
        network.setAutostart(int(resource["inputs"].get("autostart", False)))
    if there is not None and stop_bridgeless(network, there):
        yield "had lost its bridge"
    elif not network.isActive():
        yield "was stopped"
    if not network.isActive():
        network.create()


def _reconnect(
    host: Host,
    resource: Mapping[str, Any],
    domains: Iterable[str],
    prefix: Sequence[str],
    masters: Mapping[str, str | None],
) -> Iterator[str]:
    """Put the nodes' interfaces back on the bridge, and yield how many were off it."""
    name, bridge = str(resource["outputs"]["name"]), str(resource["outputs"]["bridge"])
    off = [port for port in _plugged(host, name, domains) if port in masters and masters[port] != bridge]
    for port in off:
        command = [*prefix, "ip", "link", "set", "dev", port, "master", bridge]
        done = children.ask(command)
        if done.returncode:
            raise HalabError(
                f"network {name}: {port}, a node's interface, is not on its bridge {bridge}, and cannot be put there: "
                f"{done.stderr.strip()}; sudo ip link set dev {port} master {bridge}, or restart libvirtd, "
                "then ./halab up"
            )
    if off:
        yield f"had {len(off)} of its nodes' interfaces off its bridge"


def _plugged(host: Host, network: str, domains: Iterable[str]) -> Iterator[str]:
    """The host's interfaces of the running nodes on the network."""
    for domain in host.connection().listAllDomains(api().VIR_CONNECT_LIST_DOMAINS_ACTIVE):
        if domain.name() in domains:
            for nic in etree.fromstring(domain.XMLDesc(0)).iterfind("devices/interface[@type='network']"):
                source, target = nic.find("source"), nic.find("target")
                if source is not None and target is not None and source.get("network") == network:
                    yield target.get("dev", "")
