"""The health of a cloud and of its parts. Logic reads `health` and `reason`; `state` and `text` are for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from enum import StrEnum, auto

from halab.status.limits import Limit


class Health(StrEnum):
    """Degraded things still serve. Unknown means that no answer came."""

    HEALTHY = auto()
    DEGRADED = auto()
    FAILED = auto()
    UNKNOWN = auto()

    @property
    def serves(self) -> bool:
        return self in (Health.HEALTHY, Health.DEGRADED)


class Reason(StrEnum):
    """Why something is not healthy. Causes come before their effects: the first reason found is the first to repair."""

    HOST_UNREACHABLE = auto()
    NODE_OFF = auto()
    NODE_PAUSED = auto()
    NODE_UNREACHABLE = auto()
    LINK_BAD = auto()
    PROCESS_FROZEN = auto()
    MAINTENANCE = auto()
    STANDBY = auto()
    CLUSTER_STOPPED = auto()
    CLUSTER_TIMEOUT = auto()
    NO_QUORUM = auto()
    NODE_OFFLINE = auto()
    FENCING_OFF = auto()
    UNMANAGED = auto()
    DISABLED = auto()
    RESOURCE_MISSING = auto()
    BANNED = auto()
    NO_PRIMARY = auto()
    RESOURCE_FAILED = auto()
    RESOURCE_STOPPED = auto()
    NOT_MOUNTED = auto()
    STORE_READ_ONLY = auto()
    UNIT_STOPPED = auto()
    STARTING = auto()
    NOT_SYNCED = auto()
    READ_ONLY = auto()
    NOT_WRITABLE = auto()
    ALARM = auto()
    QUEUES_STOPPED = auto()
    MEMBERS_MISSING = auto()
    SPLIT = auto()
    CEPH_WARNING = auto()
    VIP_UNHELD = auto()
    VIP_DUPLICATED = auto()
    ACTIVE_TWICE = auto()
    LOGIN_REFUSED = auto()
    ROLE_MISSING = auto()
    KEYS_DIFFER = auto()
    ENDPOINT_WRONG = auto()
    ENDPOINT_ADDED = auto()
    FORBIDDEN = auto()
    REQUEST_FAILED = auto()
    SWITCH_WRONG = auto()
    TUNNEL_DOWN = auto()
    QUEUE = auto()
    TIMEOUT = auto()
    NOT_IN_PROXY = auto()
    FORCED_DOWN = auto()
    WORKER_DISABLED = auto()
    WORKER_PAUSED = auto()
    NOT_REPORTING = auto()
    NOT_BUILDING = auto()
    OUT_OF_STEP = auto()
    UNIT_FAILED = auto()
    FENCE_UNREACHABLE = auto()
    NO_SUCCESSOR = auto()
    FORMER_NODE = auto()
    INSTANCE_STRANDED = auto()
    NOT_CHECKED = auto()


#: The reasons that a unit's own error, or drift on its node, may explain.
DIAGNOSED = frozenset(
    {
        *(Reason.CLUSTER_STOPPED, Reason.NODE_OFFLINE, Reason.RESOURCE_FAILED, Reason.RESOURCE_STOPPED),
        *(Reason.UNIT_STOPPED, Reason.STARTING, Reason.UNIT_FAILED, Reason.NOT_SYNCED, Reason.MEMBERS_MISSING),
        *(Reason.KEYS_DIFFER, Reason.FORBIDDEN, Reason.REQUEST_FAILED, Reason.TIMEOUT, Reason.NOT_REPORTING),
    }
)


@dataclass(frozen=True, slots=True)
class Advice:
    """The words after `./halab` of a command that cures a trouble or shows it, and what the command does."""

    command: str
    why: str


REPAIR = "up --repair"


@dataclass(frozen=True, slots=True)
class Trouble:
    """One thing that is not healthy. `node` and `subject` (a service, unit or resource) tell where to look.

    Without `advice` of its own, it gets the usual one for its reason.
    """

    text: str
    reason: Reason
    node: str = ""
    subject: str = ""
    advice: Advice | None = None


@dataclass(frozen=True, slots=True)
class NodeLine:
    """`vm` is libvirt's state and `cluster` Pacemaker's ("" outside a cluster); `problem`: why it did not answer.

    `host` is its lab host, or "" in a stack without any.
    """

    name: str
    vm: str
    cluster: str
    up: int | None
    failed_units: tuple[str, ...]
    problem: str
    health: Health = Health.HEALTHY
    reason: Reason | None = None
    host: str = ""

    @property
    def state(self) -> str:
        """What is wrong with it, or ""."""
        units = f"failed units: {', '.join(self.failed_units)}" if self.failed_units else ""
        cluster = "" if self.cluster in ("", "online") else f"Pacemaker's state is {self.cluster}"
        return self.problem or "; ".join(part for part in (cluster, units) if part)


@dataclass(frozen=True, slots=True)
class Member:
    """One node's part in a service. `unit`: the systemd unit that the reason is about, if any."""

    node: str
    state: str
    health: Health = Health.HEALTHY
    reason: Reason | None = None
    unit: str = ""
    advice: Advice | None = None

    @property
    def only_lacks_peers(self) -> bool:
        return self.reason is Reason.MEMBERS_MISSING and self.health.serves


