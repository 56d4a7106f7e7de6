"""What happened in a scenario: every request and every event. Pure; times are seconds since the scenario began."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum, auto
from typing import Any

from halab.errors import HalabError, RefusedError


class UnavailableError(HalabError):
    """A checker needs something that was not observed. Its verdict is "unknown"."""


class NotReachedError(HalabError):
    """The event at which a fault was to strike did not happen. The scenario has then tested nothing."""

    #: What was awaited, and for how long.
    missed = ""


class RequestOutcome(StrEnum):
    """How a request has ended. `Outcome` and `RequestOutcome` are the same class.

    A failed request certainly had no effect. An unknown one, such as a timeout, may have had its effect.
    """

    OK = auto()
    FAILED = auto()
    UNKNOWN = auto()

    def __repr__(self) -> str:
        """It keeps its released name here, where that shows in signatures and in the output of users' tests."""
        return f"<Outcome.{self.name}: {self.value!r}>"


#: The name under which it was released.
Outcome = RequestOutcome


@dataclass(frozen=True, slots=True)
class Operation:
    """Request number `n` of a workload. `value` is what `invoke` returned, as JSON stores it."""

    n: int
    start: float
    end: float
    outcome: RequestOutcome = RequestOutcome.OK
    value: Any = None
    error: str = ""

    @property
    def ok(self) -> bool:
        return self.outcome is RequestOutcome.OK


@dataclass(frozen=True, slots=True)
class Track:
    """One workload's operations, ordered by their start. A `probe`'s failures are outages.

    `usual` and `needs` are those of the workload.
    """

    name: str
    operations: tuple[Operation, ...] = ()
    probe: bool = True
    final_value: Any = None
    final_error: str = ""
    usual: float = 0.0
    needs: tuple[str, ...] = ()

    @property
    def ok(self) -> tuple[Operation, ...]:
        return self._with(RequestOutcome.OK)

    @property
    def failed(self) -> tuple[Operation, ...]:
        return self._with(RequestOutcome.FAILED)

    @property
    def unknown(self) -> tuple[Operation, ...]:
        return self._with(RequestOutcome.UNKNOWN)

    @property
    def final(self) -> Any:
        """What `final_read` returned. If that failed, the checker that needs it has the verdict "unknown"."""
        if self.final_error:
            raise UnavailableError(f"the final read of {self.name} failed: {self.final_error}")
        return self.final_value

    def _with(self, outcome: RequestOutcome) -> tuple[Operation, ...]:
        return tuple(operation for operation in self.operations if operation.outcome is outcome)


class Kind(StrEnum):
    """A node that restarts has a `restart` event, and also a `reboot` event if it did so by itself, unfenced.

    `moment`: an awaited event of a node's log. `missed`: it did not come, or the next fault came after its phase.
    """

    BASELINE = auto()
    INJECT = auto()
    UNDO = auto()
    RESTART = auto()
    REBOOT = auto()
    OPERATOR = auto()
    STOPPED = auto()
    STEADY = auto()
    UNHEALTHY = auto()
    HEALTHY = auto()
    RECOVERED = auto()
    TIMEOUT = auto()
    MOMENT = auto()
    MISSED = auto()


@dataclass(frozen=True, slots=True)
class Event:
    at: float
    kind: Kind
    text: str
    node: str = ""


@dataclass(frozen=True, slots=True)
class NodeEvent:
    """A line of a node's log. `kind` names its pattern, and `subject` is the unit, resource, proxy or VIP in it.

    `services`: those that it concerns; none if it may concern all.
    """

    at: float
    node: str
    kind: str
    text: str
    subject: str = ""
    services: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Timer:
    """The stack file's `key` that governs a wait, and its `value`. `at_most`: the wait's seconds, if they are known."""

    key: str
    value: str
    at_most: float | None = None


@dataclass(frozen=True, slots=True)
class Logs:
    """What the nodes logged during a scenario, in order of time.

    `unread` says of each node without a log why. `timers` are those in force. `retries` has for each of HAProxy's
    backends how often a request was repeated.
    """

    events: tuple[NodeEvent, ...] = ()
    unread: Mapping[str, str] = field(default_factory=dict)
    timers: Mapping[str, Timer] = field(default_factory=dict)
    retries: Mapping[str, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class History:
    """`history["sql"]` is the track of the workload with that name.

    `logs` is None if the scenario was interrupted or is of an older release. `origin`: its start in seconds since 1970.
    """

    tracks: Mapping[str, Track]
    events: tuple[Event, ...] = ()
    logs: Logs | None = None
    origin: float | None = None

    def __getitem__(self, name: str) -> Track:
        if name not in self.tracks:
            raise RefusedError(f"workload: {name!r}: the history has {', '.join(self.tracks)}")
        return self.tracks[name]

    def of(self, *kinds: Kind) -> tuple[Event, ...]:
        return tuple(event for event in self.events if event.kind in kinds)

    @property
    def logged(self) -> tuple[NodeEvent, ...]:
        """The events of the nodes' logs, in order of time; none if the logs were not collected."""
        return self.logs.events if self.logs else ()

    @property
    def injected(self) -> float:
        """The time of the first injection; without one, the end of the baseline."""
        return next((event.at for event in self.of(Kind.INJECT) or self.of(Kind.BASELINE)), 0.0)

    @property
    def ended(self) -> float:
        ends = [operation.end for track in self.tracks.values() for operation in track.operations]
        return max([*ends, *(event.at for event in self.events)], default=0.0)

    @property
    def fenced(self) -> dict[str, float]:
        """The nodes that were fenced or powered off, with the time at which each first ran again."""
        rebooted = {event.node for event in self.of(Kind.REBOOT)}
        first = {event.node: event.at for event in reversed(self.of(Kind.RESTART))}
        return {node: at for node, at in sorted(first.items(), key=lambda item: item[1]) if node not in rebooted}
