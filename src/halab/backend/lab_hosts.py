"""The backend of a cloud on the libvirtds of other machines. hosts/ has their tunnels, fence daemons and BMCs."""

from __future__ import annotations

from dataclasses import replace

from halab.backend.deployed import Deployed
from halab.backend.hosts import attachment, removal, shell
from halab.backend.network import egress, repair
from halab.backend.system import SystemLibvirt
from halab.backend.teardown import Remains, Teardown
from halab.components.variant import LabHost


class LabHosts(SystemLibvirt):
    @property
    def is_local(self) -> bool:
        return False

    def repair_networks(self, deployed: Deployed) -> list[str]:
        def repair_on(host: LabHost) -> list[str]:
            prefix = None if host.remote else ()
            repairs = repair.restore(deployed.at(host.uri).resources, host.uri, prefix)
            return [f"{line} on host {host.name}" for line in repairs.values()]

        lines = [line for of_host in shell.each(repair_on, self.topology.stack.hosts) for line in of_host]
        if lines:
            attachment.resume(self.paths)
            egress.resume(self.topology, self.paths, self.uri)
        return lines

    def remove(self, teardown: Teardown) -> Remains:
        with teardown.lock_state():
            remains = removal.remove(self.topology, self.paths, teardown)
        if remains.left:
            return replace(remains, is_postponed=True)
        teardown.forget()
        return replace(remains, left=tuple(self.own_hypervisor.remove()))
