"""What each event of `patterns` has waited for, and what that wait is called. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from halab.fault.history import NodeEvent

#: The kind that stands for the end of a fault among the nodes' events.
UNDONE = "undone"


@dataclass(frozen=True, slots=True)
class Rule:
    """A wait that an event can end. The wait began with another event, its cause, or with the injection."""

    #: What the wait is called in a result.
    phase: str
    #: The kinds of events that can be its cause. Without any, it began with the injection.
    after: tuple[str, ...] = ()
    #: The name of the timer that governs it. A wait that is too long for that timer falls to the event's next rule.
    timer: str = ""
    #: Whether service can return with the event. If not, the event counts only as the cause of a later one.
    restores: bool = True
    #: Whether the cause must be on the event's node.
    same_node: bool = False
    #: Whether the cause must concern one of the event's services.
    same_service: bool = False
    #: The most seconds between the cause and the event.
    within: float = float("inf")
    #: Whether only those requests fail that happen to reach the faulty member, so that harm may pause at any time.
    sporadic: bool = False
    #: A kind of event. Once the cause's node has logged one, that cause explains nothing more.
    settled_by: str = ""

    def links(self, cause: NodeEvent, event: NodeEvent) -> bool:
        """Whether the event can have waited for that cause."""
        if cause.kind not in self.after or event.at - cause.at > self.within:
            return False
        if self.same_node and cause.node != event.node:
            return False
        if self.same_service:
            return not set(cause.services).isdisjoint(event.services)
        return True


_ENDED = ("unit-died", "unit-failed", "unit-stopping")
_TOLD = Rule("the survivors drop their connections", ("survivor-told",), same_node=True, within=1.0)
_RECONNECTS = (
    Rule("oslo.messaging reconnects", ("broker-unreachable",), "reconnect", same_node=True),
    Rule("oslo.messaging dials a broker that does not answer", ("broker-unreachable",), same_node=True),
)

#: By kind of event, the waits that it can end. The first that fits counts.
RULES: Mapping[str, tuple[Rule, ...]] = {
    "node-mute": (Rule("the link guard judges the link", restores=False),),
    "remote-silent": (Rule("the cluster tries the silent node again", ("monitor-failed",), restores=False),),
    "token-lost": (
        Rule("corosync waits for the token", (), "token", restores=False),
        Rule("corosync waits for the token", ("node-mute",), "token", restores=False),
    ),
    "ring-formed": (Rule("corosync agrees on the members", ("token-lost",), "consensus", restores=False),),
    "daemon-unresponsive": (Rule("pacemakerd waits for its hung daemon", restores=False),),
    "controller-elected": (
        Rule("Pacemaker elects a controller", ("ring-formed", "daemon-unresponsive"), restores=False),
    ),
    "monitor-failed": (Rule("Pacemaker's monitor notices", (), "monitor", restores=False),),
    "fencing-requested": (
        Rule(
            "Pacemaker decides", ("controller-elected", "ring-formed", "monitor-failed"), "transition", restores=False
        ),
        Rule("fencing fails", ("fencing-failed",), restores=False),
    ),
    "fencing-failed": (Rule("fencing fails", ("fencing-requested",), restores=False),),
    "fenced": (Rule("fencing", ("fencing-requested", "remote-silent"), restores=False),),
    "survivor-told": (Rule("the survivors drop their connections", ("fenced",)),),
    "vip-stopped": (Rule("Pacemaker stops the VIP", ("monitor-failed",), restores=False),),
    "vip-started": (
        Rule("the VIP starts elsewhere", ("vip-stopped",), same_service=True),
        Rule("the VIP starts elsewhere", ("fenced", "controller-elected")),
    ),
    "vrrp-master": (Rule("VRRP waits for adverts", (), "vrrp"),),
    "galera-suspected": (
        Rule("Galera waits for the silent member", (), "galera", restores=False),
        Rule("Galera waits for the silent member", ("node-mute",), "galera", restores=False),
    ),
    "galera-primary": (
        Rule("Galera agrees on the members", ("galera-suspected",), settled_by="galera-primary"),
        Rule("Galera admits a member", ("galera-contact",), same_node=True, within=10),
        Rule("Galera has no primary component", ("galera-not-primary",), same_node=True),
    ),
    "galera-not-primary": (
        Rule("Galera agrees on the members", ("galera-suspected",), restores=False, settled_by="galera-primary"),
    ),
    "galera-synced": (
        Rule("Galera transfers state", ("galera-joiner", "galera-donor"), restores=False, same_node=True),
    ),
    "backend-down": (_TOLD, Rule("HAProxy's checks fail", (), "haproxy", sporadic=True)),
    "proxy-restored": (
        Rule("HAProxy's checks pass again", ("galera-synced", "unit-started"), "haproxy", same_service=True, within=30),
        Rule("HAProxy's checks pass again", (UNDONE,), "haproxy", within=10),
    ),
    "unit-stopping": (
        Rule("Pacemaker decides", ("monitor-failed",), "transition", restores=False, same_node=True, same_service=True),
    ),
    "unit-started": (Rule("the daemon restarts", _ENDED, same_node=True, same_service=True),),
    "resource-started": (Rule("Pacemaker restarts the service", ("monitor-failed",), same_service=True),),
    "queue-leader": (Rule("RabbitMQ elects a queue's leader", (), "raft"),),
    "rabbitmq-lost": (_TOLD, Rule("RabbitMQ waits for the silent member", (), "tick")),
    "rabbitmq-started": (Rule("the daemon restarts", (*_ENDED, "rabbitmq-paused"), same_node=True, same_service=True),),
    "broker-unreachable": (*_RECONNECTS, _TOLD, Rule("oslo.messaging waits for its broker", (), "heartbeat")),
    "broker-reconnected": _RECONNECTS,
    "instance-leaving": (Rule("the evacuator turns to nova", ("fenced",), restores=False),),
    "instance-scheduled": (Rule("nova chooses a compute", ("instance-leaving",), restores=False, same_service=True),),
    "port-plugged": (Rule("the port moves there", ("instance-scheduled",), restores=False, same_node=True),),
    "instance-spawned": (Rule("nova spawns the instance", ("port-plugged",), same_node=True),),
    "guest-leased": (Rule("the guest boots", ("instance-spawned",), same_node=True),),
    "gateway-silent": (Rule("BFD waits for the silent chassis", (), "bfd", restores=False),),
    "router-moved": (Rule("OVN moves the router", ("gateway-silent",), same_node=True, within=10),),
    UNDONE: (Rule("nothing takes over until the fault ends"),),
}
