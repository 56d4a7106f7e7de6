"""A schedule of faults, as data. Pure.

A step names its fault and its victims as calls of `halab.fault.faults` and `halab.fault.targets`. A trial makes those
calls, and a written test spells them out, so the two cannot differ.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum, auto

from halab.components.variant import Service
from halab.fault.catalog import half_dead

#: Seconds for which a fault lasts that is not over at once.
LASTS = 30
#: Seconds for which the clients go on after the last fault. A cache that returns shows its old entries only then.
AFTERMATH = 25
#: Seconds for an event at which the next fault is to strike.
PATIENCE = 60
MOST_STEPS = 3
#: In place of a member: the whole node.
NODE = "node"
#: And a compute with its instances.
COMPUTE = "compute"
#: A role tells the database's members apart.
MEMBERS = {member.name: member for member in half_dead.MEMBERS if member.name != "replica"}
#: By part of the cloud, the service among whose nodes its victims are chosen.
SERVICES = {
    "database": Service.GALERA,
    "queue": Service.RABBITMQ,
    "proxy": Service.HAPROXY,
    "api": Service.KEYSTONE,
    "cache": Service.MEMCACHED,
    "redis": Service.REDIS,
    "ovn": Service.OVN,
    "corosync": Service.GALERA,
    "pacemaker": Service.GALERA,
    NODE: Service.GALERA,
    COMPUTE: Service.COMPUTE,
}
_PROGRAMS = {"database": "MariaDB", "queue": "RabbitMQ", "proxy": "HAProxy", "api": "keystone", "cache": "memcached"}
_PROGRAMS |= {"redis": "Redis", "ovn": "OVN's databases", "corosync": "corosync", "pacemaker": "Pacemaker"}
_PROGRAMS |= {COMPUTE: "nova-compute"}


class Harm(StrEnum):
    KILL = auto()
    HANG = auto()
    PORT_CUT = "port-cut"
    LOSS = auto()
    RESET = auto()
    REBOOT = auto()
    FREEZE = auto()
    PARTITION = auto()
    ONE_WAY = "one-way"
    PEER_CUT = "peer-cut"
    LOSSY = auto()
    SLOW = auto()
    LARGE_FRAMES = "large-frames"
    TUNNEL_CUT = "tunnel-cut"


class Role(StrEnum):
    """`reporter`: the node that logged the step's event. `pair`: the writer and the bystander."""

    WRITER = auto()
    OWNER = auto()
    MASTER = auto()
    COORDINATOR = auto()
    BUSIEST = auto()
    BYSTANDER = auto()
    REPORTER = auto()
    PAIR = auto()
    MAJORITY = auto()
    ALL = auto()


#: These are over as soon as they have happened.
_AT_ONCE = (Harm.KILL, Harm.RESET, Harm.REBOOT)
#: These work on the host's bridges.
NEED_ROOT = (Harm.PARTITION, Harm.ONE_WAY, Harm.PEER_CUT, Harm.LOSSY)
_HARM_WORDS = {
    Harm.KILL: "kill {program} on {victims}",
    Harm.HANG: "hang {program} on {victims}",
    Harm.PORT_CUT: "block the port of {program} on {victims}",
    Harm.LOSS: "power off {victims}",
    Harm.RESET: "power-cycle {victims}",
    Harm.REBOOT: "reboot {victims}",
    Harm.FREEZE: "freeze {victims}",
    Harm.PARTITION: "partition {victims} from the other nodes",
    Harm.ONE_WAY: "drop what {victims} sends to the other nodes",
    Harm.PEER_CUT: "cut the link between {victims}",
    Harm.LOSSY: "make the link of {victims} lossy",
    Harm.SLOW: "slow {program} down on {victims}",
    Harm.LARGE_FRAMES: "drop the large frames of {victims}",
    Harm.TUNNEL_CUT: "cut the tunnels of {victims}",
}
_ROLE_WORDS = {
    Role.WRITER: "the writer",
    Role.OWNER: "the VIP's owner",
    Role.MASTER: "the master",
    Role.COORDINATOR: "the coordinator",
    Role.BUSIEST: "the busiest compute",
    Role.BYSTANDER: "a bystander",
    Role.REPORTER: "that node",
    Role.PAIR: "the writer and a bystander",
    Role.MAJORITY: "a majority",
    Role.ALL: "every member",
}


