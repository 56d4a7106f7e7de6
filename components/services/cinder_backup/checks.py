"""Backs up a volume with cinder-backup and restores it to another volume, then removes all of it."""

from __future__ import annotations

import secrets as random

from halab.components.services.openstack import CINDER
from halab.components.variant import Service
from halab.verify import volumes
from halab.verify.client import Refused, User
from halab.verify.context import Context
from halab.verify.report import Finding, cleaned_up

#: Timeouts for creating a volume, and for copying it.
_TASK, _COPY = 600.0, 1800.0
#: Bytes: the smallest that cinder makes.
_SIZE = 1 << 30


async def _restored(user: User, name: str, word: str) -> Finding:
    """Whether a marker written to the first volume is on the restored one."""
    # At the volume's end, it arrives only if every chunk of the backup does.
    offset = _SIZE - len(word)
    made = (await user.create(CINDER, "volume", size=_SIZE >> 30, name=name))["id"]
    await user.wait_for_status(CINDER, "volume", made, "available", _TASK)
    await volumes.write(user.context, made, offset, word)
    backup = (await user.create(CINDER, "backup", volume_id=made, name=name))["id"]
    await user.wait_for_status(CINDER, "backup", backup, "available", _COPY)
    wanted = {"restore": {"name": name}}
    other = (await user.request_json(CINDER, "POST", f"/backups/{backup}/restore", wanted))["restore"]["volume_id"]
    user.undo.append((CINDER, "DELETE", f"/volumes/{other}", None))
    await user.wait_for_status(CINDER, "volume", other, "available", _COPY)
    (read,) = await volumes.read(user.context, other, [offset], len(word))
    evidence = f"backup {backup}: wrote {word} to volume {made}, read {read or 'nothing'} from volume {other}"
    return Finding("cinder: a volume is restored from its backup", read == word, evidence)


async def backup(context: Context) -> list[Finding]:
    """A volume's backup is restored to another volume, with the same content."""
    if not context.topology.running(Service.BACKUP):
        return []
    user, name = User(context), f"verify-{random.token_hex(4)}"
    try:
        found = await _restored(user, name, random.token_hex(18))
    except Refused as error:
        found = Finding("cinder: a volume is restored from its backup", False, str(error))
    finally:
        left = await user.cleanup()
    return [found, cleaned_up("cinder: the test volumes and backup are removed", left)]


SUBJECT = "backups"
CHECKS = (backup,)
