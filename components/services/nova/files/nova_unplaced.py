"""Puts a new server into ERROR when it has had no compute for so long that its conductor must be lost.

nova_unplaced.py CONFIG SECONDS [UUID...]. With UUIDs it ends those servers, and without it watches for such servers.

nova's `instance_build_timeout` is kept by computes, so it does not cover these, and nova has no command for them. This
program calls what a conductor calls when scheduling fails.
"""

# Nova and its neighbour are on the guests only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

from service_database import Database

_ROUND = 10
_OLD = "COALESCE(updated_at, created_at) < UTC_TIMESTAMP() - INTERVAL %s SECOND"
#: By section of the configuration: a table, its column with the server's UUID, and the rows that wait for a compute.
_WAITING = {
    "api_database": ("build_requests", "instance_uuid", _OLD),
    "database": ("instances", "uuid", f"deleted = 0 AND host IS NULL AND vm_state = 'building' AND {_OLD}"),
}


def _claimed(database: Database, section: str, seconds: int) -> Iterator[str]:
    """Only one controller may end a server: a second one would take it for deleted, and destroy it."""
    table, column, waiting = _WAITING[section]
    claim = f"UPDATE {table} SET updated_at = UTC_TIMESTAMP() WHERE {column} = %s AND {waiting}"
    for (uuid,) in database.rows(f"SELECT {column} FROM {table} WHERE {waiting}", seconds):
        if database.changes(claim, uuid, seconds):
            yield uuid


def watch(config: str, seconds: int) -> None:
    databases = {section: Database(config, section) for section in _WAITING}
    while True:
        time.sleep(_ROUND)
        if servers := {uuid for section in databases for uuid in _claimed(databases[section], section, seconds)}:
            subprocess.run([sys.executable, __file__, config, str(seconds), *servers], check=False)


def end(config: str, seconds: int, servers: list[str]) -> None:
    from nova import config as options
    from nova import context, exception, objects
    from nova.conductor.manager import ComputeTaskManager

    objects.register_all()
    options.parse_args([], default_config_files=[config])
    conductor, admin = ComputeTaskManager(), context.get_admin_context()
    reason = exception.NoValidHost(reason=f"Scheduling did not finish within {seconds} s; a controller may be lost.")
    for uuid in servers:
        try:
            _end(conductor, admin, uuid, reason)
        except exception.NotFound:
            continue  # Its owner has deleted it.
        print(f"server {uuid} had no compute after {seconds} s, and is in ERROR", flush=True)


def _fields(stored: Any) -> dict[str, Any]:
    return {name: getattr(stored, name) for name in stored.fields if stored.obj_attr_is_set(name)}


def _end(conductor: Any, admin: Any, uuid: str, reason: Exception) -> None:
    from nova import context, exception, objects

    specification = objects.RequestSpec.get_by_instance_uuid(admin, uuid)
    try:
        request = objects.BuildRequest.get_by_instance_uuid(admin, uuid)
    except exception.BuildRequestNotFound:
        request = None
    conductor.report_client.delete_allocation_for_instance(admin, uuid, force=True)
    for cell in objects.CellMappingList.get_all(admin):
        with context.target_cell(admin, cell) as in_cell:
            if not objects.InstanceList.get_by_filters(in_cell, {"uuid": uuid}, expected_attrs=[]):
                continue
            mapping = objects.InstanceMapping.get_by_instance_uuid(admin, uuid)
            mapping.cell_mapping = cell
            mapping.save()
            failed = {"vm_state": "error", "task_state": None}
            conductor._set_vm_state_and_notify(in_cell, uuid, "build_instances", failed, reason, specification)
            if request:
                request.destroy()
            return
    if request:
        # A stored mapping has no changed fields, and only those would be written.
        copies = [objects.BlockDeviceMapping(admin, **_fields(disk)) for disk in request.block_device_mappings]
        disks = objects.BlockDeviceMappingList(objects=copies)
        conductor._bury_in_cell0(admin, specification, reason, build_requests=[request], block_device_mapping=disks)


if __name__ == "__main__":
    if sys.argv[3:]:
        end(sys.argv[1], int(sys.argv[2]), sys.argv[3:])
    else:
        watch(sys.argv[1], int(sys.argv[2]))
