"""Takes a stack off its lab hosts. A host that does not answer is remembered for the next `down`.

Objects are found by their names and marks, since an engine would stop at the first provider that is absent.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, field

from halab.components import hosts
from halab.components.hosts import Attachment
from halab.components.variant import Role
from halab.errors import HalabError, RefusedError
from halab.provider import ProviderError
from halab.stack import objects
from halab.stack.hosts import attachment, shell
from halab.stack.objects import Owner
from halab.stack.record import LEAVING
from halab.stack.workspace import Workspace, write_text


@dataclass(frozen=True, slots=True)
class Remains:
    """`foreign`: others' objects with the stack's names. `absent`: the hosts on which the removal could not run."""

    left: tuple[str, ...] = ()
    foreign: tuple[str, ...] = ()
    absent: tuple[str, ...] = ()


@dataclass
class _Removal:
    """Of the stack from one machine. `left` has a line for each thing that remains there, or may remain."""

    workspace: Workspace
    owner: Owner
    machine: Attachment
    named: list[objects.Object] = field(default_factory=list)
    left: list[str] = field(default_factory=list)
    absent: bool = False

    def step(self, work: Callable[[_Removal], None]) -> None:
        """After a failure, and on a host where another cloud has the stack's name, nothing more is done."""
        if self.left or any(item.stranger == objects.NAMESAKE for item in self.named):
            return
        try:
            work(self)
        except (HalabError, ProviderError) as error:
            said = str(error).removeprefix(f"host {self.machine.host}: ").removesuffix(": run ./halab doctor")
            self.left.append(f"host {self.machine.host}: whatever it has of the stack ({said})")
            self.absent = True

    def find(self) -> None:
        self.named = objects.named(self.workspace.topology, self.machine.uri, self.owner) if self.machine.uri else []

    def detach(self) -> None:
        self._note(attachment.detach(self.workspace.paths, self.machine))

    def delete(self) -> None:
        if not self.machine.uri:
            return
        self._note(objects.remove(self.machine.uri, self.named))
        self.find()
        self._note([str(item) for item in self.named if not item.stranger])

    def sweep(self) -> None:
        topology, spared = self.workspace.topology, {item.name for item in self.named}
        domains = (node.domain for node in topology.nodes if node.domain not in spared)
        variables = {
            "DOMAINS": f"{topology.prefix}-({'|'.join(Role)})-[0-9]+",
            "SPARED": " ".join(spared),
            "UUIDS": " ".join(uuid for domain in domains for uuid in self.owner.uuids(domain)),
            "BRIDGES": " ".join(network.bridge for network in topology.networks if network.name not in spared),
        }
        self._note(attachment.run(self.machine, "sweep", **variables).splitlines())

    def _note(self, lines: list[str]) -> None:
        self.left += [f"{line} on host {self.machine.host}" for line in lines]


def _machines(workspace: Workspace) -> list[Attachment]:
    """Those of the description, and those that an interrupted `up` has not yet detached."""
    described = {machine.host: machine for machine in hosts.attachments(workspace.topology)}
    try:
        return [*described.values(), *(one for one in attachment.stored(workspace.paths) if one.host not in described)]
    except HalabError:  # a damaged file must not stop a down
        return list(described.values())


def check(workspace: Workspace, forget: Collection[str]) -> None:
    """Raises RefusedError for a host to forget that the stack does not have."""
    names = [machine.host for machine in _machines(workspace)] if forget else []
    for name in forget:
        if name not in names:
            raise RefusedError(
                f"--forget: {name!r}: not a host of {workspace.stack}, which has {', '.join(names) or 'none'}"
            )


def remove(workspace: Workspace, owner: Owner, forget: Collection[str]) -> Remains:
    """`forget`: hosts that will not return."""
    mark = workspace.paths.root / LEAVING
    clean = {*(mark.read_text().split() if mark.exists() else ()), *forget}
    removals = [_Removal(workspace, owner, machine) for machine in _machines(workspace) if machine.host not in clean]

    def remember() -> None:
        if workspace.record():
            write_text(mark, " ".join(sorted(clean)))

    def everywhere(work: Callable[[_Removal], None]) -> None:
        shell.each(lambda removal: removal.step(work), removals)

    remember()
    # All hosts are detached before any node goes, or its cluster would have that node's host powered off.
    for work in (_Removal.find, _Removal.detach, _Removal.delete, _Removal.sweep):
        everywhere(work)
    clean |= {removal.machine.host for removal in removals if not removal.left}
    remember()
    return Remains(
        tuple(line for one in removals for line in one.left),
        tuple(f"{item} on host {one.machine.host}" for one in removals for item in one.named if item.stranger),
        tuple(one.machine.host for one in removals if one.absent),
    )
