"""One run of an upgrade under the probes, with its fault."""

from __future__ import annotations

import math
import random
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from halab.access import patient
from halab.api.cloud import Cloud
from halab.components.upgrade.steps import phase_of
from halab.fault import experiment
from halab.fault.catalog.entry import Entry
from halab.fault.history import Event, Kind
from halab.fault.injection import Fault, Injection
from halab.fault.measure.harm import Interval
from halab.fault.runner import Workload
from halab.fault.scenario import Scenario
from halab.fault.targets import Targets
from halab.fault.verdict import Verdict
from halab.fault.workloads.canary import Canary
from halab.fault.workloads.resources import Servers
from halab.upgrade import observer
from halab.upgrade.findings import AFTERWARDS, STAGING, Timeline

#: Seconds for which a step waits until the fault is injected.
_INJECTION = 300.0
#: Seconds for which the probes go on after a step has failed.
_AFTER_FAILURE = 5.0


@dataclass(frozen=True, slots=True)
class PlannedFault:
    """A fault that is to be injected during the upgrade."""

    entry: Entry
    #: The name of the step that waits until the fault is in place.
    before: str
    #: On a cloud with computes, the instance that the probes watch and that some faults aim at.
    canary: Canary | None = None


class UpgradeScenario(Scenario):
    """Runs the upgrade with `halab up` while the workloads run, and notes when each phase begins.

    A new server is requested when a phase begins, and when one of the `server_steps` does. `say` gets a line for each
    phase and each event.
    """

    def __init__(
        self,
        cloud: Cloud,
        workloads: Mapping[str, Workload],
        planned_fault: PlannedFault | None,
        server_steps: frozenset[str],
        say: Callable[[str], None],
    ) -> None:
        super().__init__(cloud, workloads, progress=self._tell)
        self._planned_fault = planned_fault
        self._server_steps = server_steps
        self._say = say
        self._creates_servers = Servers.kind in workloads
        self._beginnings: dict[str, float] = {}
        self._failures: dict[str, str] = {}
        self._fault_time: Interval | None = None
        self._fault_is_due = threading.Event()
        self._fault_is_in_place = threading.Event()
        #: The fault, once it is injected.
        self.fault: Fault | None = None
        #: The verdicts that were reached while the fault lasted.
        self.observed: list[Verdict] = []

    @property
    def timeline(self) -> Timeline:
        return Timeline(self._beginnings, self._fault_time, self._failures)

    def perform(self, arguments: Sequence[str], log: Path, timeout: float) -> None:
        """Run `halab up` with these arguments to its end, and inject the fault when it is due.

        `timeout`: seconds for the cloud to be healthy after the fault, and at the end.
        """
        self._begin(STAGING)
        with observer.running_up(self.cloud.workspace, arguments, log, self._on_step) as up:
            try:
                self.wait(lambda: self._fault_is_due.is_set() or up.poll() is not None, math.inf)
                if self._planned_fault and self._fault_is_due.is_set():
                    self._play(self._planned_fault, timeout)
            finally:
                self._fault_is_in_place.set()
            self.wait(lambda: up.poll() is not None, math.inf)
        if up.returncode and not self._failures:
            self._failures[self._phase] = f"up exited with {up.returncode}: {_end_of(log)}"
        self._begin(AFTERWARDS)
        if self._failures:
            self.sleep(_AFTER_FAILURE)
        else:
            self.wait_recovered(timeout)

    @contextmanager
    def inject(self, fault: Fault) -> Iterator[Injection]:
        """Like `Scenario.inject`. The waiting step goes on as soon as the planned fault is in place."""
        with super().inject(fault) as injection:
            if fault is self.fault:
                self._fault_is_in_place.set()
            yield injection

    @property
    def _phase(self) -> str:
        """The phase that began last."""
        return list(self._beginnings)[-1]

    def _play(self, planned_fault: PlannedFault, timeout: float) -> None:
        """Choose the victims, inject the fault, and wait until the cloud has recovered from it."""
        entry = planned_fault.entry
        targets = Targets(self.cloud, canary=planned_fault.canary)
        self.fault = entry.plan(targets, random.Random(self.seed))
        injected = self.clock()
        self.observed = experiment.play(self, entry, self.fault, timeout)
        self._fault_time = Interval(injected, self.clock())

    def _on_step(self, event: str, step: str, problem: str) -> None:
        """Runs in the observer's thread. The step waits until this returns."""
        phase = phase_of(step) or STAGING
        if event == patient.ENDED_BADLY:
            self._failures.setdefault(phase, f"{step}: {self._mask(problem)}")
        if event != patient.BEGAN:
            return
        if phase not in self._beginnings:
            self._begin(phase)
        if step in self._server_steps:
            self._request_server()
        if self._planned_fault and step == self._planned_fault.before:
            self._fault_is_due.set()
            self._fault_is_in_place.wait(_INJECTION)

    def _begin(self, phase: str) -> None:
        self._beginnings[phase] = self.clock()
        self._tell_at(self.clock(), phase)
        self._request_server()

    def _request_server(self) -> None:
        if self._creates_servers:
            self.request_now(Servers.kind)

    def _tell(self, event: Event) -> None:
        if self._beginnings and event.kind is not Kind.UNHEALTHY:
            self._tell_at(event.at, f"  {event.text}")

    def _tell_at(self, at: float, text: str) -> None:
        elapsed = at - self._beginnings[STAGING]
        self._say(f"{elapsed:7.1f} s  {text}")


def _end_of(log: Path) -> str:
    """The log's last three lines that are not empty, as one line."""
    lines = [line for line in log.read_text().splitlines() if line.strip()]
    words = " ".join(lines[-3:]).split()
    return " ".join(words)
