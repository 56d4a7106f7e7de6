"""Workloads, and the threads that send their requests. A request that hangs does not delay the next one."""

from __future__ import annotations

import math
import os
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import count
from typing import TYPE_CHECKING

from halab import debug
from halab.fault.history import Operation, RequestOutcome
from halab.fault.measure.outage import QUIET

if TYPE_CHECKING:
    from halab.api.cloud import Cloud

#: Failures in a row after which a workload changes its pace. If one failure did, it would stand for less time than a
#: success, and a partial outage would seem smaller than it is.
_IN_A_ROW = 3


class FailedError(Exception):
    """Raised by `invoke` for a request that certainly had no effect."""


class StoppedError(FailedError):
    """Raised by `invoke` when no further request may be sent, as after a refused password."""


class SkippedError(Exception):
    """Raised by `invoke` if it has sent no request. Nothing is recorded."""


@dataclass(frozen=True, slots=True)
class Pace:
    """A workload's `interval`, `fast_interval`, `timeout` and `usual` on a given cloud."""

    interval: float
    fast_interval: float
    timeout: float
    usual: float = 0.0


@dataclass(frozen=True, slots=True)
class Relayed:
    """A request that somebody else sent `age` seconds ago. It took `seconds`, and has failed if it has an `error`."""

    age: float
    seconds: float
    error: str = ""


class Workload:
    """A client of the cloud. All its methods run where the cloud's addresses can be reached.

    `interval`: seconds between the starts of two requests, of which at most `concurrency` are under way at once.
    `fast_interval`: a shorter interval, if any, for the second after an injection and while all requests fail.
    While they time out, `interval` is multiplied by `backoff` instead: a server that hangs answers the waiting requests
    as soon as it recovers, and a backlog of abandoned requests would prolong its outage.
    `timeout`: seconds after which a request's outcome is unknown.
    `usual`: seconds that a request takes on a healthy cloud. An answer that takes half a second more is a stall.
    `needs`: the services on which a request depends, whose events may explain its outages; by default all.
    `costly`: whether its requests load the cloud, so that fewer are sent while the host is saturated.
    `probe`: whether a failed request is an outage, for whose end a scenario waits.
    `spares_victim`: whether it hurries only once a fault is in place, so that its extra request is a new request and
    not work under way on the victim.
    `relays`: whether `invoke` only fetches the outcomes of requests that are sent elsewhere, as a list of `Relayed`.
    Those are recorded in its place, and a fetch that fails is no outage.
    """

    interval: float = 0.5
    fast_interval: float | None = 0.1
    backoff: float = 2.0
    timeout: float = 10.0
    concurrency: int = 32
    probe: bool = True
    spares_victim: bool = False
    usual: float = 0.0
    needs: tuple[str, ...] = ()
    costly: bool = False
    relays: bool = False

    def pace(self, cloud: Cloud) -> Pace:
        """Emulated nodes get fewer requests, and more time for each."""
        fast = min(self.interval, self.fast_interval or self.interval)
        usual = Pace(self.interval, fast, self.timeout, self.usual)
        slow = Pace(5 * self.interval, 5 * fast, 2.5 * self.timeout, max(2.5 * self.usual, self.timeout / 2))
        return cloud.connection.kind.paced(usual, emulated=slow)

    def setup(self, cloud: Cloud) -> None:
        """Called once, before the first request."""

    def invoke(self, n: int) -> object:
        """Send request number `n`, in a thread of its own, and return a value that JSON can store.

        The outcome is "failed" after FailedError or a refused connection, and "unknown" after any other exception.
        """
        raise NotImplementedError

    def final_read(self) -> object:
        """Called once after the last request; checkers find the result as `final`."""
        return None

    def teardown(self) -> None:
        """Remove what `setup` and the requests created. It is called even if `setup` failed."""


