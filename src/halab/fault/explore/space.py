"""The schedules that a stack can have, and the order in which they are tried. Pure.

Single faults are listed. A longer schedule adds a fault to one that has passed, at an event that was seen in that run.
"""

from __future__ import annotations

import random
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from itertools import cycle, zip_longest

from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.fault.explore.schedule import (
    COMPUTE,
    MEMBERS,
    MOST_STEPS,
    NEED_ROOT,
    NODE,
    SERVICES,
    Harm,
    Role,
    Schedule,
    Step,
)

#: By part, the member whose loss clients feel most. Of the others any member will do.
_LEADS = {"database": Role.WRITER, "proxy": Role.OWNER, "redis": Role.MASTER, "pacemaker": Role.COORDINATOR}
_OF_THE_RING = ("corosync", "pacemaker")
_WITH_QUORUM = ("database", "queue", "ovn")
#: The events at which a further fault strikes, each with the part that is then at work.
MOMENTS = {
    "token-lost": NODE,
    "fencing-requested": NODE,
    "node-joined": NODE,
    "vip-started": "proxy",
    "vrrp-master": "proxy",
    "galera-suspected": "database",
    "galera-joiner": "database",
    "galera-donor": "database",
    "rabbitmq-lost": "queue",
    "rabbitmq-paused": "queue",
    "rabbitmq-started": "queue",
    "queue-leader": "queue",
}


def parts(topology: Topology) -> list[str]:
    """The parts of such a cloud that a step can harm."""
    present = [name for name, member in MEMBERS.items() if member.nodes(topology)]
    # The victims of corosync and Pacemaker are chosen among the database's nodes, so all of those must run them.
    ring = MEMBERS["corosync"].nodes(topology)
    if not all(node.name in ring for node in topology.running(Service.GALERA)):
        present = [name for name in present if name not in _OF_THE_RING]
    if topology.running(Service.COMPUTE):
        present.append(COMPUTE)
    return [*present, NODE]


@dataclass(frozen=True, slots=True)
class _Faults:
    """The steps that can harm one part of a cloud."""

    #: Those that put it most plainly to the test, and are tried first.
    plain: list[Step]
    others: list[Step]


def _faults_of(topology: Topology, part: str) -> _Faults:
    nodes = len(topology.running(SERVICES[part]))
    if part == NODE:
        return _faults_of_nodes(nodes)
    if part == COMPUTE:
        plain = (Harm.RESET, Harm.FREEZE, Harm.TUNNEL_CUT)
        others = (Harm.REBOOT, Harm.PARTITION, Harm.LARGE_FRAMES, Harm.KILL, Harm.HANG, Harm.SLOW)
        return _Faults(_steps(COMPUTE, plain, Role.BUSIEST), _steps(COMPUTE, others, Role.BUSIEST))
    return _faults_of_members(part, nodes)


def _steps(part: str, harms: Iterable[Harm], role: Role) -> list[Step]:
    return [Step(part, harm, role) for harm in harms]


def _faults_of_members(part: str, members: int) -> _Faults:
    lead = _LEADS.get(part, Role.BYSTANDER)
    harms = [Harm.KILL, Harm.HANG]
    if members == 1:
        return _Faults(_steps(part, harms, lead), [])
    if MEMBERS[part].ports:
        harms.append(Harm.PORT_CUT)
    plain = _steps(part, harms, lead)
    others = [Step(part, Harm.SLOW, lead)]
    if part in _OF_THE_RING:
        return _Faults(plain, others)
    if part == "database":
        others += _steps(part, (*harms, Harm.SLOW), Role.BYSTANDER)
    if part in _WITH_QUORUM and members > 2:
        others += _steps(part, (Harm.KILL, Harm.HANG), Role.MAJORITY)
    plain.append(Step(part, Harm.KILL, Role.ALL))
    others.append(Step(part, Harm.HANG, Role.ALL))
    return _Faults(plain, others)


