"""Which reads of `ProjectUpdates` returned a value that had been replaced for too long. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass

from halab.fault.history import Operation, Track

#: Seconds by which a cache's entry may outlive its lifetime: memcached's clock ticks once a second.
_TICK = 1.0


@dataclass(frozen=True, slots=True)
class StaleRead:
    """`cached_late`: a request that got no answer can have read this value in time, and cached it only when its
    keystone went on. keystone reads the database and fills the cache in two steps, and no setting joins them.
    """

    description: str
    cached_late: bool


def stale_reads(track: Track, projects: int, cached_for: float) -> Iterator[StaleRead]:
    """A change whose outcome is unknown may take effect at any later time, so its value is never stale."""
    changes = track.ok
    acknowledged = {0: -math.inf} | {change.n: change.end for change in changes}
    unanswered = [request for request in track.operations if not request.ok]

    def take_unanswered(project: int, replacement: Operation) -> bool:
        """Each explains one stale read, since the change that follows that read removes the entry."""
        for request in unanswered:
            if request.n % projects == project and request.start < replacement.end:
                unanswered.remove(request)
                return True
        return False

    for read in changes:
        project, *values = read.value
        settled = [
            change for change in changes if change.value[0] == project and change.end + cached_for + _TICK < read.start
        ]
        for value in dict.fromkeys(values):
            newer = [change for change in settled if change.start > acknowledged.get(value, math.inf)]
            if newer:
                age = read.start - newer[0].end
                description = f"project {project} read {value}, {age:.0f} s after change {newer[0].n} was acknowledged"
                yield StaleRead(description, take_unanswered(project, newer[0]))