class Runner:
    """Sends one workload's requests from `start` until `stop`. `record` receives each operation when it has ended.

    `stretch` gives the factor by which a costly workload's intervals are longer at the moment.
    """

    def __init__(
        self,
        workload: Workload,
        pace: Pace,
        clock: Callable[[], float],
        record: Callable[[Operation], None],
        stretch: Callable[[], float] = lambda: 1.0,
    ) -> None:
        self._stretch, self._failures_in_a_row = stretch, 0
        self._workload, self._pace, self._clock, self._record = workload, pace, clock, record
        self._changed = threading.Condition()
        self._thread = threading.Thread(target=self._schedule, daemon=True)
        #: The start of each request that has neither ended nor timed out.
        self._pending: dict[int, float] = {}
        self._threads, self._ending, self._interval = 0, False, pace.interval
        self._relayed = count(1)
        self._is_due, self._first = False, -math.inf
        self._hurry_until = self._last_failure = -math.inf
        #: The start of the latest successful request, the latest error, and why the workload stopped by itself.
        self.last_success, self.error, self.stopped = -math.inf, "", ""
        #: The first answer to a request that was sent after the latest failed one; infinite while there is none.
        self.recovered = -math.inf

    def start(self, delay: float = 0.0) -> None:
        """Requests are sent from the calling thread's network namespace, the first after `delay` seconds."""
        self._first = self._clock() + delay
        self._thread.start()

    def hurry(self, *, injected: bool = False) -> None:
        """Call it before and after an injection."""
        if injected != self._workload.spares_victim:
            return
        with self._changed:
            self._hurry_until = self._clock() + QUIET
            self._changed.notify()

    def request_now(self) -> None:
        """Send the next request at once, or as soon as the workload's concurrency allows."""
        with self._changed:
            self._is_due = True
            self._changed.notify()

    def stop(self, *, abandon: bool = False) -> None:
        """Send no more requests. With `abandon`, do not wait for those under way either."""
        with self._changed:
            self._ending = True
            for n in list(self._pending) if abandon else ():
                self._finish(n, RequestOutcome.UNKNOWN, None, "the scenario ended")
            self._changed.notify()

    def join(self) -> None:
        if self._thread.is_alive():
            self._thread.join()

    def steady(self, since: float, seconds: float = QUIET) -> bool:
        """Whether all requests of `seconds` have succeeded, since that time and since the last failure."""
        with self._changed:
            answered_until = min([self.last_success, *self._pending.values()])
            return answered_until - max(since, self._last_failure) >= seconds

    def has_baseline(self, seconds: float) -> bool:
        """As `steady` from the start. A workload with a longer interval needs only its first request to succeed."""
        return self.steady(-seconds if self._pace.interval > seconds else 0.0, seconds)

    def _schedule(self) -> None:
        numbers, last, timeout = count(1), -math.inf, self._pace.timeout
        with self._changed:
            while self._pending or not self._ending:
                now = self._clock()
                for n in [n for n, start in self._pending.items() if now - start >= timeout]:
                    self._finish(n, RequestOutcome.UNKNOWN, None, f"no answer within {timeout:g} s")
                due = now if self._is_due else max(self._first, last + self._current_interval(now))
                if self._ending or self._threads >= self._workload.concurrency:
                    due = now + (timeout if self._pending or not self._ending else 0)
                elif now >= due:
                    n, last = next(numbers), now
                    self._is_due = False
                    self._pending[n], self._threads = now, self._threads + 1
                    threading.Thread(target=self._invoke, args=(n,), daemon=True).start()
                    continue
                self._changed.wait(min([due, *(start + timeout for start in self._pending.values())]) - now)

    def _current_interval(self, now: float) -> float:
        if now < self._hurry_until:
            return self._pace.fast_interval
        return self._interval * (self._stretch() if self._workload.costly else 1.0)

    def _invoke(self, n: int) -> None:
        outcome, value, error, stopped = RequestOutcome.OK, None, "", False
        try:
            value = self._workload.invoke(n)
        except SkippedError:
            debug.handled()
            with self._changed:
                self._pending.pop(n, None)
        except Exception as raised:
            outcome = (
                RequestOutcome.FAILED
                if isinstance(raised, FailedError | ConnectionRefusedError)
                else RequestOutcome.UNKNOWN
            )
            error, stopped = reason(raised), isinstance(raised, StoppedError)
        with self._changed:
            self._threads -= 1
            if n in self._pending:
                self._finish(n, outcome, value, error)
            if stopped:
                self._ending, self.stopped = True, error
            self._changed.notify()

    def _finish(self, n: int, outcome: RequestOutcome, value: object, error: str) -> None:
        start, end = self._pending.pop(n), self._clock()
        if not self._workload.relays:
            self._count(n, start, end, outcome, value, error)
        elif isinstance(value, list):
            for request in value:
                sent = max(0.0, end - request.age)
                result = RequestOutcome.UNKNOWN if request.error else RequestOutcome.OK
                self._count(next(self._relayed), sent, sent + request.seconds, result, None, request.error)
        else:
            self.error = error

    def _count(self, n: int, start: float, end: float, outcome: RequestOutcome, value: object, error: str) -> None:
        pace = self._pace
        if outcome is RequestOutcome.OK:
            self.last_success, self._interval = max(self.last_success, start), pace.interval
            self._failures_in_a_row = 0
            if start > self._last_failure:
                self.recovered = min(self.recovered, end)
        else:
            # A request that hung may fail when later ones have long been answered.
            self.recovered = math.inf if start > self.last_success else max(self.recovered, start)
            self._last_failure, self.error = max(self._last_failure, start), error
            self._failures_in_a_row += 1
            hung = outcome is RequestOutcome.UNKNOWN and end - start > pace.timeout / 2
            slow = self._workload.backoff * pace.interval
            if self._failures_in_a_row >= _IN_A_ROW or self.last_success == -math.inf:
                self._interval = slow if hung and pace.fast_interval < pace.interval else pace.fast_interval
        self._record(Operation(n, round(start, 4), round(end, 4), outcome, value, error))


def staggered(workloads: Mapping[str, Workload]) -> dict[str, float]:
    """The delay of each workload's first request. The costly ones are spread over a second.

    Their intervals are multiples of each other. If they began together, they would keep waiting for each other.
    """
    costly = [name for name, workload in workloads.items() if workload.costly]
    return {name: costly.index(name) / len(costly) if name in costly else 0.0 for name in workloads}


def stopwatch() -> Callable[[], float]:
    """A clock that counts seconds from now."""
    zero = time.monotonic()
    return lambda: time.monotonic() - zero


def reason(error: BaseException) -> str:
    """An error in one line."""
    if isinstance(error, TimeoutError):
        return "no answer in time"
    text = os.strerror(error.errno) if isinstance(error, OSError) and error.errno else str(error)
    return " ".join((text or type(error).__name__).split())[:200]
