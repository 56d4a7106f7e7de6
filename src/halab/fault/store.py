"""A history on disk: JSON lines, written as things happen, so that a killed run leaves what it had seen.

The first line has the format's `version` and the `workloads`. Each other line has an `operation`, an `event`, a
workload's `final` read, the clock's `origin` or the nodes' `logs`. Version 1 lacks the last two, and of a workload it
says only whether it is a probe; it is read with the defaults of the rest.
"""

from __future__ import annotations

import json
import os
import threading
from collections.abc import Iterable, Mapping
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from halab.errors import HalabError, NewerError
from halab.fault.history import Event, History, Kind, Logs, NodeEvent, Operation, RequestOutcome, Timer, Track

VERSION = 2


class Writer:
    """Safe to use from many threads. `tracks` describe the workloads, and have no operations yet."""

    def __init__(self, path: Path, tracks: Iterable[Track]) -> None:
        path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        self._file = open(path, "x", buffering=1, opener=lambda name, flags: os.open(name, flags, 0o600))  # noqa: SIM115
        self._lock = threading.Lock()
        self._path, self._error = path, ""
        workloads = {track.name: {"probe": track.probe, "usual": track.usual, "needs": track.needs} for track in tracks}
        self._write({"version": VERSION, "workloads": workloads})

    def origin(self, seconds_since_1970: float) -> None:
        self._write({"origin": seconds_since_1970})

    def logs(self, logs: Logs) -> None:
        self._write({"logs": asdict(logs)})

    def operation(self, workload: str, operation: Operation) -> None:
        self._write({"workload": workload, "operation": {key: getattr(operation, key) for key in operation.__slots__}})

    def event(self, event: Event) -> None:
        self._write({"event": asdict(event)})

    def final(self, workload: str, value: object, error: str = "") -> None:
        self._write({"workload": workload, "final": value, "error": error})

    def close(self) -> None:
        """Raises HalabError if a line was lost: no checker may judge an incomplete history."""
        with self._lock:
            try:
                self._file.close()
            except OSError as error:
                self._error = str(error)
        if self._error:
            raise HalabError(f"the history {self._path} is incomplete: {self._error}")

    def _write(self, line: Mapping[str, object]) -> None:
        with self._lock:
            try:
                self._file.write(json.dumps(line, separators=(",", ":"), default=_plain) + "\n")
            except (OSError, TypeError, ValueError) as error:
                self._error = str(error)


def _plain(value: object) -> object:
    return list(value) if isinstance(value, set | frozenset) else str(value)


def load(path: str | os.PathLike[str]) -> History:
    """Read a stored history. A last line that a kill has cut off is left out."""
    try:
        head, *lines = (json.loads(line) for line in Path(path).read_text().split("\n")[:-1])
        if head["version"] not in range(1, VERSION + 1):
            raise NewerError(path, head["version"], VERSION)
        tracks = {name: _track(name, workload) for name, workload in head["workloads"].items()}
        operations: dict[str, list[Operation]] = {name: [] for name in tracks}
        events, logs, origin = [], None, None
        for line in lines:
            if found := line.get("operation"):
                operations[line["workload"]].append(Operation(**found | {"outcome": RequestOutcome(found["outcome"])}))
            elif found := line.get("event"):
                events.append(Event(**found | {"kind": Kind(found["kind"])}))
            elif "logs" in line:
                logs = _logs(line["logs"])
            elif "origin" in line:
                origin = float(line["origin"])
            else:
                name = line["workload"]
                tracks[name] = replace(tracks[name], final_value=line["final"], final_error=line["error"])
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise HalabError(f"{path} is not a readable history: {error}") from None
    for name, recorded in operations.items():
        tracks[name] = replace(tracks[name], operations=tuple(sorted(recorded, key=lambda operation: operation.n)))
    return History(tracks, tuple(events), logs, origin)


def _track(name: str, workload: Mapping[str, Any]) -> Track:
    return Track(
        name,
        probe=workload["probe"],
        final_error="the scenario ended before it",
        usual=workload.get("usual", 0.0),
        needs=tuple(workload.get("needs", ())),
    )


def _logs(stored: Mapping[str, Any]) -> Logs:
    events = tuple(NodeEvent(**event | {"services": tuple(event["services"])}) for event in stored["events"])
    timers = {name: Timer(**timer) for name, timer in stored["timers"].items()}
    return Logs(events, stored["unread"], timers, stored["retries"])
