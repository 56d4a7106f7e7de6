"""A scenario: workloads run against a cloud while faults are injected and undone, and a history is stored."""

from __future__ import annotations

import math
import random
import secrets
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import astuple, replace
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Self

from halab import debug
from halab.access import masking
from halab.admission import admission
from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.components.model.topology import Topology
from halab.components.variant import effective
from halab.errors import HalabError, RefusedError
from halab.fault import store
from halab.fault.explain import following, moments
from halab.fault.explain.collecting import Collector
from halab.fault.explain.phases import Phase, phases
from halab.fault.history import Event, History, Kind, NodeEvent, NotReachedError, Operation, Track
from halab.fault.injection import Fault, Injection
from halab.fault.measure import pressure
from halab.fault.measure.outage import QUIET
from halab.fault.nodes import observers
from halab.fault.nodes.boots import Boots
from halab.fault.nodes.shares import BootShares
from halab.fault.nodes.starting import starting
from halab.fault.result import folder
from halab.fault.runner import Runner, Workload, reason, staggered, stopwatch
from halab.fault.verdict import Checker, Report, judge
from halab.host.waiting import Wait
from halab.stack.connection import undo
from halab.status.advice import next_command

#: Seconds without a failed request before the first fault, and between two health checks. Emulation needs more.
_BASELINE, _CHECKS, _EMULATED_BASELINE, _EMULATED_CHECKS = 5.0, 1.5, 20.0, 10.0
#: Seconds for every probe to get its first answer, and for a baseline, which a busy host is slow to give.
_FIRST_ANSWER, _BASELINE_TIMEOUT = 180.0, 600.0
#: Seconds for a node's shutdown or early boot, and for the observer to see that an undo has powered a node on.
_BOOT, _SEEN = 7.0, 2 * observers.PowerStates.interval
#: Seconds for which a starting service postpones the health checks. It may be waiting for a cause that only they find.
_START = 60.0
#: Seconds without a failure after which an outage is reported as over. A partial outage has shorter pauses.
_CALM = 3.0
#: Seconds that HAProxy's queues get to empty before a scenario.
_BACKLOG = 60.0
_TICK = 0.1