@dataclass(frozen=True, slots=True)
class ServiceLine:
    """`how`: who supervises it; `note`: what concerns all members; `queued`: requests that wait in HAProxy.

    `releases`: for a service of OpenStack, the releases that were seen running, each with its nodes.
    `advice` is for the trouble that `note` tells of.
    """

    service: str
    how: str
    members: tuple[Member, ...]
    note: str
    health: Health = Health.HEALTHY
    reason: Reason | None = None
    queued: int = 0
    releases: Mapping[str, tuple[str, ...]] = field(default_factory=dict, hash=False)
    advice: Advice | None = None


@dataclass(frozen=True, slots=True)
class VipLine:
    """`holders`: the nodes that were seen to have the address; `state`: what is wrong with it, or ""."""

    name: str
    address: str
    holders: tuple[str, ...]
    health: Health = Health.HEALTHY
    reason: Reason | None = None
    state: str = ""

    @property
    def owner(self) -> str:
        return ", ".join(self.holders) or ("nobody" if self.reason is Reason.VIP_UNHELD else "unknown")


@dataclass(frozen=True, slots=True)
class FenceLine:
    """One node that can be fenced, by how many devices; `proof`: seconds of the last proof, None without one."""

    target: str
    devices: int
    started: bool
    proof: float | None
    health: Health = Health.HEALTHY
    reason: Reason | None = None
    state: str = "started"


@dataclass(frozen=True, slots=True)
class Virtualization:
    """How a compute runs instances. `virt_type`: kvm, qemu or unknown. `why` is the reason for emulation."""

    node: str
    virt_type: str
    why: str


@dataclass(frozen=True, slots=True)
class Stuck:
    """A server or a volume that has been in the transition `state` for `seconds` without any change."""

    kind: str
    id: str
    state: str
    seconds: int


@dataclass(frozen=True, slots=True)
class UnitError:
    """The last error that a unit has logged, with secrets masked."""

    unit: str
    line: str


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """What may explain the failures on a node. `repairable`: `up --repair` undoes some of its `drift`."""

    node: str
    errors: tuple[UnitError, ...]
    drift: tuple[str, ...]
    repairable: bool


