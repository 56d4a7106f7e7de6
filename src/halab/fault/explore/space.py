"""The schedules that a stack can have, and the order in which they are tried. Pure.

Single faults are listed. A longer schedule adds a fault to one that has passed, at an event that was seen in that run.
"""

from __future__ import annotations

import random
from collections.abc import Collection, Iterable, Iterator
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
    """Those that the stack has. corosync and Pacemaker count where they run on all of the database's nodes."""
    present = [name for name, member in MEMBERS.items() if member.nodes(topology)]
    ring = MEMBERS["corosync"].nodes(topology)
    if not all(node.name in ring for node in topology.running(Service.GALERA)):
        present = [name for name in present if name not in _OF_THE_RING]
    return [*present, *([COMPUTE] if topology.running(Service.COMPUTE) else []), NODE]


def singles(topology: Topology, part: str) -> tuple[list[Step], list[Step]]:
    """The faults of a part: those that put it most plainly to the test, and the others."""
    count = len(topology.running(SERVICES[part]))
    if part == NODE:
        return _of_nodes(count)
    if part == COMPUTE:
        plain = [Step(COMPUTE, harm, Role.BUSIEST) for harm in (Harm.RESET, Harm.FREEZE, Harm.TUNNEL_CUT)]
        harms = [Harm.REBOOT, Harm.PARTITION, Harm.LARGE_FRAMES, Harm.KILL, Harm.HANG, Harm.SLOW]
        return plain, [Step(COMPUTE, harm, Role.BUSIEST) for harm in harms]
    lead = _LEADS.get(part, Role.BYSTANDER)
    harms = [Harm.KILL, Harm.HANG, *([Harm.PORT_CUT] if MEMBERS[part].ports and count > 1 else [])]
    plain = [Step(part, harm, lead) for harm in harms]
    if count == 1:
        return plain, []
    others = [Step(part, Harm.SLOW, lead)]
    if part in _OF_THE_RING:
        return plain, others
    others += [Step(part, harm, Role.BYSTANDER) for harm in (*harms, Harm.SLOW) if part == "database"]
    others += [Step(part, harm, Role.MAJORITY) for harm in (Harm.KILL, Harm.HANG) if _has_quorum(part) and count > 2]
    return [*plain, Step(part, Harm.KILL, Role.ALL)], [*others, Step(part, Harm.HANG, Role.ALL)]


def _has_quorum(part: str) -> bool:
    return part in ("database", "queue", "ovn")


def _of_nodes(count: int) -> tuple[list[Step], list[Step]]:
    if count == 1:
        return [Step(NODE, harm, Role.WRITER) for harm in (Harm.RESET, Harm.REBOOT)], []
    plain = [Step(NODE, harm, Role.OWNER) for harm in (Harm.LOSS, Harm.PARTITION, Harm.FREEZE)]
    others = [Step(NODE, harm, Role.WRITER) for harm in (Harm.LOSS, Harm.RESET, Harm.REBOOT, Harm.ONE_WAY, Harm.LOSSY)]
    others += [
        Step(NODE, Harm.LARGE_FRAMES, Role.WRITER),
        Step(NODE, Harm.PEER_CUT, Role.PAIR),
        Step(NODE, Harm.RESET, Role.ALL),
    ]
    return plain, [*others, *([Step(NODE, Harm.RESET, Role.MAJORITY)] if count > 2 else [])]


def extensions(schedule: Schedule, moments: Iterable[tuple[str, bool]]) -> Iterator[Schedule]:
    """`moments`: the kinds of events that followed the last fault, each with whether that fault was still in place."""
    if len(schedule) == MOST_STEPS:
        return
    for event, overlaps in moments:
        part = MOMENTS[event]
        yield (*schedule, Step(NODE, Harm.RESET, Role.REPORTER, event, overlaps))
        harms = {NODE: [Harm.FREEZE], "proxy": [Harm.KILL]}.get(part, [Harm.KILL, Harm.HANG, Harm.PORT_CUT])
        for harm in harms:
            yield (*schedule, Step(part, harm, Role.REPORTER, event, overlaps))


class Agenda:
    """Gives the schedules in an order that the seed and the outcomes so far determine.

    The plain faults of the `changed` parts come first, a part after the other. Then three lists take turns: the other
    faults of those parts and of whole nodes, the longer schedules, and the faults of the remaining parts.
    """

    def __init__(self, topology: Topology, changed: Collection[str], seed: int, *, root: bool = True) -> None:
        self._random, self._changed = random.Random(seed), changed
        present = parts(topology)
        self._random.shuffle(present)
        plain, others = {}, {}
        for part in present:
            possible = ([s for s in steps if root or s.harm not in NEED_ROOT] for steps in singles(topology, part))
            plain[part], others[part] = (self._random.sample(steps, len(steps)) for steps in possible)
        near = [part for part in present if part in changed]
        far = [part for part in present if part not in changed and part != NODE]
        nodes = [*([] if NODE in changed else plain[NODE] + others[NODE])]
        self._first = _in_turn(plain[part] for part in near)
        self._near = _in_turn([*(others[part] for part in near), nodes])
        self._far = _in_turn(plain[part] + others[part] for part in far)
        self._longer: list[Schedule] = []
        self._turns = cycle((self._near, self._longer, self._far))

    @property
    def remaining(self) -> int:
        return len(self._first) + len(self._near) + len(self._far) + len(self._longer)

    def take(self) -> Schedule | None:
        if self._first:
            return self._first.pop(0)
        if not self.remaining:
            return None
        waiting = next(schedules for schedules in self._turns if schedules)
        return self._take_longer() if waiting is self._longer else waiting.pop(0)

    def extend(self, schedule: Schedule, moments: Iterable[tuple[str, bool]]) -> None:
        """Tell it of a schedule that has passed."""
        self._longer += extensions(schedule, moments)

    def _take_longer(self) -> Schedule:
        """By chance, and three times as often one that ends with a fault of a changed part."""
        weights = [3 if schedule[-1].part in self._changed else 1 for schedule in self._longer]
        (index,) = self._random.choices(range(len(weights)), weights)
        return self._longer.pop(index)


def _in_turn(lists: Iterable[list[Step]]) -> list[Schedule]:
    return [(step,) for steps in zip_longest(*lists) for step in steps if step]