class Scenario:
    """Use it with `with`. It starts only on a healthy cloud, and meanwhile no other process can change the stack.

    `workloads` maps names to workloads. `seed` fixes what faults leave to chance. `progress` receives every event.
    Setting `cancel` from another thread ends any wait with a HalabError. `path` is the stored history.
    """

    def __init__(
        self,
        cloud: Cloud,
        workloads: Mapping[str, Workload] | None = None,
        *,
        seed: int | None = None,
        progress: Callable[[Event], None] | None = None,
        cancel: threading.Event | None = None,
    ) -> None:
        self.cloud, self.seed = cloud, secrets.randbelow(2**31) if seed is None else seed
        watching = {observers.POWER: observers.PowerStates(self._booting), observers.VIPS: observers.VipOwners()}
        for name, workload in (workloads or {}).items():
            if name in watching or not isinstance(workload, Workload):
                raise RefusedError(f"workloads: {name!r}: a Workload is needed, not named {' or '.join(watching)}")
        self._pressure = observers.CpuPressure()
        self._workloads = {**(workloads or {}), **watching, pressure.TRACK: self._pressure}
        self._progress, self._cancel, self._random = progress, cancel or threading.Event(), random.Random(self.seed)
        self._runners: dict[str, Runner] = {}
        self._events: list[Event] = []
        self._victims: frozenset[str] = frozenset()
        #: The nodes of all faults so far.
        self.victims: frozenset[str] = frozenset()
        self._awaited: tuple[NodeEvent, tuple[str, ...]] | None = None
        self._strikes: list[moments.Strike] = []
        self._boots: Boots | None = None
        self._pauses, self._steady = [0.0], 0.0
        self._injected, self._running, self._cleanup = 0.0, False, ExitStack()
        self._kind = cloud.connection.kind
        workspace = cloud.connection.workspace
        stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        self.path: Path = folder(workspace.state, workspace.stack) / f"{stamp}-{secrets.token_hex(2)}.history.jsonl"

    def __enter__(self) -> Self:
        if self.path.exists():
            raise RefusedError("a scenario runs only once; create another")
        with ExitStack() as cleanup:
            cleanup.enter_context(admission.under_fault(self.cloud.connection.workspace))
            prepare(self.cloud)
            self._journal = undo.Journal(self.cloud.connection)
            cleanup.callback(self._journal.close)
            self._shares = BootShares(self.cloud.connection.power, self._journal)
            cleanup.callback(self._shares.restore_all)
            self._mask = masking.Mask.of_stack(self.cloud.connection.workspace).text
            self._collector = Collector(self.cloud, self._mask)
            cleanup.callback(self._collector.close)
            with self.cloud.network():
                for workload in self._workloads.values():
                    cleanup.callback(self._tear_down, workload)
                    workload.setup(self.cloud)
                self._writer = store.Writer(self.path, map(self._track, self._workloads))
                cleanup.callback(self._writer.close)
                self.clock, self._origin = stopwatch(), time.time()
                self._writer.origin(self._origin)
                cleanup.callback(self._stop, abandon=True)
                delays = staggered(self._workloads)
                for name, workload in self._workloads.items():
                    record, pace = partial(self._record, name), workload.pace(self.cloud)
                    self._runners[name] = Runner(workload, pace, self.clock, record, self._pressure.stretch)
                    self._runners[name].start(delays[name])
            self._running = True
            self._baseline()
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        with self._cleanup:
            # Whoever interrupts a scenario does not want to wait for its logs. A failed test needs them most.
            if isinstance(error, KeyboardInterrupt | SystemExit) or (error and self._cancel.is_set()):
                return
            self._stop(abandon=error is not None)
            logs = self._collector.collect(self._origin, self.clock())
            self._writer.logs(logs)
            for strike in self._strikes:
                if why := strike.too_late(logs.events):
                    self.note(Kind.MISSED, why, strike.event.node, at=strike.landed)
            if error is None:
                self._read_finally()

    @contextmanager
    def inject(self, fault: Fault) -> Iterator[Injection]:
        """The fault lasts for the block. It is undone however the block ends."""
        if not self._running:
            raise RefusedError("inject: the scenario is not running; call it inside `with Scenario(...)`")
        if fault.may_reboot and self._boots is None:
            self._boots = Boots(self.cloud.nodes)
        injection = Injection(self.cloud, self._random, self._journal)
        self.cloud.injections += 1
        self._victims |= {node.name for node in fault.nodes}
        self.victims |= self._victims
        self._injected = self.note(Kind.INJECT, str(fault)).at
        if fault.may_reboot and fault.nodes:
            self._pause_checks(_BOOT)
        for runner in self._runners.values():
            runner.hurry()
        try:
            fault.inject(injection)
            if self._awaited:
                self._strikes.append(moments.Strike(*self._awaited, landed=self.clock()))
                self._awaited = None
            for runner in self._runners.values():
                runner.hurry(injected=True)
            yield injection
        finally:
            injection.undo()
            self.note(Kind.UNDO, "; ".join(injection.repairs) or "the fault is over")
            self._pause_checks(_SEEN)

    def wait(self, condition: Callable[[], object], timeout: float) -> bool:
        """Returns whether the condition became true within `timeout` seconds."""
        deadline = self.clock() + timeout
        debug.log.debug("the scenario waits for up to %g s", timeout, stacklevel=2)
        while not (met := bool(condition())) and self.clock() < deadline:
            self._tick(_TICK)
        return met

    def sleep(self, seconds: float) -> None:
        self.wait(lambda: False, seconds)

    def wait_event(
        self,
        kind: str,
        *,
        node: Node | None = None,
        subject: str | None = None,
        until: str | None = None,
        timeout: float = 120.0,
    ) -> NodeEvent:
        """Wait until a node logs an event of that kind, after the latest injection and the latest awaited event.

        `subject`: the node, unit, resource, proxy or VIP that the event must name. Raises NotReachedError after
        `timeout` seconds. The scenario is also "not reached" if its next fault lands after the phase that the event
        begins. `until` names the kind of event that ends this phase on that node, in place of its usual end.
        """
        moments.require_kind("kind", kind)
        moments.require_kind("until", until or kind)
        if not self._running:
            raise RefusedError("wait_event: the scenario is not running; call it inside `with Scenario(...)`")
        earlier = self._awaited[0] if self._awaited else None
        since, deadline = earlier.at if earlier else self._injected, self.clock() + timeout
        read = partial(self._collector.read, self._origin, kind, since)
        with following.followed([node] if node else self.cloud.nodes, read) as events:
            while self.clock() < deadline:
                self._tick(0)
                event = following.next_event(events, _TICK)
                if event and event.kind == kind and subject in (None, event.subject) and event != earlier:
                    self._awaited = event, (until,) if until else moments.ENDS.get(kind, ())
                    self.note(Kind.MOMENT, f"{kind} on {event.node}: {event.text}", event.node, at=event.at)
                    return event
        awaited = f"{kind}{f' of {subject}' if subject else ''} on {node or 'any node'}"
        missed = self.note(Kind.MISSED, f"waited {timeout:.0f} s for {awaited}")
        error = NotReachedError(f"not reached: {missed.text}; see the events in ./halab fault report {self.path}")
        error.missed = missed.text
        raise error

    def request_now(self, workload: str) -> None:
        """Have that workload send a request without waiting for its interval."""
        self._runners[workload].request_now()

    def restarted(self, node: Node | str) -> bool:
        """Whether the node has restarted since the latest injection."""
        return any(event.node == str(node) for event in self._restarts())

    def wait_fenced(self, node: Node, timeout: float = 300.0) -> None:
        """Wait until the hypervisor has power-cycled the node. Raises HalabError after `timeout` seconds."""
        if not self.wait(partial(self.restarted, node), timeout):
            raise HalabError(
                f"waited {timeout:.0f} s for {node} to be fenced; it is {node.power_state().state} and has not "
                f"restarted; history: {self.path}; see ./halab status --stack {self.cloud.name}"
            )

    def failing(self) -> list[str]:
        """The probes that have not had a second of successful requests since the injection and their last failure."""
        return [name for name, runner in self._probes() if not runner.stopped and not runner.steady(self._injected)]

    def wait_recovered(self, timeout: float = 600.0) -> bool:
        """Wait until the probes succeed and the cloud stays healthy; `checkers.recovered` judges the result.

        A healthy cloud may not have noticed the fault yet. So it must be healthy after all victims have restarted, or
        else after every failure detector has had its time.
        """
        deadline, postponable, problem = self.clock() + timeout, self.clock() + _START, ""
        self._awaited = None
        settled = self._injected + slowest_detector(self.cloud.topology)
        while self.wait(lambda: not self.failing(), deadline - self.clock()):
            self._note_steady(at_once=True)
            self.wait(lambda: self.clock() >= max(self._pauses), deadline - self.clock())
            began, seen = self.clock(), len(self._restarts())
            problem = (began < postponable and self._starting()) or self._problem()
            self._note_health(problem, began)
            rebooted = self._boots.rebooted if self._boots else frozenset()
            victims = self._victims or rebooted
            noticed = began >= settled or (bool(victims) and all(map(self.restarted, victims)))
            # A check during which a node restarted cannot have seen how that node went down.
            if not problem and noticed and seen == len(self._restarts()) and not self.failing():
                for node in sorted(rebooted):
                    self.note(Kind.REBOOT, f"{node} rebooted by itself and was not fenced", node)
                self.note(Kind.RECOVERED, "the cloud has recovered")
                self._victims = frozenset()
                return True
            if self.clock() >= deadline:
                break
            self.sleep(self._kind.paced(_CHECKS, emulated=_EMULATED_CHECKS))
        saw = "; ".join(filter(None, (problem, self._errors()))) or "a cloud that may not have noticed the fault yet"
        self.note(Kind.TIMEOUT, f"waited {timeout:.0f} s for a healthy cloud; saw: {saw}")
        return False

    def note(self, kind: Kind, text: str, node: str = "", *, at: float | None = None) -> Event:
        """Add an event to the history."""
        event = Event(round(self.clock() if at is None else at, 4), kind, self._mask(text), node)
        self._events.append(event)
        self._writer.event(event)
        if self._progress:
            self._progress(event)
        return event

    @property
    def history(self) -> History:
        """The history as it is stored."""
        return store.load(self.path)

    def check(self, *checkers: Checker) -> Report:
        """Judge the stored history. Call it after the `with` block, which ends with the final reads."""
        if self._running or not checkers:
            raise RefusedError("check: call it after the scenario's `with` block, with one or more checkers")
        return judge(self.history, checkers)

    def explain(self, workload: str) -> tuple[Phase, ...]:
        """The phases of the seconds that a workload lost. Call it after the `with` block, which collects the logs."""
        if self._running:
            raise RefusedError("explain: call it after the scenario's `with` block")
        return phases(self.history, workload)

    def _tick(self, seconds: float) -> None:
        self._note_steady()
        if self._cancel.wait(seconds):
            raise HalabError("the scenario was cancelled")

    def _record(self, workload: str, operation: Operation) -> None:
        masked = replace(operation, error=self._mask(operation.error)) if operation.error else operation
        self._writer.operation(workload, masked)

    def _track(self, name: str) -> Track:
        workload = self._workloads[name]
        return Track(name, probe=workload.probe, usual=workload.pace(self.cloud).usual, needs=workload.needs)

    def _baseline(self) -> None:
        seconds = self._kind.paced(_BASELINE, emulated=_EMULATED_BASELINE)
        probes = [runner for _, runner in self._probes()]

        def stopped() -> bool:
            return any(runner.stopped for runner in probes)

        def steady() -> bool:
            return all(runner.has_baseline(seconds) for runner in probes)

        costly = [workload for workload in self._workloads.values() if workload.costly]
        patience = max([_FIRST_ANSWER, *(workload.pace(self.cloud).timeout for workload in costly)])
        answered = self.wait(lambda: stopped() or all(runner.last_success >= 0 for runner in probes), patience)
        if not (answered and self.wait(lambda: stopped() or steady(), _BASELINE_TIMEOUT)) or stopped():
            raise HalabError(
                f"waited {self.clock():.0f} s for {seconds:.0f} s without a failed request; saw: "
                f"{self._errors(seconds)}; no fault was injected; history: {self.path}; see ./halab status"
            )
        self.note(Kind.BASELINE, "all probes succeed")

    def _probes(self) -> list[tuple[str, Runner]]:
        return [(name, runner) for name, runner in self._runners.items() if self._workloads[name].probe]

    def _errors(self, seconds: float = QUIET) -> str:
        failing = [(name, one) for name, one in self._probes() if one.stopped or not one.has_baseline(seconds)]
        erring = [f"{name}: {runner.error}" for name, runner in failing if runner.error]
        return "; ".join(erring or [f"{name}: no answer" for name, _ in failing])

    def _pause_checks(self, seconds: float) -> None:
        """No health check passes during a shutdown or boot, and on a small host both together make probes time out."""
        self._pauses.append(self.clock() + seconds)

    def _booting(self, node: str) -> None:
        self._pause_checks(_BOOT)
        self._note_restart(node)
        if not self._kind.has_own_kernel:
            self._shares.lower(node)

    def _starting(self) -> str:
        return next(filter(None, (starting(self.cloud.node(name)) for name in sorted(self._victims))), "")

    def _problem(self) -> str:
        """One health check; "" for a healthy cloud."""
        self._shares.restore_all()
        try:
            report = self.cloud.status(gently=True)
        except HalabError as error:
            return str(error)
        troubles = () if report.healthy else report.troubles or (f"the cloud's health is {report.health}",)
        if self._boots is None:
            return _line(troubles)
        # A node that has begun to shut down is healthy for some more seconds.
        leaving = self._boots.check(self.cloud.node(node.name) for node in report.nodes if not node.problem)
        # The hypervisor does not see a VM reboot.
        for node in sorted(self._boots.rebooted | self._boots.fenced):
            if not any(event.kind is Kind.RESTART and event.node == node for event in self._events):
                self._note_restart(node)
        return _line((*leaving, *troubles))

    def _note_steady(self, *, at_once: bool = False) -> None:
        """Stamps the moment since which all probes succeed. Unless `at_once`, they must have failed and then calmed."""
        probes = [runner for _, runner in self._probes() if not runner.stopped]
        since = max([self._injected, *(runner.recovered for runner in probes)])
        if not self._injected or since <= self._steady or since == math.inf:
            return
        if at_once or (since > self._injected and all(runner.steady(since, _CALM) for runner in probes)):
            self._steady = since
            self.note(Kind.STEADY, "all probes succeed", at=since if since > self._injected else None)

    def _note_health(self, problem: str, at: float) -> None:
        text = problem or "the cloud is healthy"
        checks = [e for e in self._events if e.kind in (Kind.HEALTHY, Kind.UNHEALTHY) and e.at > self._injected]
        if not checks or checks[-1].text != text:
            self.note(Kind.UNHEALTHY if problem else Kind.HEALTHY, text, at=at)

    def _restarts(self) -> list[Event]:
        return [event for event in self._events if event.kind is Kind.RESTART and event.at >= self._injected]

    def _note_restart(self, node: str) -> None:
        self.note(Kind.RESTART, f"{node} has restarted", node)

    def _stop(self, *, abandon: bool) -> None:
        self._running = False
        for runner in self._runners.values():
            runner.stop(abandon=abandon)
        for runner in self._runners.values():
            runner.join()

    def _read_finally(self) -> None:
        for name, workload in self._workloads.items():
            if stopped := self._runners[name].stopped:
                self.note(Kind.STOPPED, f"{name}: {stopped}")
            try:
                with self.cloud.network():
                    self._writer.final(name, workload.final_read())
            except Exception as error:
                self._writer.final(name, None, reason(error))

    def _tear_down(self, workload: Workload) -> None:
        """A cloud that has not recovered may refuse the teardown. That must not hide the scenario's own result."""
        with debug.ignoring(Exception), self.cloud.network():
            workload.teardown()


