"""Every stack on this host: from its files, its folder in the state, and the processes that live."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cached_property
from pathlib import Path

from halab.backend import inventory
from halab.backend.hypervisor.paths import HypervisorError, Paths, state_folder
from halab.backend.machines import Running
from halab.backend.network.claims import Claim
from halab.components.model.topology import Topology
from halab.components.variant import StackError
from halab.components.variant.keys import STACK_NAME
from halab.debug import ignoring
from halab.embedded.engine.storage.lock import cli_locks, held
from halab.stack import pulumi_backend
from halab.stack.destroyed import destroyed
from halab.stack.record import Record, checkpoint, emptied, known_record
from halab.stack.workspace import Workspace


class Condition(StrEnum):
    """`busy`: a command is changing it. `interrupted`: an up or a down ended before its time. `destroyed`: by Pulumi's
    own `destroy`, which leaves what halab keeps beside the VMs.
    """

    BUSY = "busy"
    VERIFIED = "verified"
    UP = "up"
    STOPPED = "stopped"
    INTERRUPTED = "interrupted"
    DESTROYED = "destroyed"
    DOWN = "down"


def condition(record: Record | None, *, busy: bool, running: int, traces: bool, destroyed: bool = False) -> Condition:
    """`running`: how many of its VMs do; `traces`: whether its folder or its state is there. Pure."""
    if busy:
        return Condition.BUSY
    if destroyed:
        return Condition.DESTROYED
    if record is None or not record.hypervisor:
        return Condition.INTERRUPTED if traces or running else Condition.DOWN
    if not (record.built or record.verified):
        return Condition.INTERRUPTED
    if not running:
        return Condition.STOPPED
    return Condition.VERIFIED if record.verified else Condition.UP


@dataclass(frozen=True)
class Known:
    """`state`: the folder of the stacks it is among. `file`: its stack file in `project`, None without one."""

    name: str
    state: Path
    project: Path
    file: Path | None
    record: Record | None
    busy: bool
    traces: bool
    machines: tuple[Running, ...]

    @cached_property
    def workspace(self) -> Workspace | None:
        """As it was last brought up, else by its file; None when neither can be read any more."""
        with ignoring(StackError, HypervisorError):
            return Workspace.deployed(self.project, self.name, self.state)
        return None

    @property
    def topology(self) -> Topology | None:
        return self.workspace.topology if self.workspace else None

    @cached_property
    def destroyed(self) -> bool:
        """Whether `pulumi destroy` took its VMs away."""
        cloud = self.topology.stack.cloud if self.topology else self.name
        return not (self.busy or self.machines) and destroyed(self.state, self.name, cloud)

    @property
    def is_up(self) -> bool:
        """Whether it has, or is about to have, something on this host."""
        return self.record is not None and bool(self.record.hypervisor) and not self.destroyed

    @property
    def claim(self) -> Claim | None:
        """What it has taken, None when it is down."""
        if self.record is None or self.topology is None or not self.is_up:
            return None
        return Claim.of(self.topology, self.record.hypervisor)

    @property
    def root(self) -> Path:
        return self.state / "stacks" / self.name

    @property
    def paths(self) -> Paths:
        return Paths(self.name, self.root)


def known(project: Path, processes: Iterable[Running], state: Path | None = None) -> list[Known]:
    """All stacks, by name: those of the checkout and of the state folder, and those of others' state folders that run
    something."""
    own = state or state_folder()
    processes = tuple(processes)
    files = {path.stem.removeprefix("Pulumi."): path for path in sorted((project / "stacks").glob("Pulumi.*.yaml"))}
    names = {(own, name) for name in files} | {(own, name) for name in _names(own)}
    names |= {(one.root.parent.parent, one.root.name) for one in processes if one.root}
    return [
        _known(project, state, name, files.get(name) if state == own else None, processes)
        for state, name in sorted(names, key=lambda one: (one[0] != own, one[1], one[0]))
        if STACK_NAME.fullmatch(name)
    ]


def _names(state: Path) -> Iterator[str]:
    for path in (state / "stacks").glob("*"):
        if path.is_dir():
            yield path.name
    for path in pulumi_backend.state_file(pulumi_backend.own(state), "").parent.glob("*.json"):
        yield path.stem


def _known(project: Path, state: Path, name: str, described: Path | None, processes: tuple[Running, ...]) -> Known:
    root, file = state / "stacks" / name, checkpoint(state, name)
    found = Known(
        name=name,
        state=state,
        project=project,
        file=described,
        record=known_record(state, name),
        busy=any(map(held, (*root.parent.glob(f".{name}.*.lock"), file.with_suffix(".lock")))) or _marked(file),
        traces=root.exists() or (file.exists() and not emptied(file)),
        machines=(),
    )

    def domains() -> Iterator[str]:
        yield from (node.domain for node in (found.topology.nodes if found.topology else ()))

    backend_name = found.record.hypervisor if found.record else ""
    return replace(found, machines=inventory.processes(backend_name, found.paths, domains(), processes))


def _marked(file: Path) -> bool:
    """Whether a Pulumi CLI that lives on this host changes the state."""
    marks = cli_locks(file)
    for mark in marks.glob("*.json") if marks else ():
        with ignoring(OSError, ValueError, KeyError, TypeError):
            if Path("/proc", str(json.loads(mark.read_text())["pid"])).exists():
                return True
    return False
