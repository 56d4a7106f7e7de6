"""Stores a secret in barbican and encrypts a cinder volume with another, then removes both."""

from __future__ import annotations

import secrets as random

from halab.components.services import rbd
from halab.components.services.barbican import BARBICAN, SERVICE
from halab.components.services.openstack import CINDER
from halab.components.variant import Service
from halab.verify import volumes
from halab.verify.client import Refused, User
from halab.verify.context import Context
from halab.verify.report import Finding, cleaned_up

_LUKS = {"provider": "luks", "cipher": "aes-xts-plain64", "key_size": 256, "control_location": "front-end"}
#: In Ceph, an encrypted volume has the magic number of LUKS at offset 0.
_RAW = (0, "LUKS")
#: On NFS, it is a qcow2 file whose header field `crypt_method` has the value for LUKS at offset 35.
_QCOW2 = (35, "\x02")


async def _secret(user: User, name: str) -> tuple[bool, str]:
    """Store a secret and read it from every backend. Returns whether all reads were right, and the evidence."""
    payload = random.token_hex(16)
    body = {"name": name, "payload": payload, "payload_content_type": "text/plain"}
    created = await user.request_json(BARBICAN, "POST", "/v1/secrets", body)
    path = f"/v1/secrets/{created['secret_ref'].rpartition('/')[2]}"
    user.undo.append((BARBICAN, "DELETE", path, None))
    # HAProxy takes the backends in turn, so one read for each node reaches them all.
    nodes = user.context.topology.running(BARBICAN.service)
    answers = [await user.request(BARBICAN, "GET", f"{path}/payload") for _ in nodes]
    right = sum(answer.body == payload.encode() for answer in answers)
    return right == len(answers), f"{path}: {right} of {len(answers)} reads returned the stored secret"


async def _volume(user: User, name: str) -> tuple[bool, str]:
    """Create a volume of an encrypted type, and fetch its key. Returns whether the volume is LUKS, and the evidence."""
    type_id = (await user.request_json(CINDER, "POST", "/types", {"volume_type": {"name": name}}))["volume_type"]["id"]
    user.undo.append((CINDER, "DELETE", f"/types/{type_id}", None))
    await user.request_json(CINDER, "POST", f"/types/{type_id}/encryption", {"encryption": _LUKS})
    volume = (await user.create(CINDER, "volume", size=1, name=name, volume_type=type_id))["id"]
    await user.wait_for_status(CINDER, "volume", volume, "available", 600.0)
    key = (await user.request_json(CINDER, "GET", f"/volumes/{volume}/encryption"))["encryption_key_id"]
    await user.request_json(BARBICAN, "GET", f"/v1/secrets/{key}")
    offset, mark = _RAW if rbd.used(user.context.topology) else _QCOW2
    luks = await volumes.read(user.context, volume, [offset], len(mark)) == [mark]
    return luks, f"volume {volume}: it is {'' if luks else 'not '}LUKS, its key is barbican's secret {key}"


async def keys(context: Context) -> list[Finding]:
    """Barbican returns a stored secret, and holds the key of an encrypted volume."""
    if not context.topology.running(SERVICE):
        return []
    checks = {"barbican: a secret is stored and read through its VIP": _secret}
    if context.topology.running(Service.VOLUME):
        checks["barbican: cinder encrypts a volume with its key"] = _volume
    user = User(context)
    name = f"verify-{random.token_hex(4)}"
    found = []
    try:
        for title, check in checks.items():
            try:
                found.append(Finding(title, *await check(user, name)))
            except Refused as error:
                found.append(Finding(title, False, str(error)))
    finally:
        left = await user.cleanup()
    return [*found, cleaned_up("barbican: the test secret and volume are removed", left)]


CHECKS = (keys,)