def prepare(cloud: Cloud) -> None:
    """Undo what an interrupted scenario left. Raises HalabError unless the cloud is healthy."""
    if undo.replay_interrupted(cloud.connection):
        cloud.wait_healthy()
    wait = Wait("the cloud to work off its backlog", _BACKLOG, interval=_CHECKS)
    report = cloud.status()
    while not report.healthy and report.only_busy and wait.again(report.troubles):
        report = cloud.status()
    if not report.healthy:
        raise HalabError(
            f"{cloud.name} is not healthy: {_line(report.troubles)}; no fault was injected; "
            f"run {next_command(cloud.topology, report)}"
        )


def slowest_detector(topology: Topology) -> float:
    """Seconds after which corosync and every resource monitor have had the time to notice a fault."""
    timing = effective.timing(topology.stack)
    members = max((len(cluster.members) for cluster in topology.clusters), default=0)
    remote = timing.remote_monitor + timing.remote_timeout + (timing.remote_confirm or 0)
    monitors: tuple[int, ...] = astuple(timing.monitors)
    return max(timing.detection(members), remote, timing.vip_monitor, *monitors) + 2


def _line(troubles: tuple[str, ...]) -> str:
    """The first troubles in one line; causes come before their effects."""
    return "; ".join(troubles[:4]) + (f" and {len(troubles) - 4} more" if len(troubles) > 4 else "")
