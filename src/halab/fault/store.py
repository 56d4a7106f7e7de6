"""A history on disk: JSON lines, written as things happen, so that a killed run leaves what it had seen.

The first line has the format's `version` and the `workloads`. Each other line has an `operation`, an `event` or a
workload's `final` read.
"""

from __future__ import annotations

import json
import os
import threading
from collections.abc import Mapping
from dataclasses import asdict, replace
from pathlib import Path

from halab.errors import HalabError, NewerError
from halab.fault.history import Event, History, Kind, Operation, Outcome, Track

VERSION = 1


class Writer:
    """Safe to use from many threads. `probes` says of each workload whether it is a probe."""

    def __init__(self, path: Path, probes: Mapping[str, bool]) -> None:
        path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        self._file = open(path, "x", buffering=1, opener=lambda name, flags: os.open(name, flags, 0o600))  # noqa: SIM115
        self._lock = threading.Lock()
        self._path, self._error = path, ""
        self._write({"version": VERSION, "workloads": {name: {"probe": probe} for name, probe in probes.items()}})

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
        if head["version"] != VERSION:
            raise NewerError(path, head["version"], VERSION)
        unread = "the scenario ended before it"
        tracks = {name: Track(name, (), kind["probe"], None, unread) for name, kind in head["workloads"].items()}
        operations: dict[str, list[Operation]] = {name: [] for name in tracks}
        events = []
        for line in lines:
            if found := line.get("operation"):
                operations[line["workload"]].append(Operation(**found | {"outcome": Outcome(found["outcome"])}))
            elif found := line.get("event"):
                events.append(Event(**found | {"kind": Kind(found["kind"])}))
            else:
                name = line["workload"]
                tracks[name] = replace(tracks[name], final_value=line["final"], final_error=line["error"])
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise HalabError(f"{path} is not a readable history: {error}") from None
    for name, recorded in operations.items():
        tracks[name] = replace(tracks[name], operations=tuple(sorted(recorded, key=lambda operation: operation.n)))
    return History(tracks, tuple(events))
