"""How a core project's module describes its upgrade to another release."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from halab.components.variant import Service

#: The name of the group with the computes' units.
COMPUTES = "compute"


@dataclass(frozen=True, slots=True)
class Procedure:
    """The steps of a project's own upgrade guide, in their order. The commands are the new release's."""

    service: Service
    #: They change nothing, and must pass before any database is touched.
    checks: tuple[str, ...]
    #: They add to the schema what the new code needs, while the old code runs.
    expand: tuple[str, ...]
    #: The units by the name of their group. Every node restarts one group before any node restarts the next. The group
    #: without units has all that no other group names.
    groups: Mapping[str, tuple[str, ...]] = field(default_factory=lambda: {"api": ()})
    #: They remove from the schema what only the old code needed.
    contract: tuple[str, ...] = ()
    #: Whether its processes keep to the oldest peer's RPC version until they restart.
    pinned: bool = False
    #: They convert the remaining rows while the new code runs.
    migrations: tuple[str, ...] = ()
