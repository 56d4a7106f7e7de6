"""One line of facts for every stack on this host, as `list` and `prune` show them."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from halab.admission import ages
from halab.admission.known import Condition, Known, condition, known
from halab.backend import inventory
from halab.backend.machines import running
from halab.components.variant import Variant
from halab.stack.record import FILE, STOPPED, refuse_newer
from halab.stack.workspace import Workspace

#: Seconds for a libvirt to say that it is there: a list is not worth waiting for one that hangs.
_ANSWER_LIMIT = 1.0


@dataclass(frozen=True, slots=True)
class Row:
    """`age` in seconds since the first up, or of the file of a stack that is down; None where it is not known.

    `running` of `defined` VMs (None: their libvirt does not answer), `memory` in bytes that they have and `promised` in
    MiB that they may take, `disk` in bytes; `state`: the folder of the stacks it is among; `stopped`:
    seconds since `halab stop`, or None.
    """

    name: str
    variant: str
    owner: str
    since: str
    age: float | None
    condition: Condition
    running: int
    defined: int | None
    memory: int
    promised: int
    disk: int
    hypervisor: str
    file: str
    state: str
    stopped: float | None = None

    @property
    def own_file(self) -> bool:
        """Whether its file is a developer's, none of those that come with halab."""
        return bool(self.file) and self.name not in set(Variant)


def survey(project: Path, state: Path) -> list[Row]:
    """Those of this checkout and state folder first, then those of others' state folders that run something."""
    stacks = known(project, running(), state)
    counter = inventory.NodeCounter(_ANSWER_LIMIT)
    now = datetime.now(UTC)
    return [_row(stack, counter, now) for stack in stacks]


def _row(one: Known, counter: inventory.NodeCounter, now: datetime) -> Row:
    machines = [machine for machine in one.machines if machine.domain]
    at = one.record.hypervisor if one.record else ""
    defined = counter.count(at, one.paths, one.topology.stack.cloud if one.topology else one.name)
    disk = inventory.disk_usage(at, one.paths, one.topology)
    mark = one.root / STOPPED
    return Row(
        name=one.name,
        variant=str(one.topology.stack.variant) if one.topology else "",
        owner=one.record.owner if one.record else "",
        since=one.record.since if one.record else "",
        age=_age(one, now),
        condition=condition(
            one.record, busy=one.busy, running=len(machines), traces=one.traces, destroyed=one.destroyed
        ),
        running=len(machines),
        defined=defined,
        memory=sum(machine.rss for machine in one.machines),
        promised=sum(machine.most_memory for machine in machines),
        disk=disk,
        hypervisor=at,
        file=str(one.file.parent.resolve() / one.file.name) if one.file else "",
        state=str(one.state),
        stopped=max(0.0, now.timestamp() - mark.stat().st_mtime)
        if os.path.exists(mark) and not one.destroyed
        else None,
    )


def _age(one: Known, now: datetime) -> float | None:
    """By its record, which before halab noted the first up has only the time of its last change."""
    if one.record and (age := ages.since(one.record.since, now)) is not None:
        return age
    for path in (one.root / FILE, one.root, one.file):
        if path is not None and path.exists():
            return max(0.0, now.timestamp() - os.stat(path).st_mtime)
    return None


def workspace(project: Path, row: Row) -> Workspace:
    """Raises StackError when nothing is known any more of what the stack is, NewerError for a newer halab's."""
    refuse_newer(Path(row.state), row.name)
    return Workspace.deployed(project, row.name, Path(row.state))


def prunable(rows: Sequence[Row], seconds: float, *, files: bool) -> list[Row]:
    """The stacks that are older than `seconds` or destroyed, oldest first, except those that a command is changing.

    A stack that is down counts only with `files`, and only if its file is the user's own. A stopped stack
    counts from its stop, which was a request to keep its data.
    """
    old = [row for row in rows if row.condition is Condition.DESTROYED or (row.age or 0) > seconds]
    idle = [
        row for row in old if row.condition is not Condition.BUSY and (row.stopped is None or row.stopped > seconds)
    ]
    chosen = [row for row in idle if row.condition is not Condition.DOWN or (files and row.own_file)]
    return sorted(chosen, key=lambda row: (-(row.age or 0), row.name))
