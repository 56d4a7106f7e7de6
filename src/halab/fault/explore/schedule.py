"""A schedule of faults, as data. Pure.

A step names its fault and its victims as calls of `halab.fault.faults` and `halab.fault.targets`. A trial makes those
calls, and a written test spells them out, so the two cannot differ. A fault of an extension has no such calls: both
get it from `standard.named_fault`.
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
#: Seconds to wait for the event at which the next fault is to strike.
PATIENCE = 60
MOST_STEPS = 3
#: A step harms one part of the cloud: a member of a service, or one of these two. This part is a whole node.
NODE = "node"
#: This part is a compute with its instances.
COMPUTE = "compute"
#: The other parts, by name. The catalog's replica is not among them: here it is the database in the role of bystander.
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
#: By part, what a description calls its program.
_PROGRAMS = {
    "database": "MariaDB",
    "queue": "RabbitMQ",
    "proxy": "HAProxy",
    "api": "keystone",
    "cache": "memcached",
    "redis": "Redis",
    "ovn": "OVN's databases",
    "corosync": "corosync",
    "pacemaker": "Pacemaker",
    COMPUTE: "nova-compute",
}


class Harm(StrEnum):
    """What a step does to its victims."""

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
    #: A fault of an extension, whose name is the step's `part`.
    NAMED = auto()


class Role(StrEnum):
    """Whom a step hits. Nodes change roles from run to run, so a schedule names no node."""

    #: The database member that takes the writes.
    WRITER = auto()
    #: The node with the database's VIP.
    OWNER = auto()
    #: The Redis that takes the writes.
    MASTER = auto()
    #: The member that decides in the Pacemaker cluster.
    COORDINATOR = auto()
    #: The compute with the most instances.
    BUSIEST = auto()
    #: The node of the harmed part that matters least.
    BYSTANDER = auto()
    #: The node that has logged the event for which the step waits.
    REPORTER = auto()
    #: The database's writer and its bystander.
    PAIR = auto()
    MAJORITY = auto()
    ALL = auto()
    #: The victims that a fault of an extension chooses by itself.
    CHOSEN = auto()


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
    """A call of a class in `halab.fault.faults`, or of a function in `halab.fault.targets`."""

    name: str
    #: They follow the first argument, which is the victim for a fault and the cloud for a target.
    arguments: tuple[object, ...] = ()
    options: Mapping[str, object] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Step:
    """One fault of a schedule."""

    #: What it harms: NODE, COMPUTE or a key of MEMBERS. For Harm.NAMED it is the fault's name.
    part: str
    harm: Harm
    role: Role
    #: The kind of logged event at which it strikes, or "" if it strikes at once.
    event: str = ""
    #: Whether the previous step's fault is still in place. That fault then lasts until this one is over.
    overlaps: bool = False

    @property
    def seconds(self) -> int:
        """How long its fault is kept in place."""
        return 0 if self.harm in _AT_ONCE else LASTS

    @property
    def hits_several(self) -> bool:
        return self.role in (Role.PAIR, Role.MAJORITY, Role.ALL)

    @property
    def fault(self) -> Call:
        """The call that makes its fault. It is made once for each victim, but only once for both nodes of a pair."""
        if self.harm in _NODE_FAULTS:
            return _NODE_FAULTS[self.harm]
        if self.part == COMPUTE:
            return Call(_PROCESS_FAULTS[self.harm], options={"unit": str(Service.COMPUTE)})
        member = MEMBERS[self.part]
        if self.harm is Harm.PORT_CUT:
            switches = {"udp": member.udp, "server_only": not member.clustered}
            switched_on = {name: True for name, is_on in switches.items() if is_on}
            return Call("BlockPorts", member.ports, switched_on)
        if member.process:
            return Call(_PROCESS_FAULTS[self.harm], options={"process": member.process})
        return Call(_PROCESS_FAULTS[self.harm], options={"unit": member.unit})

    @property
    def target(self) -> Call:
        """The call that finds its victims. A step for Role.REPORTER has none, since its event names the victim."""
        if self.role in _TARGETS:
            return Call(_TARGETS[self.role])
        service = str(SERVICES[self.part])
        return Call(_TARGETS_IN_A_SERVICE[self.role], (service,))

    def __str__(self) -> str:
        if self.harm is Harm.NAMED:
            return f"inject {self.part}"
        action = _HARM_WORDS[self.harm].format(program=_PROGRAMS.get(self.part), victims=_ROLE_WORDS[self.role])
        return f"at {self.event}, {action}" if self.event else action


#: The functions of `targets` that need only the cloud.
_TARGETS = {
    Role.WRITER: "galera_writer",
    Role.OWNER: "vip_owner",
    Role.MASTER: "redis_master",
    Role.COORDINATOR: "coordinator",
    Role.BUSIEST: "busiest_compute",
    Role.PAIR: "pair",
}
#: Those that also need the service among whose nodes they choose.
_TARGETS_IN_A_SERVICE = {Role.BYSTANDER: "bystander", Role.MAJORITY: "majority", Role.ALL: "running"}
_PROCESS_FAULTS = {Harm.KILL: "Kill", Harm.HANG: "Hang", Harm.SLOW: "Slow"}
_NODE_FAULTS = {
    Harm.LOSS: Call("PowerOff", options={"stay_off": True}),
    Harm.RESET: Call("PowerOff"),
    Harm.REBOOT: Call("Reboot"),
    Harm.FREEZE: Call("Pause"),
    Harm.PARTITION: Call("Partition"),
    Harm.ONE_WAY: Call("Partition", options={"one_way": True}),
    Harm.PEER_CUT: Call("LinkCut"),
    Harm.LOSSY: Call("Netem", options={"loss": 0.1, "delay": 0.1}),
    Harm.LARGE_FRAMES: Call("DropLargeFrames"),
    Harm.TUNNEL_CUT: Call("CutTunnels"),
}
type Schedule = tuple[Step, ...]


def described(schedule: Schedule) -> str:
    """A schedule in words, such as `kill MariaDB on the writer; then at galera-donor, power-cycle that node`."""
    clauses = [str(schedule[0])]
    for step in schedule[1:]:
        when = "meanwhile" if step.overlaps else "then"
        clauses.append(f"{when} {step}")
    return "; ".join(clauses)


def needs_canary(schedule: Schedule) -> bool:
    """Whether it harms a compute, whose instance is then measured."""
    return any(step.part == COMPUTE for step in schedule)


def spares_majority(schedule: Schedule) -> bool:
    """Whether every cluster surely keeps its majority: all steps hit the same node, or one link is cut."""
    if len(schedule) == 1:
        return schedule[0].role not in (Role.MAJORITY, Role.ALL)
    if any(step.hits_several or step.role in (Role.REPORTER, Role.CHOSEN) for step in schedule):
        return False
    return all(step.target == schedule[0].target for step in schedule)


def is_last_of_its_block(schedule: Schedule, index: int) -> bool:
    """Whether no further step overlaps the one at `index`.

    Steps that overlap form a block. Its faults stay in place for the seconds of its last step, and are undone together.
    """
    return index + 1 == len(schedule) or not schedule[index + 1].overlaps
