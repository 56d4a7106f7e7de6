"""The durations of a run's steps: critical path, efficiency, and the estimate for the next run. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import Any

from halab import debug
from halab.components.recipes.steps import longest_chain
from halab.labels import key, label, stage


@dataclass(frozen=True, slots=True)
class StepTime:
    """A finished operation. `start` and `end` are seconds since the run began."""

    urn: str
    start: float
    end: float
    ok: bool = True

    @property
    def seconds(self) -> float:
        return self.end - self.start

    @property
    def label(self) -> str:
        return label(self.urn)

    @property
    def stage(self) -> str:
        return stage(self.urn)


@dataclass(frozen=True, slots=True)
class StageTime:
    """A stage, from the `start` of its first step to the `end` of its last. `busy` is the sum of its steps' seconds."""

    name: str
    steps: int
    start: float
    end: float
    busy: float


@dataclass(frozen=True, slots=True)
class CpuTime:
    """CPU seconds of this host spent during a run: by the VMs' processes, and by halab itself."""

    vms: float
    own: float

    @property
    def total(self) -> float:
        return self.vms + self.own


def spent(before: Mapping[str, float], after: Mapping[str, float]) -> float:
    """The increase of the nodes' CPU counters. A new counter, or one that a restart has reset, counts from zero."""
    total = 0.0
    for name, end in after.items():
        start = before.get(name, 0.0)
        total += end - start if end >= start else end
    return total


@dataclass(frozen=True)
class RunTimes:
    """The times of a whole run. `after` maps each URN to its dependencies. `cpu` is None if it was not measured."""

    steps: tuple[StepTime, ...]
    cores: int
    after: Mapping[str, frozenset[str]] = field(default_factory=dict)
    cpu: CpuTime | None = None

    @property
    def makespan(self) -> float:
        """From the start of the first step to the end of the last."""
        return max((step.end for step in self.steps), default=0.0) - min(
            (step.start for step in self.steps), default=0.0
        )

    @property
    def total(self) -> float:
        """The sum of all steps."""
        return sum(step.seconds for step in self.steps)

    @cached_property
    def critical_path(self) -> tuple[StepTime, ...]:
        """The chain of dependent steps that took the longest."""
        times = {step.urn: step for step in self.steps}
        graph = {urn: set(self.after.get(urn, ())) for urn in {*times, *self.after}}
        try:
            order = list(TopologicalSorter(graph).static_order())
        except CycleError:
            debug.handled()
            order = list(times)
        after = {urn: graph.get(urn, ()) for urn in order}
        chain = longest_chain(after, lambda urn: times[urn].seconds if urn in times else 0.0)
        return tuple(times[urn] for urn in chain if urn in times)

    @property
    def critical(self) -> float:
        return sum(step.seconds for step in self.critical_path)

    @property
    def chained(self) -> float:
        """The share of the run in which a step of the critical path was under way."""
        return self.critical / self.makespan if self.makespan else 1.0

    @property
    def busy(self) -> float | None:
        """The share of all cores' time that the run's own work took."""
        if self.cpu is None:
            return None
        return self.cpu.total / self.cores / self.makespan if self.makespan else 1.0

    @property
    def efficiency(self) -> float:
        """How close the run came to the shortest that is possible: max(critical path, CPU seconds ÷ cores) ÷ makespan.

        It is 1 if the critical path or the processors were never idle. Without `cpu`, only the critical path counts.
        """
        return max(self.chained, self.busy or 0.0)

    @property
    def stages(self) -> tuple[StageTime, ...]:
        """The times of each stage, in the order in which the stages began."""
        groups: dict[str, list[StepTime]] = {}
        for step in self.steps:
            groups.setdefault(step.stage, []).append(step)
        stage_times = (
            StageTime(
                name,
                len(group),
                min(member.start for member in group),
                max(member.end for member in group),
                sum(member.seconds for member in group),
            )
            for name, group in groups.items()
        )
        return tuple(sorted(stage_times, key=lambda group: group.start))

    def as_json(self) -> dict[str, Any]:
        return {
            "makespan": round(self.makespan, 2),
            "total": round(self.total, 2),
            "cores": self.cores,
            "critical": round(self.critical, 2),
            "cpu": {"vms": round(self.cpu.vms, 2), "halab": round(self.cpu.own, 2)} if self.cpu else None,
            "chained": round(self.chained, 3),
            "busy": None if self.busy is None else round(self.busy, 3),
            "efficiency": round(self.efficiency, 3),
            "critical_path": [{"step": key(s.urn), "seconds": round(s.seconds, 2)} for s in self.critical_path],
            "stages": [
                {"stage": s.name, "steps": s.steps, "start": round(s.start, 2), "end": round(s.end, 2)}
                | {"busy": round(s.busy, 2)}
                for s in self.stages
            ],
            "steps": [
                {"step": key(s.urn), "stage": s.stage, "start": round(s.start, 2), "seconds": round(s.seconds, 2)}
                | {"ok": s.ok}
                for s in sorted(self.steps, key=lambda s: s.start)
            ],
        }


