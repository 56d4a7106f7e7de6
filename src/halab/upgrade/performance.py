"""One run of an upgrade under the probes, with its fault."""

from __future__ import annotations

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
from halab.upgrade.findings import AFTERWARDS, STAGING, Course

#: Seconds for which a step waits for the injection, and for which the probes go on after a step has failed.
_INJECTION, _AFTER_FAILURE = 300.0, 5.0


@dataclass(frozen=True, slots=True)
class Trouble:
    """A fault of the catalog, the step that it precedes, and the canary of a cloud with instances."""

    entry: Entry
    before: str
    canary: Canary | None = None


class Performance(Scenario):
    """A scenario whose steps are those of an `up`. `say` gets a line for each phase and each event.

    It asks for a server when a phase begins, and when one of the steps `with_server` does.
    """

    def __init__(
        self,
        cloud: Cloud,
        workloads: Mapping[str, Workload],
        trouble: Trouble | None,
        with_server: frozenset[str],
        say: Callable[[str], None],
    ) -> None:
        super().__init__(cloud, workloads, progress=self._tell)
        self._trouble = trouble
        self._with_server = with_server
        self._say = say
        self._creates_servers = Servers.kind in workloads
        self._beginnings: dict[str, float] = {}
        self._failures: dict[str, str] = {}
        self._fault_time: Interval | None = None
        self._fault_is_due = threading.Event()
        self._fault_is_in_place = threading.Event()
        #: After `perform`: the injected fault, and the verdicts that were reached while it lasted.
        self.fault: Fault | None = None
        self.observed: list[Verdict] = []

    @property
    def course(self) -> Course:
        return Course(self._beginnings, self._fault_time, self._failures)

    def perform(self, arguments: Sequence[str], log: Path, timeout: float) -> None:
        """`arguments` are for `halab up`. `timeout` is that of `rehearse`."""
        self._begin(STAGING)
        with observer.running_up(self.cloud.workspace, arguments, log, self._on_step) as up:
            try:
                self.wait(lambda: self._fault_is_due.is_set() or up.poll() is not None, float("inf"))
                if self._trouble and self._fault_is_due.is_set():
                    self._play(self._trouble.entry, timeout)
            finally:
                self._fault_is_in_place.set()
            self.wait(lambda: up.poll() is not None, float("inf"))
        if up.returncode and not self._failures:
            last_lines = [line for line in log.read_text().splitlines() if line.strip()][-3:]
            self._failures[self._phase] = f"up exited with {up.returncode}: {' '.join(' '.join(last_lines).split())}"
        self._begin(AFTERWARDS)
        if self._failures:
            self.sleep(_AFTER_FAILURE)
        else:
            self.wait_recovered(timeout)

    @contextmanager
    def inject(self, fault: Fault) -> Iterator[Injection]:
        with super().inject(fault) as injection:
            if fault is self.fault:
                self._fault_is_in_place.set()
            yield injection

    @property
    def _phase(self) -> str:
        return list(self._beginnings)[-1]

    def _play(self, entry: Entry, timeout: float) -> None:
        targets = Targets(self.cloud, canary=self._trouble.canary if self._trouble else None)
        self.fault = entry.plan(targets, random.Random(self.seed))
        injected = self.clock()
        self.observed = experiment.play(self, entry, self.fault, timeout)
        self._fault_time = Interval(injected, self.clock())

    def _on_step(self, event: str, step: str, problem: str) -> None:
        phase = phase_of(step) or STAGING
        if event == patient.ENDED_BADLY:
            self._failures.setdefault(phase, f"{step}: {self._mask(problem)}")
        if event != patient.BEGAN:
            return
        if phase not in self._beginnings:
            self._begin(phase)
        if step in self._with_server:
            self._request_server()
        if self._trouble and step == self._trouble.before:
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
        self._say(f"{at - self._beginnings[STAGING]:7.1f} s  {text}")
