"""Brings a lab host back into its cloud after a fault."""

from __future__ import annotations

from halab.components.variant import LabHost
from halab.errors import HalabError
from halab.host.waiting import wait_for
from halab.stack import hypervisors
from halab.stack.hosts import attachment, ipmi
from halab.stack.power import Power
from halab.stack.workspace import Workspace

#: Seconds for a server to boot.
_BOOT = 900.0


def revive(workspace: Workspace, host: LabHost, power: Power) -> str:
    """Power the host on if its BMC has powered it off, attach it, and start its nodes. Returns what was done."""
    done = []
    if host.bmc and ipmi.power(host.bmc, "status") == "off":
        ipmi.power(host.bmc, "on")
        done.append(f"host {host.name} powered on")
    if not wait_for(lambda: hypervisors.answers(host.uri) and bool(_states(workspace, host, power)), _BOOT):
        raise HalabError(f"waited {_BOOT:.0f} s for {host.uri}; it does not answer")
    # Before the daemon runs again, or a fencing that is still pending would start the same nodes.
    for node in [node for node, state in _states(workspace, host, power).items() if state == "shut off"]:
        power.on(node)
        done.append(f"{node} powered on")
    for stored in attachment.stored(workspace.paths):
        if stored.host == host.name:
            attachment.attach(workspace.paths, stored)
    return "; ".join([*done, f"host {host.name} attached again"])


def _states(workspace: Workspace, host: LabHost, power: Power) -> dict[str, str]:
    """Empty while the host does not answer."""
    vms = power.vms()
    return {node.name: vms[node.name].state for node in workspace.topology.on(host) if vms[node.name].known}