@dataclass(frozen=True, slots=True)
class Call:
    """A class of `faults`, called with a victim, or a function of `targets`, called with the cloud; then the rest."""

    name: str
    arguments: tuple[object, ...] = ()
    options: Mapping[str, object] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Step:
    """One fault. `event`: the kind of event at which it strikes, or "" for at once.

    With `overlaps`, the previous step's fault is still in place, and lasts until this one is over.
    """

    part: str
    harm: Harm
    role: Role
    event: str = ""
    overlaps: bool = False

    @property
    def seconds(self) -> int:
        return 0 if self.harm in _AT_ONCE else LASTS

    @property
    def hits_several(self) -> bool:
        return self.role in (Role.PAIR, Role.MAJORITY, Role.ALL)

    @property
    def fault(self) -> Call:
        """It is called once for each victim, except for a pair."""
        if self.harm in _NODE_FAULTS:
            return _NODE_FAULTS[self.harm]
        if self.part == COMPUTE:
            return Call(_PROCESS_FAULTS[self.harm], (), {"unit": str(Service.COMPUTE)})
        member = MEMBERS[self.part]
        if self.harm is Harm.PORT_CUT:
            switches = {"udp": member.udp, "server_only": not member.clustered}
            return Call("BlockPorts", member.ports, {name: True for name, is_on in switches.items() if is_on})
        processes = {"process": member.process} if member.process else {"unit": member.unit}
        return Call(_PROCESS_FAULTS[self.harm], (), processes)

    @property
    def target(self) -> Call:
        """Not for a reporter, which only its event tells."""
        if self.role in _SINGLE_TARGETS:
            return Call(_SINGLE_TARGETS[self.role])
        name = {Role.BYSTANDER: "bystander", Role.PAIR: "pair", Role.MAJORITY: "majority", Role.ALL: "running"}
        return Call(name[self.role], () if self.role is Role.PAIR else (str(SERVICES[self.part]),))

    def __str__(self) -> str:
        action = _HARM_WORDS[self.harm].format(program=_PROGRAMS.get(self.part), victims=_ROLE_WORDS[self.role])
        return f"at {self.event}, {action}" if self.event else action


_SINGLE_TARGETS = {
    Role.WRITER: "galera_writer",
    Role.OWNER: "vip_owner",
    Role.MASTER: "redis_master",
    Role.COORDINATOR: "coordinator",
    Role.BUSIEST: "busiest_compute",
}
_PROCESS_FAULTS = {Harm.KILL: "Kill", Harm.HANG: "Hang", Harm.SLOW: "Slow"}
_NODE_FAULTS = {
    Harm.LOSS: Call("PowerOff", (), {"stay_off": True}),
    Harm.RESET: Call("PowerOff"),
    Harm.REBOOT: Call("Reboot"),
    Harm.FREEZE: Call("Pause"),
    Harm.PARTITION: Call("Partition"),
    Harm.ONE_WAY: Call("Partition", (), {"one_way": True}),
    Harm.PEER_CUT: Call("LinkCut"),
    Harm.LOSSY: Call("Netem", (), {"loss": 0.1, "delay": 0.1}),
    Harm.LARGE_FRAMES: Call("DropLargeFrames"),
    Harm.TUNNEL_CUT: Call("CutTunnels"),
}
type Schedule = tuple[Step, ...]


def described(schedule: Schedule) -> str:
    """For example `kill MariaDB on the writer; then at galera-donor, power-cycle that node`."""
    later = (f"{'meanwhile' if step.overlaps else 'then'} {step}" for step in schedule[1:])
    return "; ".join((str(schedule[0]), *later))


def needs_canary(schedule: Schedule) -> bool:
    """Whether it harms a compute, whose instance is then measured."""
    return any(step.part == COMPUTE for step in schedule)


def spares_majority(schedule: Schedule) -> bool:
    """Whether every cluster surely keeps its majority: all steps hit the same node, or one link is cut."""
    if len(schedule) == 1:
        return schedule[0].role not in (Role.MAJORITY, Role.ALL)
    if any(step.hits_several or step.role is Role.REPORTER for step in schedule):
        return False
    return all(step.target == schedule[0].target for step in schedule)


def is_last_of_its_block(schedule: Schedule, index: int) -> bool:
    """Whether that step's fault is kept for its seconds, and is then undone with all that it overlaps."""
    return index + 1 == len(schedule) or not schedule[index + 1].overlaps