def whole(times: Mapping[str, Any], steps: Iterable[str]) -> bool:
    """Whether a run, in the format of RunTimes.as_json, ran all these steps without a failure."""
    all_succeeded = all(step.get("ok") is True for step in times["steps"])
    return all_succeeded and set(steps) <= {step["step"] for step in times["steps"]}


def dependencies(resources: Iterable[Mapping[str, Any]]) -> dict[str, frozenset[str]]:
    """The dependencies of each URN, from the `resources` of a Pulumi v3 checkpoint."""
    by_urn: dict[str, frozenset[str]] = {}
    for resource in resources:
        before = {*(resource.get("dependencies") or ())}
        for urns in (resource.get("propertyDependencies") or {}).values():
            before.update(urns or ())
        before.update(resource.get("replaceWith") or ())
        if resource.get("parent"):
            before.add(resource["parent"])
        by_urn[resource["urn"]] = frozenset(before - {resource["urn"]})
    return by_urn


@dataclass(frozen=True, slots=True)
class History:
    """What earlier runs on this host took. `seconds` has each step's duration, by its `labels.key`.

    `together` is the number of steps that ran at once, on average.
    """

    seconds: Mapping[str, float] = field(default_factory=dict)
    together: float = 1.0

    @classmethod
    def read(cls, path: Path) -> History:
        """Read the history from its file. It is empty if that is missing or damaged."""
        try:
            stored = json.loads(path.read_text())
            return cls(dict(stored["seconds"]), float(stored["together"]))
        except OSError, ValueError, KeyError, TypeError:
            debug.handled()
            return cls()

    def learn(self, run: RunTimes) -> History:
        """Return the history with this run's durations. A run of only a few steps does not change `together`."""
        done = {key(step.urn): round(step.seconds, 2) for step in run.steps if step.ok}
        whole = len(done) >= len(self.seconds) / 2 and run.makespan > 0
        return History({**self.seconds, **done}, run.total / run.makespan if whole else self.together)

    def remaining(self, labels: Iterable[str], running: Mapping[str, float]) -> float | None:
        """Estimate the seconds until all steps have ended. None if over a fifth of them have never run before.

        `labels` has the steps that are waiting. `running` maps the others to the seconds for which they have run.
        """
        waiting = [self.seconds.get(name) for name in labels]
        begun = [(self.seconds.get(name), so_far) for name, so_far in running.items()]
        known = [usual for usual in waiting if usual is not None] + [usual for usual, _ in begun if usual is not None]
        if len(known) < 0.8 * (len(waiting) + len(begun)):
            return None
        left = [max(usual - so_far, 0.0) for usual, so_far in begun if usual is not None]
        total = sum(usual for usual in waiting if usual is not None) + sum(left)
        return max(total / max(self.together, 1.0), max(left, default=0.0))
