"""How each core project is upgraded, in the order of its own upgrade guide. The commands are the new release's."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from halab.components.services import lost_work, ovn


@dataclass(frozen=True, slots=True)
class Procedure:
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


COMPUTES = "compute"
PROCEDURES: Mapping[str, Procedure] = {
    "keystone": Procedure(
        checks=("keystone-status upgrade check",),
        expand=("keystone-manage db_sync --expand",),
        contract=("keystone-manage db_sync --contract",),
    ),
    "glance": Procedure(
        checks=("glance-status upgrade check",),
        expand=("glance-manage db expand", "glance-manage db migrate"),
        contract=("glance-manage db contract",),
    ),
    "placement": Procedure(
        checks=("placement-status upgrade check",),
        expand=("placement-manage db sync",),
        migrations=("placement-manage db online_data_migrations",),
    ),
    "neutron": Procedure(
        # A pending contraction would need all servers to stop at once.
        checks=("neutron-status upgrade check", "neutron-db-manage has_offline_migrations"),
        expand=("neutron-db-manage upgrade --expand",),
        groups={"api": (), "agent": (ovn.METADATA_AGENT,)},
    ),
    "cinder": Procedure(
        checks=("cinder-status upgrade check",),
        expand=("cinder-manage db sync",),
        groups={
            "scheduler": ("cinder-scheduler",),
            "volume": ("cinder-volume",),
            "backup": ("cinder-backup",),
            "api": (),
        },
        pinned=True,
        migrations=("cinder-manage db online_data_migrations",),
    ),
    "nova": Procedure(
        checks=(),
        # Its check reads the new schema.
        expand=("nova-manage api_db sync", "nova-manage db sync", "nova-status upgrade check"),
        groups={
            "conductor": ("nova-conductor", "nova-scheduler", lost_work.SERVERS),
            "api": (),
            COMPUTES: ("nova-compute",),
        },
        pinned=True,
        migrations=("nova-manage db online_data_migrations",),
    ),
}
