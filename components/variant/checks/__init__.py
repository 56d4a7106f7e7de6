"""What the keys of a stack must be to each other. Each check names the keys it looked at.

A finding that rests on a key that is itself wrong is left out; all others are told with the keys' own mistakes.
"""

from __future__ import annotations

from halab.components.variant.checks import cluster, hosts, own, room, services
from halab.components.variant.checks.finding import Check

CHECKS: tuple[Check, ...] = (
    cluster.membership,
    cluster.quorum,
    services.homes,
    services.services,
    services.numbers,
    services.managed,
    services.opened,
    services.evacuator,
    services.cache,
    cluster.vips,
    cluster.fencing,
    cluster.timers,
    room.networks,
    room.memory,
    room.fork,
    hosts.hosts,
    hosts.placement,
    own.settings,
)
