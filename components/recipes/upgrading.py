"""With a `Procedure`, a core project declares how it is upgraded to another OpenStack release."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from halab.components.variant import Service

#: The name of the restart group that has the units on compute nodes.
COMPUTES = "compute"


@dataclass(frozen=True, slots=True)
class Procedure:
    """The steps of a project's own upgrade guide, in their order. The commands are the new release's."""

    service: Service
    #: These commands change nothing, and must pass before any database is touched.
    checks: tuple[str, ...]
    #: These commands add to the schema what the new code needs, while the old code runs.
    expand: tuple[str, ...]
    #: The systemd units to restart, by the name of their group. Every node restarts one group before any node restarts
    #: the next. An empty group stands for all units that no other group names.
    groups: Mapping[str, tuple[str, ...]] = field(default_factory=lambda: {"api": ()})
    #: These commands remove from the schema what only the old code needed.
    contract: tuple[str, ...] = ()
    #: Whether the project's processes keep to the oldest peer's RPC version until they restart.
    pinned: bool = False
    #: These commands convert the remaining rows while the new code runs.
    migrations: tuple[str, ...] = ()