def _faults_of_nodes(nodes: int) -> _Faults:
    if nodes == 1:
        return _Faults(_steps(NODE, (Harm.RESET, Harm.REBOOT), Role.WRITER), [])
    plain = _steps(NODE, (Harm.LOSS, Harm.PARTITION, Harm.FREEZE), Role.OWNER)
    others = _steps(
        NODE, (Harm.LOSS, Harm.RESET, Harm.REBOOT, Harm.ONE_WAY, Harm.LOSSY, Harm.LARGE_FRAMES), Role.WRITER
    )
    others.append(Step(NODE, Harm.PEER_CUT, Role.PAIR))
    others.append(Step(NODE, Harm.RESET, Role.ALL))
    if nodes > 2:
        others.append(Step(NODE, Harm.RESET, Role.MAJORITY))
    return _Faults(plain, others)


def continuations(schedule: Schedule, moments: Iterable[tuple[str, bool]]) -> Iterator[Schedule]:
    """The schedules that add one step to this one. That step hits the node which logs one of the `moments`.

    `moments` are the kinds of events that followed the last fault, each with whether that fault was still in place.
    """
    if len(schedule) == MOST_STEPS:
        return
    for event, overlaps in moments:
        yield (*schedule, Step(NODE, Harm.RESET, Role.REPORTER, event, overlaps))
        part = MOMENTS[event]
        for harm in _harms_at_a_moment(part):
            yield (*schedule, Step(part, harm, Role.REPORTER, event, overlaps))


def _harms_at_a_moment(part: str) -> list[Harm]:
    if part == NODE:
        return [Harm.FREEZE]
    if part == "proxy":
        return [Harm.KILL]
    return [Harm.KILL, Harm.HANG, Harm.PORT_CUT]


class Agenda:
    """Gives the schedules in an order that the seed and the outcomes so far determine.

    The plain faults of the changed parts and the faults of extensions come first, in turns. Then three lists take
    turns: the other faults of the changed parts and of whole nodes, the longer schedules, and the faults of the
    remaining parts.
    """

    def __init__(
        self, topology: Topology, changed: Collection[str], seed: int, *, root: bool = True, named: Iterable[str] = ()
    ) -> None:
        """`changed`: the parts on which the user's changes act. Without `root`, faults that need it are left out.

        `named`: the faults that the stack's extensions add.
        """
        self._random = random.Random(seed)
        self._changed = changed
        self._is_root = root
        present = parts(topology)
        self._random.shuffle(present)
        first = []
        near = []
        far = []
        of_nodes = []
        for part in present:
            faults = _faults_of(topology, part)
            plain = self._shuffled(faults.plain)
            others = self._shuffled(faults.others)
            if part in changed:
                first.append(plain)
                near.append(others)
            elif part == NODE:
                of_nodes = plain + others
            else:
                far.append(plain + others)
        first.append([Step(name, Harm.NAMED, Role.CHOSEN) for name in named])
        self._first = _in_turn(first)
        self._near = _in_turn([*near, of_nodes])
        self._far = _in_turn(far)
        self._longer: list[Schedule] = []
        self._turns = cycle((self._near, self._longer, self._far))

    @property
    def remaining(self) -> int:
        return len(self._first) + len(self._near) + len(self._far) + len(self._longer)

    def take(self) -> Schedule | None:
        """The next schedule to try, or None if all have been tried."""
        if self._first:
            return self._first.pop(0)
        if not self.remaining:
            return None
        waiting = next(schedules for schedules in self._turns if schedules)
        if waiting is self._longer:
            return self._take_longer()
        return waiting.pop(0)

    def extend(self, schedule: Schedule, moments: Iterable[tuple[str, bool]]) -> None:
        """Add the continuations of a schedule that has passed. `moments` are those of its trial."""
        self._longer += continuations(schedule, moments)

    def _shuffled(self, steps: Iterable[Step]) -> list[Step]:
        """Those of the steps that this user may take, in random order."""
        possible = [step for step in steps if self._is_root or step.harm not in NEED_ROOT]
        return self._random.sample(possible, len(possible))

    def _take_longer(self) -> Schedule:
        """Draw one of the longer schedules. One whose last step harms a changed part is three times as likely."""
        weights = [3 if schedule[-1].part in self._changed else 1 for schedule in self._longer]
        (index,) = self._random.choices(range(len(weights)), weights)
        return self._longer.pop(index)


def _in_turn(lists: Iterable[list[Step]]) -> list[Schedule]:
    """A schedule for each of these steps: for the first of every list, then for the second of every list, and so on."""
    return [(step,) for steps in zip_longest(*lists) for step in steps if step]
