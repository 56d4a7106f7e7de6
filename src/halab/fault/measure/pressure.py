"""CPU pressure: the share of time in which a task of this host waits for a processor. Pure."""

from __future__ import annotations

import statistics
from collections.abc import Sequence
from dataclasses import dataclass

from halab.fault.history import History
from halab.fault.measure.harm import Interval, merged

#: The name of the workload that samples the pressure.
TRACK = "host's CPU pressure"
#: The pressure from which the host is saturated.
SATURATED = 0.9
#: Seconds of saturation after which costly probes halve their rate, and again after twice as many. A failover alone
#: saturates two cores for about three seconds, and is measured at the full rate.
_EASE_AFTER = 4.0
#: A run is starved after so many seconds of saturation without a break...
_STARVED_AFTER = 20.0
#: ...or if a probe lost so many seconds during a saturation for which no event accounts.
_STARVED_LOSS = 5.0


@dataclass(frozen=True, slots=True)
class Pressure:
    """Of a whole run: the `mean` pressure, and the seconds of the `longest` saturation."""

    mean: float
    longest: float


def saturated_seconds(earlier: float, pressure: float, seconds: float) -> float:
    """The count for `stretch` after a further sample. It falls slowly: the relief may be due to the fewer requests."""
    if pressure >= SATURATED:
        return min(earlier + seconds, 4 * _EASE_AFTER)
    return max(0.0, earlier - seconds)


def stretch(saturated_for: float) -> float:
    """The factor for the intervals of costly probes, after so many seconds of saturation."""
    if saturated_for >= 2 * _EASE_AFTER:
        return 4.0
    return 2.0 if saturated_for >= _EASE_AFTER else 1.0


def samples(history: History) -> list[tuple[Interval, float]]:
    """The pressure in each interval between two samples; none in a history of an older release."""
    track = history.tracks.get(TRACK)
    operations = track.ok if track else ()
    starts = [0.0, *(operation.end for operation in operations)]
    return [(Interval(start, sample.end), sample.value) for start, sample in zip(starts, operations, strict=False)]


def saturations(history: History) -> tuple[Interval, ...]:
    return merged(interval for interval, pressure in samples(history) if pressure >= SATURATED)


def summary(history: History) -> Pressure | None:
    if not (sampled := samples(history)):
        return None
    seconds = [max(interval.seconds, 0.001) for interval, _ in sampled]
    mean = statistics.fmean((pressure for _, pressure in sampled), seconds)
    longest = max((saturation.seconds for saturation in saturations(history)), default=0.0)
    return Pressure(round(mean, 2), round(longest, 1))


def starvation(pressure: Pressure | None, unexplained: Sequence[tuple[str, float]]) -> str:
    """Why a run's figures are this host's rather than the cloud's, or "".

    `unexplained` has for each probe the seconds that it lost during a saturation, outside any phase.
    """
    probe, seconds = max(unexplained, key=lambda loss: loss[1], default=("", 0.0))
    if seconds >= _STARVED_LOSS:
        return f"{probe} lost {seconds:.0f} s while this host's CPUs were saturated, and no event accounts for them"
    if pressure and pressure.longest >= _STARVED_AFTER:
        return f"this host's CPUs were saturated for {pressure.longest:.0f} s without a break"
    return ""