@dataclass(frozen=True, slots=True)
class Report:
    """`problems` belong to no single line. `history` holds past failures, `warnings` dangers, `stuck` users'
    resources, and `full` what these have used up; none of the four counts against health."""

    stack: str
    nodes: tuple[NodeLine, ...]
    vips: tuple[VipLine, ...]
    services: tuple[ServiceLine, ...]
    fencing: tuple[FenceLine, ...]
    clusters: tuple[str, ...]
    problems: tuple[Trouble, ...]
    limits: tuple[Limit, ...] = ()
    history: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    virtualization: tuple[Virtualization, ...] = ()
    diagnoses: tuple[Diagnosis, ...] = ()
    stuck: tuple[Stuck, ...] = ()
    full: tuple[str, ...] = ()

    @property
    def health(self) -> Health:
        """Failed or unknown if a service or a VIP is; degraded if anything else is not healthy."""
        found = {line.health for lines in (self.services, self.vips) for line in lines}
        for health in (Health.FAILED, Health.UNKNOWN):
            if health in found:
                return health
        return Health.DEGRADED if self.causes else Health.HEALTHY

    @property
    def healthy(self) -> bool:
        return self.health is Health.HEALTHY

    @property
    def only_busy(self) -> bool:
        """Whether the only trouble is requests that wait in HAProxy. Such a queue empties by itself."""
        return {cause.reason for cause in self.causes} == {Reason.QUEUE}

    @property
    def serves(self) -> bool:
        """Whether clients can use every service, if with less redundancy."""
        return self.health.serves

    @property
    def causes(self) -> tuple[Trouble, ...]:
        """Everything that is not healthy, causes before their effects. A skipped check is only an effect."""
        echoes = set(self._echoes())
        ordered = sorted(self._causes(), key=lambda trouble: (trouble in echoes, list(Reason).index(trouble.reason)))
        return tuple([trouble for trouble in ordered if trouble.reason is not Reason.NOT_CHECKED] or ordered)

    @property
    def reason(self) -> Reason | None:
        return next((trouble.reason for trouble in self.causes), None)

    @property
    def troubles(self) -> tuple[str, ...]:
        """The causes, a line each."""
        return tuple(trouble.text for trouble in self.causes)

    @property
    def explanations(self) -> tuple[str, ...]:
        """The diagnoses, a line for each error and each difference."""
        lines = []
        for diagnosis in self.diagnoses:
            lines += [f"last error of {error.unit} on {diagnosis.node}: {error.line}" for error in diagnosis.errors]
            lines += [f"drift on {diagnosis.node}: {difference}" for difference in diagnosis.drift]
        return tuple(lines)

    def serving(self, service: str) -> frozenset[str]:
        """The nodes on which the service is healthy or degraded."""
        members = (member for line in self.services if line.service == service for member in line.members)
        return frozenset(member.node for member in members if member.health.serves)

    def _echoes(self) -> Iterator[Trouble]:
        """The troubles of members that only miss a peer which has failed."""
        for line in self.services:
            if not all(member.health.serves for member in line.members):
                yield from (_trouble(line, member) for member in line.members if member.only_lacks_peers)

    def _causes(self) -> Iterator[Trouble]:
        """A node that does not answer is named once, not again for each of its services."""
        silent = {node.name for node in self.nodes if node.problem}
        yield from (Trouble(f"{node.name}: {node.state}", node.reason, node.name) for node in self.nodes if node.reason)
        yield from self.problems
        for line in self.services:
            yield from (
                _trouble(line, member) for member in line.members if member.reason and member.node not in silent
            )
            if line.reason and line.reason not in {one.reason for one in line.members}:
                nodes = [one.node for one in line.members if one.node not in silent]
                yield Trouble(
                    f"{line.service}: {line.note}", line.reason, next(iter(nodes), ""), line.service, line.advice
                )
            elif line.queued:
                yield Trouble(f"{line.service}: {line.note}", Reason.QUEUE, subject=line.service)
        for vip in self.vips:
            if vip.reason:
                yield Trouble(f"VIP {vip.name}: {vip.state}", vip.reason, next(iter(vip.holders), ""))


def _trouble(line: ServiceLine, member: Member) -> Trouble:
    assert member.reason is not None
    text = f"{line.service} on {member.node}: {member.state}"
    return Trouble(text, member.reason, member.node, member.unit or line.service, member.advice)
