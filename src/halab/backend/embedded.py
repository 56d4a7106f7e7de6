"""The backend of a cloud with a libvirtd of its own, in namespaces of its own. hypervisor/ runs that libvirtd."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from halab.backend import objects, traces
from halab.backend.deployed import Deployed
from halab.backend.hypervisor import Fence, Hypervisor, programs
from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.interface import Backend
from halab.backend.kinds import NodeKind
from halab.backend.network import egress, host_link, repair
from halab.backend.network.claims import Claim, Clash
from halab.backend.network.namespace import CloudNamespace
from halab.backend.objects import Owner
from halab.backend.teardown import Remains, Teardown
from halab.components.model.topology import Node
from halab.components.variant import Service
from halab.errors import RefusedError
from halab.host.probe import virt_type

#: How the hypervisor's lines about libvirt's objects begin.
_OBJECT_LINES = ("domain", "network /", "pool", "volume")


class Embedded(Backend):
    family = EMBEDDED
    is_isolated = True

    @property
    def uri(self) -> str:
        return self._hypervisor.uri

    @property
    def is_local(self) -> bool:
        return True

    @property
    def pool_folder(self) -> Path:
        return self.paths.pool / self.topology.prefix

    @property
    def fence(self) -> Fence:
        return self._hypervisor.fence

    def console_log(self, node: Node) -> Path:
        return self._node_logs / f"{node.domain}-console.log"

    def clashes(self, neighbours: Sequence[Claim], owner: Owner, *, is_built: bool) -> list[Clash]:
        return host_link.clashes(self.topology, self._hypervisor)

    def stored_objects(self) -> list[str]:
        return [line for line in self._hypervisor.leftovers() if line.startswith(_OBJECT_LINES)]

    def require_reachable(self) -> None:
        stack = self.paths.stack
        if os.geteuid() != 0:
            raise RefusedError(f"{stack}: it runs on the embedded hypervisor, which only root can enter")
        if not any(process.role == "holder" for process in self._hypervisor.processes()):
            raise RefusedError(f"{stack}: its hypervisor does not run (was this host rebooted?); ./halab up starts it")

    def open_network(self) -> CloudNamespace:
        return CloudNamespace(self._hypervisor.holder())

    def qemu(self) -> Path:
        return programs.emulator(self.paths)

    def command_prefix(self) -> Sequence[str]:
        return self._hypervisor.inside()

    def start_libvirt(self, *, shares_uuids: bool = False) -> None:
        if shares_uuids:
            self._hypervisor.leave_unconfined()
        self._hypervisor.start()
        if self.kind is NodeKind.CONTAINERS:
            computes = [node.domain for node in self.topology.running(Service.COMPUTE)]
            self._hypervisor.give_kvm(computes if computes and virt_type(self.paths.state).kvm else ())

    def start(self) -> None:
        self.start_libvirt()
        egress.resume(self.topology, self.paths, self.uri)
        host_link.prepare(self.topology, self._hypervisor)
        host_link.converge(self.topology, self._hypervisor)

    def connect_outside(self) -> None:
        egress.converge(self.topology, self.paths, self.uri)
        host_link.converge(self.topology, self._hypervisor)

    def repair_networks(self, deployed: Deployed) -> list[str]:
        prefix = self.command_prefix()
        repairs = repair.restore(deployed.resources, self.uri, prefix)
        repair.restart_fence(self.fence, repairs, prefix)
        egress.resume(self.topology, self.paths, self.uri)
        host_link.converge(self.topology, self._hypervisor)
        return list(repairs.values())

    def may_have_running_nodes(self) -> bool:
        return bool(self._hypervisor.processes())

    def remove(self, teardown: Teardown) -> Remains:
        hypervisor = self.own_hypervisor
        teardown.drop_snapshots(self.pool_folder)
        profiles = self.apparmor_profiles(teardown.owner)
        if self.paths.has_containers:
            # All that the engine would delete one by one goes with the hypervisor's folder.
            with teardown.lock_state():
                hypervisor.stop()
        else:
            teardown.destroy(hypervisor.start)
        teardown.forget()
        left = [*hypervisor.remove(), *traces.remove(profiles)]
        namesakes = objects.named_at_any(self.topology, teardown.other_libvirts, teardown.owner)
        return Remains(tuple(left), namesakes)

    def apparmor_profiles(self, owner: Owner) -> traces.Traces:
        if programs.are_own(self.paths):  # They are in the stack's own namespace, and go with that.
            return traces.Traces()
        if self.paths.unconfined.exists():  # The profiles with its nodes' UUIDs are the original's.
            return traces.Traces()
        return traces.find(self.topology, self._node_logs, owner).without_logs()

    @property
    def _hypervisor(self) -> Hypervisor:
        containers = self.kind is NodeKind.CONTAINERS
        return Hypervisor(self.paths.stack, self.paths.state, self.kind.needs_kvm, containers=containers)

    @property
    def _node_logs(self) -> Path:
        return self.paths.log / "qemu"
