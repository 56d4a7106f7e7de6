"""The backend of a cloud on a libvirtd that halab does not run, which it shares with whatever else runs there."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from halab.backend import libvirt, objects, traces
from halab.backend.deployed import Deployed
from halab.backend.hosts import attachment
from halab.backend.hypervisor import INSIDE_POOL, Fence
from halab.backend.interface import Backend
from halab.backend.libvirt import on_this_host
from halab.backend.network import egress, neighbourhood, repair
from halab.backend.network.claims import Claim, Clash
from halab.backend.network.namespace import HostNamespace
from halab.backend.objects import Owner
from halab.backend.teardown import Remains, Teardown
from halab.components.model.topology import Node
from halab.debug import ignoring
from halab.embedded.providers.libvirt.host import api
from halab.host.equipment import qemu
from halab.provider import ProviderError

#: libvirt notes each VM's MAC address in this folder, but makes the folder only when it first starts a dnsmasq.
_MAC_FOLDER = Path("/var/lib/libvirt/dnsmasq")
_MAC_POOL = f"""<pool type="dir"><name>halab.dnsmasq</name>
<target><path>{_MAC_FOLDER}</path><permissions><mode>0755</mode></permissions></target></pool>"""


class SystemLibvirt(Backend):
    family = "system"
    is_isolated = False

    @property
    def uri(self) -> str:
        return self.name

    @property
    def is_local(self) -> bool:
        return on_this_host(self.uri)

    @property
    def pool_folder(self) -> Path:
        return INSIDE_POOL / self.topology.prefix

    @property
    def fence(self) -> Fence:
        return Fence(self.paths, self.uri)

    def console_log(self, node: Node) -> Path | None:
        if not on_this_host(self.uri_of(node)):
            return None
        return traces.SYSTEM_LOGS / f"{node.domain}-console.log"

    def clashes(self, neighbours: Sequence[Claim], owner: Owner, *, is_built: bool) -> list[Clash]:
        return neighbourhood.clashes(self.topology, self.uri, neighbours, owner, is_built=is_built)

    def require_reachable(self) -> None:
        """Does nothing: the cloud's bridges are in the host's own network."""

    def open_network(self) -> HostNamespace:
        return HostNamespace()

    def qemu(self) -> Path:
        return qemu.of_host()

    def command_prefix(self) -> Sequence[str]:
        return ()

    def start_libvirt(self, *, shares_uuids: bool = False) -> None:
        """Does nothing: the system starts its libvirtd."""

    def start(self) -> None:
        for uri in self.uris:
            provide_mac_folder(uri)
        attachment.resume(self.paths)
        fence = self.fence
        has_bridge = Path("/sys/class/net", fence.setting("interface") or "").exists()
        if fence.config_file.exists() and has_bridge and not fence.held and not fence.listening():
            fence.start(())
        egress.resume(self.topology, self.paths, self.uri)

    def connect_outside(self) -> None:
        """Converge the egress router. No host link is needed, because the host has an address on the cloud's bridge."""
        egress.converge(self.topology, self.paths, self.uri)

    def repair_networks(self, deployed: Deployed) -> list[str]:
        repairs = repair.restore(deployed.resources, self.uri, () if self.is_local else None)
        repair.restart_fence(self.fence, repairs, ())
        egress.resume(self.topology, self.paths, self.uri)
        return list(repairs.values())

    def may_have_running_nodes(self) -> bool:
        return True

    def remove(self, teardown: Teardown) -> Remains:
        owner = teardown.owner
        named = objects.named(self.topology, self.uri, owner)
        if any(item.is_namesake for item in named):
            # The engine deletes volumes by their paths, which are another cloud's now.
            teardown.drop_snapshots(None)
            left_by_vms = traces.Traces()
        else:
            teardown.drop_snapshots(self.pool_folder if self.is_local else None)
            left_by_vms = self._traces(owner, named)
            teardown.destroy(self.start_libvirt)
        # The engine leaves objects if it has failed, or if the state is lost.
        left = objects.remove(self.uri, objects.named(self.topology, self.uri, owner))
        self.fence.remove()
        if not left:
            teardown.forget()
        left += self.own_hypervisor.remove()
        left += traces.remove(left_by_vms)
        libvirts = {self.uri, *teardown.other_libvirts}
        return Remains(tuple(left), objects.named_at_any(self.topology, libvirts, owner))

    def apparmor_profiles(self, owner: Owner) -> traces.Traces:
        return self._traces(owner, ()).without_logs()

    def _traces(self, owner: Owner, named: Sequence[objects.Object]) -> traces.Traces:
        if not on_this_host(self.uri):
            return traces.Traces()
        foreign_names = {item.name for item in named if item.stranger}
        return traces.find(self.topology, traces.SYSTEM_LOGS, owner, foreign_names)


def provide_mac_folder(uri: str) -> None:
    """Make sure that the folder exists in which libvirt lists the MAC addresses of a network's VMs.

    libvirtd creates it as the folder of a transient pool, which needs no root. A failure is ignored, since another
    user's halab may be doing the same. The start of the first VM then reports it.
    """
    with ignoring(OSError, ProviderError):
        if on_this_host(uri) and _MAC_FOLDER.exists():
            return
        with libvirt.opened(uri) as host:
            host.connection().storagePoolCreateXML(_MAC_POOL, api().VIR_STORAGE_POOL_CREATE_WITH_BUILD).destroy()
