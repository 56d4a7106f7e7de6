"""On which settings two stacks' lost service differs. Pure."""

from __future__ import annotations

import statistics
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from halab.fault.result import Result


@dataclass(frozen=True, slots=True)
class Cause:
    """The median `seconds` that a probe lost on each stack in the phases of one setting, or in a phase without one."""

    probe: str
    governed_by: str
    seconds: tuple[float, float]
    change: float


def causes(first: Sequence[Result], second: Sequence[Result], least: float) -> Iterator[Cause]:
    """Those that changed by at least `least` seconds. Runs of older releases have no phases."""
    for probe in dict.fromkeys(probe for run in first for probe in run.phases):
        sides = [[run for run in runs if probe in run.phases] for runs in (first, second)]
        if not all(sides):
            continue
        governors = _governors([*sides[0], *sides[1]], probe)
        by_run = [[_seconds(run, probe, governors) for run in runs] for runs in sides]
        for governor in dict.fromkeys(governors.values()):
            before, after = (round(statistics.median(run[governor] for run in runs), 3) for runs in by_run)
            if abs(after - before) >= least:
                yield Cause(probe, governor, (before, after), round(after - before, 3))


def _governors(runs: Sequence[Result], probe: str) -> dict[str, str]:
    """By phase. Where one stack sets what the other leaves to a timer, that setting stands for both."""
    governors: dict[str, str] = {}
    for phase in (phase for run in runs for phase in run.phases[probe]):
        name, setting = phase["name"], phase["setting"]
        if name not in governors or setting.startswith("settings."):
            governors[name] = f"{setting} ({name})" if setting == "timers.profile" else setting or name
    return governors


def _seconds(run: Result, probe: str, governors: Mapping[str, str]) -> Mapping[str, float]:
    seconds: dict[str, float] = defaultdict(float)
    for phase in run.phases[probe]:
        seconds[governors[phase["name"]]] += phase["seconds"]
    return seconds
