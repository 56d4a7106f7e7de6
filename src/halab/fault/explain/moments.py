"""The moment at which a fault is to strike: an event of a node's log, and the phase that it begins. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from halab.errors import RefusedError
from halab.fault.explain.patterns import ERROR, TOPICS
from halab.fault.history import NodeEvent

#: The events that begin a phase, each with those that end it on the same node.
ENDS = {
    "token-lost": ("ring-formed",),
    "fencing-requested": ("fenced", "fencing-failed"),
    "galera-suspected": ("galera-primary", "galera-not-primary"),
    "galera-not-primary": ("galera-primary",),
    "galera-joiner": ("galera-synced",),
    "galera-donor": ("galera-synced",),
    "rabbitmq-paused": ("rabbitmq-started",),
    "broker-unreachable": ("broker-reconnected",),
    "backend-down": ("backend-up", "proxy-restored"),
    "unit-stopping": ("unit-started",),
}
KINDS = tuple(kind for kind in TOPICS if kind != ERROR)


@dataclass(frozen=True, slots=True)
class Strike:
    """A fault that was meant to hit the cloud during a phase, such as a state transfer."""

    #: The event that began the phase.
    event: NodeEvent
    #: The kinds of events that end the phase.
    ends: tuple[str, ...]
    #: The time at which the fault was in place.
    landed: float

    def too_late(self, events: Iterable[NodeEvent]) -> str:
        """A sentence that says so if the phase had ended before the fault was in place; otherwise ""."""
        began = self.event
        for event in events:
            is_of_the_phase = event.node == began.node and event.subject in ("", began.subject)
            if is_of_the_phase and event.kind in self.ends and began.at <= event.at < self.landed:
                return (
                    f"{began.kind} on {began.node} ended after {event.at - began.at:.2f} s with {event.kind}, "
                    f"{self.landed - event.at:.2f} s before the fault was in place"
                )
        return ""


def require_kind(key: str, kind: str) -> None:
    """Raises RefusedError unless a scenario can wait for that kind of event. `key` is the argument to blame."""
    if kind not in KINDS:
        raise RefusedError(f"{key}: {kind!r}: no such event; there are {', '.join(KINDS)}")
