"""Which reads of `ProjectUpdates` returned a value that had been replaced for too long. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator

from halab.fault.history import Track

#: Seconds by which a cache's entry may outlive its lifetime: memcached's clock ticks once a second.
_TICK = 1.0


def stale_reads(track: Track, cached_for: float) -> Iterator[str]:
    """A change whose outcome is unknown may take effect at any later time, so its value is never stale."""
    changes = track.ok
    acknowledged = {0: -math.inf} | {change.n: change.end for change in changes}
    for read in changes:
        project, *values = read.value
        settled = [
            change for change in changes if change.value[0] == project and change.end + cached_for + _TICK < read.start
        ]
        for value in dict.fromkeys(values):
            newer = [change for change in settled if change.start > acknowledged.get(value, math.inf)]
            if newer:
                age = read.start - newer[0].end
                yield f"project {project} read {value}, {age:.0f} s after change {newer[0].n} was acknowledged"
