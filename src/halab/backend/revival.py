"""Brings a lab host back into its cloud after a fault."""

from __future__ import annotations

from halab.backend import libvirt
from halab.backend.hosts import attachment, ipmi
from halab.backend.interface import Backend
from halab.components.variant import LabHost
from halab.errors import HalabError
from halab.host.waiting import wait_for

#: Seconds for a server to boot.
_BOOT_TIMEOUT = 900.0


def revive(backend: Backend, host: LabHost) -> str:
    """Power the host on if its BMC has powered it off, start its nodes, and attach it. Returns what was done."""
    actions = []
    if host.bmc and ipmi.power(host.bmc, "status") == "off":
        ipmi.power(host.bmc, "on")
        actions.append(f"host {host.name} powered on")

    def answers() -> bool:
        return libvirt.answers(host.uri) and bool(_node_states(backend, host))

    if not wait_for(answers, _BOOT_TIMEOUT, awaited=f"libvirtd at {host.uri}"):
        raise HalabError(f"waited {_BOOT_TIMEOUT:.0f} s for {host.uri}; it does not answer")
    # Before the fence daemon runs again, or a fencing that is still pending would start the same nodes.
    for node, state in _node_states(backend, host).items():
        if state == "shut off":
            backend.power.on(node)
            actions.append(f"{node} powered on")
    for stored in attachment.stored(backend.paths):
        if stored.host == host.name:
            attachment.attach(backend.paths, stored)
    actions.append(f"host {host.name} attached again")
    return "; ".join(actions)


def _node_states(backend: Backend, host: LabHost) -> dict[str, str]:
    """The power state of each node on the host. Empty while the host does not answer."""
    vms = backend.power.vms()
    return {node.name: vms[node.name].state for node in backend.topology.on(host) if vms[node.name].known}
