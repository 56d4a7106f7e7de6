"""Traffic between two instances: the canary's peer pings it, and halab fetches the outcomes.

Each request from outside would pass a router, whose loss would then count as a loss between the instances.
"""

from __future__ import annotations

import re
import secrets
import time
from collections import deque

import urllib3

from halab.api.cloud import Cloud
from halab.errors import RefusedError
from halab.fault.runner import Relayed, Workload
from halab.fault.workloads.api import accepted
from halab.fault.workloads.canary import Canary

#: Seconds between two pings (peer.sh), and after which one counts as lost.
_INTERVAL, _LOST_AFTER = 0.1, 2.0
_LINE = re.compile(r"\[([\d.]+)\] .*?icmp_seq=(\d+)(?: ttl=\d+ time=([\d.]+) ms$)?", re.MULTILINE)
#: The fetches of which the quickest sets the peer's clock against this host's.
_FETCHES = 5


class PingLog:
    """Turns the output of `ping -D -O` into outcomes, in the order of the pings. Times are those of the peer."""

    def __init__(self) -> None:
        #: By sequence number, when each open ping was sent, and after how many seconds it was answered.
        self._open: dict[int, tuple[float, float | None]] = {}
        self._settled: deque[int] = deque(maxlen=1000)
        self.now = 0.0

    def read(self, text: str) -> list[tuple[float, float | None]]:
        """The pings that these further lines decide: when each was sent, and its seconds, or None if it is lost."""
        for stamp, number, milliseconds in _LINE.findall(text):
            self.now = float(stamp)
            if int(number) in self._settled:
                continue
            if milliseconds:
                seconds = float(milliseconds) / 1000
                self._open[int(number)] = self.now - seconds, seconds
            else:
                self._open.setdefault(int(number), (self.now - _INTERVAL, None))
        decided = []
        for number, (sent, answered) in sorted(self._open.items(), key=lambda item: item[1][0]):
            if answered is None and self.now - sent < _LOST_AFTER:
                break
            decided.append(self._open.pop(number))
            self._settled.append(number)
        return decided


class PeerPings(Workload):
    """Ten pings a second to the canary, from an instance on another compute. It needs `canary(cloud, peer=True)`.

    The time in which that instance itself reboots counts as lost.
    """

    interval, fast_interval, timeout, concurrency, relays = 1.0, None, 3.0, 1, True

    def __init__(self, instance: Canary) -> None:
        if instance.peer is None:
            raise RefusedError("instance: the canary has no peer; use canary(cloud, peer=True) on two or more computes")
        self._target, self._peer = instance.private_address, instance.peer
        self.needs = (*instance.subjects, *instance.peer.subjects)
        self._word = secrets.token_hex(4)
        self._boot, self._offset, self._log = "", 0, PingLog()
        self._lags: deque[float] = deque(maxlen=_FETCHES)
        self._latest = 0.0

    def setup(self, cloud: Cloud) -> None:
        self._timeout = self.pace(cloud).timeout

    def invoke(self, n: int) -> list[Relayed]:
        began = time.monotonic()
        # Less than the runner's timeout, after which it would drop what was fetched.
        timeout = urllib3.Timeout(total=self._timeout / 2)
        with urllib3.HTTPConnectionPool(self._peer.address, timeout=timeout, retries=False) as pool:
            page = accepted(pool.request("GET", f"/cgi-bin/pings?{self._target}&{self._word}&{self._offset}")).data
        now = time.monotonic()
        if now - began > 0.9 * self._timeout:
            raise TimeoutError
        boot, _, lines = page.decode().partition("\n")
        if boot != self._boot:
            return self._restart(boot, now)
        whole_lines = lines[: lines.rfind("\n") + 1]
        self._offset += len(whole_lines)
        pings = self._log.read(whole_lines)
        if not pings:
            return []
        self._lags.append(now - self._log.now)
        lag = min(self._lags)
        self._latest = pings[-1][0] + lag
        return [
            Relayed(now - sent - lag, _LOST_AFTER if seconds is None else seconds, "no answer" * (seconds is None))
            for sent, seconds in pings
        ]

    def _restart(self, boot: str, now: float) -> list[Relayed]:
        has_rebooted = bool(self._boot)
        self._boot, self._offset, self._log = boot, 0, PingLog()
        self._lags.clear()
        absence = now - self._latest - _INTERVAL
        return [Relayed(absence, absence, "the peer has rebooted")] if has_rebooted else []
