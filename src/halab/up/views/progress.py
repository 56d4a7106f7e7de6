"""Follows an engine's events, to tell which steps are waiting, running or done. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from halab.embedded.engine.events import Event, ResourceFinished, ResourceStarted
from halab.labels import is_work, key, stage
from halab.stack.timing import History, StepTime

#: Operations that are no change to the cloud.
IDLE = frozenset({"same", "refresh"})


@dataclass(frozen=True, slots=True)
class Running:
    """An operation under way; `since` in seconds since the epoch."""

    op: str
    urn: str
    since: float


@dataclass(frozen=True, slots=True)
class Failed:
    """An operation that failed after `seconds`."""

    op: str
    urn: str
    error: str
    seconds: float


@dataclass
class Progress:
    """The state of a run that `began` at that many seconds since the epoch.

    `expected` has the URNs that the preview has planned work on, and `done` those whose work has ended. A resource that
    is being replaced is done only when it has been created again.
    """

    began: float
    expected: frozenset[str] = frozenset()
    history: History = field(default_factory=History)
    running: dict[str, Running] = field(default_factory=dict)
    finished: list[StepTime] = field(default_factory=list)
    failed: list[Failed] = field(default_factory=list)
    done: set[str] = field(default_factory=set)

    def feed(self, event: Event) -> StepTime | None:
        """Update the state with an event. If that ends a step, return the step's times."""
        if isinstance(event, ResourceStarted):
            if is_work(event.urn) and event.op not in IDLE:
                self.running[event.urn] = Running(event.op, event.urn, event.at)
            return None
        if not isinstance(event, ResourceFinished):
            return None
        begun = self.running.pop(event.urn, None)
        if not event.ok:
            self.failed.append(Failed(event.op, event.urn, event.error, event.seconds))
        if begun is None:
            return None
        start = begun.since - self.began
        step = StepTime(event.urn, start, start + event.seconds, event.ok)
        self.finished.append(step)
        if event.op != "delete-replaced":
            self.done.add(event.urn)
        return step

    @property
    def total(self) -> int:
        return len(self.expected | self.done | self.running.keys())

    @property
    def waiting(self) -> frozenset[str]:
        return self.expected - self.done - self.running.keys()

    def remaining(self, now: float) -> float | None:
        """Estimate the seconds left from the durations in earlier runs. None if too few of those are known."""
        running = {key(operation.urn): now - operation.since for operation in self.running.values()}
        return self.history.remaining((key(urn) for urn in self.waiting), running)

    def stages(self) -> list[tuple[str, int, int, int]]:
        """For each stage its name, and how many of its steps are done, are running, and exist.

        The stages are in the order in which they began.
        """
        succeeded = self.done - {step.urn for step in self.finished if not step.ok}
        in_order = [*(step.urn for step in self.finished), *self.running, *sorted(self.waiting)]
        by_stage: dict[str, set[str]] = {}
        for urn in in_order:
            by_stage.setdefault(stage(urn), set()).add(urn)
        return [
            (name, len(urns & succeeded), len(urns & self.running.keys()), len(urns)) for name, urns in by_stage.items()
        ]


def work(steps: Iterable[tuple[str, str, Mapping[str, object]]]) -> frozenset[str]:
    """The URNs of the resources that these planned operations change."""
    return frozenset(urn for op, urn, _ in steps if op not in IDLE and is_work(urn))
