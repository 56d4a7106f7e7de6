"""Checks the rules that involve several keys of a stack file.

Each finding names the keys that it is based on. It is dropped if one of those has a mistake of its own.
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
    own.lock,
    room.guests,
)
