"""Backs up a volume with cinder-backup and restores it to another volume, then removes all of it."""

from __future__ import annotations

import secrets as random

from halab.components.services.openstack import CINDER
from halab.components.variant import Service
from halab.verify import volumes
from halab.verify.client import Refused, User
from halab.verify.context import Context
from halab.verify.report import Finding, cleaned_up

#: Seconds to wait for a new volume.
_CREATE_TIMEOUT = 600.0
#: Seconds to wait for a backup or a restore.
_COPY_TIMEOUT = 1800.0
#: The size of the test volume in bytes. Cinder makes no smaller ones.
_SIZE = 1 << 30
_CHECK = "cinder: a volume is restored from its backup"


async def _restored(user: User, name: str, marker: str) -> Finding:
    """Write a marker to a new volume, back the volume up, and check that a restored volume has the marker."""
    # The marker is at the volume's end, so it arrives only if every chunk of the backup does.
    offset = _SIZE - len(marker)
    source_id = (await user.create(CINDER, "volume", size=_SIZE >> 30, name=name))["id"]
    await user.wait_for_status(CINDER, "volume", source_id, "available", _CREATE_TIMEOUT)
    await volumes.write(user.context, source_id, offset, marker)
    backup_id = (await user.create(CINDER, "backup", volume_id=source_id, name=name))["id"]
    await user.wait_for_status(CINDER, "backup", backup_id, "available", _COPY_TIMEOUT)
    answer = await user.request_json(CINDER, "POST", f"/backups/{backup_id}/restore", {"restore": {"name": name}})
    restored_id = answer["restore"]["volume_id"]
    user.undo.append((CINDER, "DELETE", f"/volumes/{restored_id}", None))
    await user.wait_for_status(CINDER, "volume", restored_id, "available", _COPY_TIMEOUT)
    (read,) = await volumes.read(user.context, restored_id, [offset], len(marker))
    evidence = (
        f"backup {backup_id}: wrote {marker} to volume {source_id}, read {read or 'nothing'} from volume {restored_id}"
    )
    return Finding(_CHECK, read == marker, evidence)


async def backup(context: Context) -> list[Finding]:
    """A volume's backup is restored to another volume, with the same content."""
    if not context.topology.running(Service.BACKUP):
        return []
    user = User(context)
    try:
        finding = await _restored(user, name=f"verify-{random.token_hex(4)}", marker=random.token_hex(18))
    except Refused as error:
        finding = Finding(_CHECK, False, str(error))
    finally:
        left = await user.cleanup()
    return [finding, cleaned_up("cinder: the test volumes and backup are removed", left)]


SUBJECT = "backups"
CHECKS = (backup,)
