"""The trials of an exploration on disk, by which an interrupted exploration resumes.

The search chooses each trial by the outcomes of the earlier ones. So it starts from the beginning, gets the stored
trials in place of new ones, and arrives where it was. The file has JSON lines: first the format's `version`, then one
for each trial.
"""

from __future__ import annotations

import json
from collections import defaultdict, deque
from dataclasses import asdict
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from halab.errors import NewerError, RefusedError
from halab.fault.explore.schedule import Harm, Role, Step
from halab.fault.explore.trial import Attempt, Trial, TrialVerdict
from halab.fault.verdict import Concern
from halab.host.files import write_text

VERSION = 2
#: Version 1 stored only the names of failed checks. These patterns give the concerns of the names that it had.
_CONCERNS_IN_VERSION_1 = {
    "*: its clients are served": Concern.LOST_SERVICE,
    "galera: *": Concern.DATABASE,
    "rabbitmq: *": Concern.MESSAGING,
    "nova: *": Concern.INSTANCES,
    "no VIP has two owners": Concern.VIP_OWNERS,
    "no daemon crashes": Concern.CRASHES,
}


class Journal:
    """The stored trials of one exploration. Opening a file that cannot be read raises RefusedError."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.trials = read(path) if path.exists() else []
        self._unused: dict[Attempt, deque[Trial]] = defaultdict(deque)
        for trial in self.trials:
            self._unused[trial.attempt].append(trial)

    def recall(self, attempt: Attempt) -> Trial | None:
        """The next stored trial of that attempt. An attempt may have run several times, and each run is given once."""
        stored = self._unused[attempt]
        return stored.popleft() if stored else None

    def add(self, trial: Trial) -> None:
        self.trials.append(trial)
        lines = ({"version": VERSION}, *map(asdict, self.trials))
        write_text(self.path, "".join(json.dumps(line) + "\n" for line in lines))


def read(path: Path) -> list[Trial]:
    """The trials in a file of any version so far. Raises RefusedError."""
    try:
        head, *lines = map(json.loads, path.read_text().splitlines())
        if head["version"] == 1:
            lines = list(map(_from_version_1, lines))
        elif head["version"] != VERSION:
            raise NewerError(path, head["version"], VERSION)
        return [_trial(line) for line in lines]
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise RefusedError(f"{path} is no readable exploration ({error}); delete it, or give another --seed") from None


def _from_version_1(stored: dict[str, Any]) -> dict[str, Any]:
    concerns = {}
    for check in stored["failed"]:
        for pattern, concern in _CONCERNS_IN_VERSION_1.items():
            if fnmatchcase(check, pattern):
                concerns[check] = concern
    return {"failed_before": [], **stored, "concerns": concerns}


def _trial(stored: dict[str, Any]) -> Trial:
    typed: dict[str, Any] = {
        "attempt": _attempt(stored["attempt"]),
        "outcome": TrialVerdict(stored["outcome"]),
        "moments": tuple((kind, overlaps) for kind, overlaps in stored["moments"]),
        "concerns": {check: Concern(concern) for check, concern in stored["concerns"].items()},
        "course": tuple(stored["course"]),
        "failed_before": tuple(stored["failed_before"]),
    }
    return Trial(**stored | typed)


def _attempt(stored: dict[str, Any]) -> Attempt:
    only = None if stored["only"] is None else tuple(stored["only"])
    return Attempt(tuple(map(_step, stored["schedule"])), stored["restored"], only)


def _step(stored: dict[str, Any]) -> Step:
    typed: dict[str, Any] = {"harm": Harm(stored["harm"]), "role": Role(stored["role"])}
    return Step(**stored | typed)
