"""Starts what a stack needs of its host before an engine runs, also after a reboot of the host."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from halab.embedded.hypervisor import Fence, Hypervisor
from halab.embedded.providers.libvirt.host import api
from halab.provider import ProviderError
from halab.stack import egress, host_link, nodes
from halab.stack.claims import on_this_host
from halab.stack.hosts import attachment
from halab.stack.hypervisors import Choice, every, opened
from halab.stack.workspace import Workspace

#: libvirt notes each VM's MAC address in this folder, but makes the folder only when it first starts a dnsmasq.
_MAC_FOLDER = Path("/var/lib/libvirt/dnsmasq")
_MAC_POOL = f"""<pool type="dir"><name>halab.dnsmasq</name>
<target><path>{_MAC_FOLDER}</path><permissions><mode>0755</mode></permissions></target></pool>"""


def hypervisor(workspace: Workspace, choice: Choice, domain_type: str) -> Hypervisor | None:
    """Start and return the embedded hypervisor; on another, restart the stack's fence daemons and tunnels."""
    if choice.embedded:
        kvm, containers = domain_type == nodes.KVM, domain_type == nodes.CONTAINERS
        embedded = Hypervisor(workspace.stack, workspace.state, kvm, containers=containers)
        embedded.start()
        egress.resume(workspace, embedded.uri)
        host_link.prepare(workspace)
        host_link.converge(workspace, embedded.uri)
        return embedded
    for uri in every(workspace.topology, choice.uri):
        provide_mac_folder(uri)
    attachment.resume(workspace.paths)
    fence = Fence(workspace.paths, choice.uri)
    there = Path("/sys/class/net", fence.setting("interface") or "").exists()
    if fence.config_file.exists() and there and not fence.held and not fence.listening():
        fence.start(())
    egress.resume(workspace, choice.uri)
    return None


def provide_mac_folder(uri: str) -> None:
    """Have libvirtd make the folder by building a transient pool on it, which needs no root.

    A failure is left to the start of the first VM to report: another user's halab may be doing the same just now.
    """
    with suppress(OSError, ProviderError):
        if not (on_this_host(uri) and _MAC_FOLDER.exists()):
            with opened(uri) as host:
                host.connection().storagePoolCreateXML(_MAC_POOL, api().VIR_STORAGE_POOL_CREATE_WITH_BUILD).destroy()
