"""What is known of a cloud that is watched, from the feed's lines to the page's document. Pure but for its lock."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from halab.fault.history import Operation, RequestOutcome
from halab.fault.measure.outage import latency, outages

#: Seconds that the page looks back.
WINDOW = 600.0
#: Each client's request, in the order of the page.
CLIENTS = {
    "ping": "a ping of the database's VIP",
    "api": "a GET of keystone's API, over TLS",
    "token": "a new token from keystone",
    "login": "a login by password",
}


class Watched:
    """`now` and the samples' `at` are seconds of time.monotonic()."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._seen: Mapping[str, Any] = {}
        self._looked = 0.0
        self._samples: dict[str, deque[Operation]] = {name: deque() for name in CLIENTS}
        self._up, self._why = True, ""

    def take(self, line: Mapping[str, Any], now: float) -> None:
        """One line of the feed (halab.dashboard.feed)."""
        with self._lock:
            self._up, self._why = True, ""
            if "report" in line:
                self._seen, self._looked = line, now
            for name, found in line.get("samples", {}).items():
                kept = self._samples[name]
                kept.extend(
                    Operation(0, at, at + seconds, RequestOutcome.FAILED if error else RequestOutcome.OK, error=error)
                    for at, seconds, error in found
                )
                while kept and kept[0].start < now - WINDOW:
                    kept.popleft()

    def lost(self, why: str, *, up: bool) -> None:
        """Nothing is seen of the cloud any more; `up`: though it should be."""
        with self._lock:
            self._seen, self._up, self._why = {}, up, why

    def hit(self, fault: str) -> str:
        """What a fault would do now, "" where it cannot be run."""
        with self._lock:
            return str(self._seen.get("hits", {}).get(fault, ""))

    def document(self, now: float) -> dict[str, Any]:
        """`why`: what keeps the cloud from being seen; `age`: seconds since the last look, None before the first."""
        with self._lock:
            seen, looked, up, why = self._seen, self._looked, self._up, self._why
            samples = {name: tuple(found) for name, found in self._samples.items()}
        return {
            "up": up,
            "why": why,
            "age": round(now - looked, 1) if seen else None,
            "report": seen.get("report"),
            "troubles": seen.get("troubles", []),
            "next": seen.get("next", ""),
            "hits": seen.get("hits", {}),
            "window": WINDOW,
            "clients": [_client(name, found, now) for name, found in samples.items()],
        }


def _client(name: str, samples: Sequence[Operation], now: float) -> dict[str, Any]:
    """Times as seconds ago, newest last; answers in milliseconds, None for a request that failed."""
    recent = sorted((one for one in samples if one.start >= now - WINDOW), key=lambda one: one.start)
    found = latency(recent)
    return {
        "name": name,
        "request": CLIENTS[name],
        "median": _milliseconds(found.median),
        "worst": _milliseconds(found.worst),
        "samples": [
            (round(now - one.start, 1), _milliseconds(one.end - one.start) if one.ok else None) for one in recent
        ],
        "outages": list(_outages(recent, now)),
    }


def _outages(samples: Sequence[Operation], now: float) -> Iterable[dict[str, Any]]:
    return (
        {
            "ago": round(now - one.start, 1),
            "seconds": round(one.seconds(now), 1),
            "over": one.end is not None,
            "problem": one.problem,
        }
        for one in outages(samples)
    )


def _milliseconds(seconds: float | None) -> float | None:
    return None if seconds is None else round(seconds * 1000, 1)
