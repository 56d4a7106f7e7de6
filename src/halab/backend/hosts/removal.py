"""Takes a cloud off its lab hosts. A host that does not answer is remembered for the next `down`.

Objects are found by their names and marks, since an engine would stop at the first provider that is absent.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, field

from halab import debug
from halab.backend import objects
from halab.backend.hosts import attachment, shell
from halab.backend.hypervisor import Paths
from halab.backend.objects import Owner
from halab.backend.teardown import Remains, Teardown
from halab.components.documents import hosts
from halab.components.documents.hosts import Attachment
from halab.components.model.topology import Topology
from halab.components.variant import Role
from halab.embedded.providers.libvirt.host import NoLibvirtError
from halab.errors import HalabError, RefusedError
from halab.host.files import write_text


def require_known(topology: Topology, paths: Paths, abandoned_hosts: Collection[str]) -> None:
    """Raises RefusedError if `down --forget` names a host that the cloud does not have."""
    if not abandoned_hosts:
        return
    names = [machine.host for machine in _machines(topology, paths)]
    for name in abandoned_hosts:
        if name not in names:
            known = ", ".join(names) or "none"
            raise RefusedError(f"--forget: {name!r}: not a host of {paths.stack}, which has {known}")


def remove(topology: Topology, paths: Paths, teardown: Teardown) -> Remains:
    """Clean all hosts at once, except those that an earlier `down` has cleaned or that are abandoned."""
    clean_hosts = set(teardown.abandoned_hosts)
    if paths.leaving.exists():
        clean_hosts.update(paths.leaving.read_text().split())
    machines = [machine for machine in _machines(topology, paths) if machine.host not in clean_hosts]
    removals = [_Removal(topology, paths, teardown.owner, machine) for machine in machines]

    def remember_clean_hosts() -> None:
        if teardown.is_recorded:
            write_text(paths.leaving, " ".join(sorted(clean_hosts)))

    def on_every_host(stage: Callable[[_Removal], None]) -> None:
        shell.each(lambda removal: removal.attempt(stage), removals)

    remember_clean_hosts()
    on_every_host(_Removal.find)
    # All hosts are detached before any node goes, or its cluster would have that node's host powered off.
    on_every_host(_Removal.detach)
    on_every_host(_Removal.delete)
    on_every_host(_Removal.sweep)
    clean_hosts.update(removal.machine.host for removal in removals if not removal.left)
    remember_clean_hosts()
    return Remains(
        left=tuple(line for removal in removals for line in removal.left),
        foreign=tuple(line for removal in removals for line in removal.foreign),
        absent_hosts=tuple(removal.machine.host for removal in removals if removal.is_absent),
    )


def _machines(topology: Topology, paths: Paths) -> list[Attachment]:
    """The machines of the topology, and those that an interrupted `up` has not yet detached."""
    machines = {machine.host: machine for machine in hosts.attachments(topology)}
    with debug.ignoring(HalabError):  # A damaged file must not stop a down.
        for machine in attachment.stored(paths):
            machines.setdefault(machine.host, machine)
    return list(machines.values())


@dataclass
class _Removal:
    """The removal of the cloud from one machine."""

    topology: Topology
    paths: Paths
    owner: Owner
    machine: Attachment
    #: The objects with the cloud's names that the machine's libvirt had when it was last asked.
    named: list[objects.Object] = field(default_factory=list)
    #: A line for each thing that remains on the machine, or may remain.
    left: list[str] = field(default_factory=list)
    is_absent: bool = False

    @property
    def foreign(self) -> list[str]:
        return [f"{item} on host {self.machine.host}" for item in self.named if item.stranger]

    def attempt(self, stage: Callable[[_Removal], None]) -> None:
        """Run the stage, unless an earlier one has failed or another cloud has this one's name on the machine."""
        if self.left or any(item.is_namesake for item in self.named):
            return
        try:
            stage(self)
        except (shell.HostError, NoLibvirtError) as error:
            self._give_up(error.reason)
        except HalabError as error:
            self._give_up(str(error))

    def _give_up(self, reason: str) -> None:
        self.left.append(f"host {self.machine.host}: whatever it has of the stack ({reason})")
        self.is_absent = True

    def find(self) -> None:
        if self.machine.uri:
            self.named = objects.named(self.topology, self.machine.uri, self.owner)

    def detach(self) -> None:
        self._note_left(attachment.detach(self.paths, self.machine))

    def delete(self) -> None:
        if not self.machine.uri:
            return
        self._note_left(objects.remove(self.machine.uri, self.named))
        self.find()
        self._note_left([str(item) for item in self.named if not item.stranger])

    def sweep(self) -> None:
        """Delete the logs, AppArmor profiles and bridges that libvirt leaves, except those of foreign objects."""
        topology = self.topology
        spared = {item.name for item in self.named}
        domains = [node.domain for node in topology.nodes if node.domain not in spared]
        variables = {
            "DOMAINS": f"{topology.prefix}-({'|'.join(Role)})-[0-9]+",
            "SPARED": " ".join(spared),
            "UUIDS": " ".join(uuid for domain in domains for uuid in self.owner.uuids(domain)),
            "BRIDGES": " ".join(network.bridge for network in topology.networks if network.name not in spared),
        }
        self._note_left(attachment.run(self.machine, "sweep", **variables).splitlines())

    def _note_left(self, lines: list[str]) -> None:
        self.left += [f"{line} on host {self.machine.host}" for line in lines]
