"""The lines of the nodes' logs that tell the course of a failover. Pure."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import StrEnum, auto

from halab.components.variant import Service

#: A probe lists the services that it needs, and an event those that it concerns. This entry of such lists stands for
#: oslo.messaging's connection to its broker, which only RPC calls wait for.
RPC_CLIENT = "rpc-client"


class Topic(StrEnum):
    """A group of kinds of events."""

    SUSPICION = auto()
    MEMBERSHIP = auto()
    FENCING = auto()
    ELECTION = auto()
    BACKEND = auto()
    VIP = auto()
    DAEMON = auto()
    INSTANCE = auto()
    ERROR = auto()


@dataclass(frozen=True, slots=True)
class Pattern:
    """The log lines that are events of one kind."""

    kind: str
    topic: Topic
    #: How the name of the logging program begins.
    program: str
    #: A regular expression that Python and PCRE read alike. Its only capturing group, if any, is the event's subject.
    message: str
    #: The service that the event concerns, if that does not depend on its subject.
    service: str = ""


_CONTROLLER = "pacemaker-controld"
_SYSTEMD = "systemd"
_ANY = ""
_GALERA = Service.GALERA
_RABBITMQ = Service.RABBITMQ
_UUID = "[0-9a-f-]{36}"
_TENANTS = "tenant:"
#: The kind of an error that no other pattern knows.
ERROR = "error"

#: The first that matches counts.
PATTERNS = (
    Pattern("token-late", Topic.SUSPICION, _ANY, r"\[TOTEM \] Token has not been received"),
    Pattern("token-lost", Topic.SUSPICION, _ANY, r"\[TOTEM \] A processor failed"),
    Pattern("ring-formed", Topic.MEMBERSHIP, _ANY, r"\[TOTEM \] A new membership"),
    Pattern("node-lost", Topic.MEMBERSHIP, _CONTROLLER, r"Node (\S+) state is now lost"),
    Pattern("node-joined", Topic.MEMBERSHIP, _CONTROLLER, r"Node (\S+) state is now member"),
    Pattern("controller-elected", Topic.ELECTION, _CONTROLLER, r"S_ELECTION -> S_INTEGRATION"),
    Pattern("fencing-requested", Topic.FENCING, _CONTROLLER, r"Requesting fencing \S+ targeting node (\S+)"),
    Pattern("fenced", Topic.FENCING, _CONTROLLER, r"Peer (\S+) was terminated"),
    Pattern("fencing-failed", Topic.FENCING, _CONTROLLER, r"Peer (\S+) was not terminated"),
    Pattern("node-mute", Topic.SUSPICION, _ANY, r"^(\S+) goes mute: "),
    Pattern("remote-silent", Topic.SUSPICION, "halab-unanswered", r"^(\S+) has not answered for "),
    Pattern("survivor-told", Topic.MEMBERSHIP, _ANY, r"^(\S+) is fenced, says "),
    Pattern("vip-started", Topic.VIP, _CONTROLLER, r"Result of start operation for vip-(\S+) on \S+ (?:OK|ok)"),
    Pattern("vip-stopped", Topic.VIP, _CONTROLLER, r"Result of stop operation for vip-(\S+) on \S+ (?:OK|ok)"),
    Pattern("vrrp-master", Topic.VIP, "Keepalived", r"\((\S+)\) Entering MASTER STATE"),
    Pattern("vrrp-left", Topic.VIP, "Keepalived", r"\((\S+)\) Entering (?:BACKUP|FAULT) STATE"),
    Pattern(
        "monitor-failed",
        Topic.SUSPICION,
        _CONTROLLER,
        r"Result of monitor operation for (\S+) on \S+ (?!OK|ok|[Pp]romoted$|Cancelled)",
    ),
    Pattern(
        "resource-started",
        Topic.DAEMON,
        _CONTROLLER,
        r"Result of (?:start|promote) operation for (\S+) on \S+ (?:OK|ok)",
    ),
    Pattern(
        "resource-failed",
        Topic.DAEMON,
        _CONTROLLER,
        r"Result of (?:start|promote|demote|stop) operation for (\S+) on \S+ (?!OK|ok|Cancelled)",
    ),
    Pattern("galera-suspected", Topic.SUSPICION, _ANY, r"WSREP: .*suspecting node", _GALERA),
    Pattern("galera-contact", Topic.MEMBERSHIP, _ANY, r"WSREP: .*connection established to", _GALERA),
    Pattern("galera-primary", Topic.MEMBERSHIP, _ANY, r"WSREP: New COMPONENT: primary = yes", _GALERA),
    Pattern("galera-not-primary", Topic.MEMBERSHIP, _ANY, r"WSREP: New COMPONENT: primary = no", _GALERA),
    Pattern("galera-split", Topic.MEMBERSHIP, _ANY, r"WSREP: .*conflicting prims", _GALERA),
    Pattern("galera-joiner", Topic.MEMBERSHIP, _ANY, r"WSREP: Shifting PRIMARY -> JOINER", _GALERA),
    Pattern("galera-donor", Topic.MEMBERSHIP, _ANY, r"WSREP: Shifting SYNCED -> DONOR", _GALERA),
    Pattern("galera-synced", Topic.MEMBERSHIP, _ANY, r"WSREP: Shifting JOINED -> SYNCED", _GALERA),
    Pattern("rabbitmq-suspected", Topic.SUSPICION, "rabbitmq", r"may be down", _RABBITMQ),
    Pattern("rabbitmq-lost", Topic.MEMBERSHIP, "rabbitmq", r"rabbit on node \S+ down", _RABBITMQ),
    Pattern("rabbitmq-paused", Topic.MEMBERSHIP, "rabbitmq", r"Cluster minority", _RABBITMQ),
    Pattern("rabbitmq-started", Topic.MEMBERSHIP, "rabbitmq", r"Server startup complete", _RABBITMQ),
    Pattern("queue-leader", Topic.ELECTION, "rabbitmq", r"candidate -> leader", _RABBITMQ),
    Pattern("broker-unreachable", Topic.SUSPICION, _ANY, r"AMQP server on \S+ is unreachable", RPC_CLIENT),
    Pattern("broker-reconnected", Topic.BACKEND, _ANY, r"Reconnected to AMQP server", RPC_CLIENT),
    # HAProxy logs each change once more on its standard error, and once for each server that tracks this one.
    Pattern("backend-down", Topic.BACKEND, "haproxy", r"^(?:Backup )?Server ([^/ ]+)/\S+ is DOWN, reason"),
    # The proxy had no server. A relay to one database member, whose name ends with a digit, says nothing of that.
    Pattern(
        "proxy-restored",
        Topic.BACKEND,
        "haproxy",
        r"^(?:Backup )?Server ([^/ ]*[a-z])/\S+ is UP.* (?:1 active and 0|0 active and 1) backup servers online",
    ),
    Pattern("backend-up", Topic.BACKEND, "haproxy", r"^(?:Backup )?Server ([^/ ]+)/\S+ is UP, reason"),
    Pattern("instance-leaving", Topic.INSTANCE, _ANY, rf"^\S+ instance ({_UUID}) leaves$"),
    Pattern("instance-scheduled", Topic.INSTANCE, _ANY, rf"\[instance: ({_UUID})\] Evacuating instance"),
    Pattern("port-plugged", Topic.INSTANCE, _ANY, r"Successfully plugged vif \S*address=([0-9a-f:]+)"),
    Pattern("instance-spawned", Topic.INSTANCE, _ANY, rf"\[instance: ({_UUID})\] Instance spawned successfully"),
    Pattern("guest-leased", Topic.INSTANCE, "ovn-controller", r"\|INFO\|DHCPACK ([0-9a-f:]+) "),
    Pattern("gateway-silent", Topic.SUSPICION, _ANY, r"BFD state change: \(\S+ up,.* -> .*Detection Time Expired"),
    Pattern(
        "router-moved", Topic.INSTANCE, "ovn-controller", rf"(?:Claiming|Changing chassis for) lport cr-lrp-({_UUID})"
    ),
    # Templates start for each connection or login, and are no daemons.
    Pattern("unit-stopping", Topic.DAEMON, _SYSTEMD, r"^Stopping ([^@ ]+)\.service"),
    Pattern("unit-started", Topic.DAEMON, _SYSTEMD, r"^Started ([^@ ]+)\.service"),
    Pattern("unit-died", Topic.DAEMON, _SYSTEMD, r"^([^@ ]+)\.service: Main process exited, code=(?:killed|dumped)"),
    Pattern(
        "unit-failed", Topic.DAEMON, _SYSTEMD, r"^([^@ ]+)\.service: Main process exited, code=exited, status=[1-9]"
    ),
    Pattern("daemon-unresponsive", Topic.DAEMON, "pacemakerd", r"(pacemaker-\w+)\[\d+\] is unresponsive .* be killed"),
    Pattern("process-died", Topic.DAEMON, "pacemakerd", r"(pacemaker-\w+)\[\d+\] terminated with signal"),
    Pattern("process-died", Topic.DAEMON, "uwsgi", r"DAMN ! worker \d+ .*died, killed by signal"),
    Pattern("process-died", Topic.DAEMON, "haproxy", r"worker \(\d+\) exited with code (?:13[2-79])"),
    Pattern("process-died", Topic.DAEMON, _ANY, r"\[ERROR\] \S*(mariadbd) got signal", _GALERA),
    # The lines of a traceback follow that of its error.
    Pattern(ERROR, Topic.ERROR, _ANY, r" (?:ERROR|CRITICAL) \S+ \[|\[(?:ERROR|error)\]|^ *(?:error|crit): "),
)
#: A further line of an OpenStack record has no request in brackets. Five minutes without a database give 200,000 of
#: them, and journalctl would need a minute to try every pattern at every position.
_TRACEBACK = r"\S+ \S+ \d+ [A-Z]+ \S+(?: (?!\[)|$)"
TOPICS = {pattern.kind: pattern.topic for pattern in PATTERNS}
_COMPILED = tuple((pattern, re.compile(pattern.message)) for pattern in PATTERNS)


def vip_of(service: str) -> str:
    """The entry for a service's VIP alone, among the services that a probe needs or that an event concerns."""
    return f"vip:{service}"


def tenants(subject: str) -> str:
    """The entry for one instance or router, by its id or MAC address, among the services of a probe or an event."""
    return _TENANTS + subject


def is_tenants(service: str) -> bool:
    """Whether an entry in a list of services stands for a tenant's instance or router."""
    return service.startswith(_TENANTS)


def recognise(program: str, message: str) -> tuple[Pattern, str] | None:
    """The first pattern that matches a program's log line, and the event's subject. None if no pattern does."""
    for pattern, expression in _COMPILED:
        if program.startswith(pattern.program) and (match := expression.search(message)):
            subject = match.group(1) if expression.groups else ""
            return pattern, subject
    return None


def of_kind(kind: str) -> str:
    """A regular expression by which a node filters its logs for the events of that kind."""
    return "|".join(f"(?:{pattern.message})" for pattern in PATTERNS if pattern.kind == kind)


def any_of(*, errors: bool) -> str:
    """A regular expression by which a node filters its logs: for lines of the kind ERROR, or for all other kinds."""
    messages = "|".join(f"(?:{pattern.message})" for pattern in PATTERNS if (pattern.kind == ERROR) == errors)
    return f"^(?!{_TRACEBACK})(?s:.*?)(?:{messages})"
