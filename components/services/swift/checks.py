"""Stores an object in Swift, looks for its copies on the storage nodes, and removes it."""

from __future__ import annotations

import hashlib
import secrets as random

from halab.components.services import swift, swift_storage
from halab.components.services.swift import SWIFT
from halab.host.waiting import Wait
from halab.verify.client import admin
from halab.verify.context import Context, script
from halab.verify.report import Finding

#: Seconds to wait for the third copy. Swift accepts an object as soon as it has two.
_LATE = 60.0
#: This script prints the checksum of a node's copy, or nothing if the node has none.
_COPY = 'find "$device/objects" -path "*/$name/*.data" -exec sha256sum {} + 2>/dev/null | cut -d " " -f 1 || true\n'


async def _copies(context: Context, path: str, checksum: str) -> tuple[list[str], list[str]]:
    """The storage nodes that have the object, and those among them whose copy does not have this checksum."""
    prefix, suffix = (context.secrets.value(name) for name in swift.HASH)
    hashed = hashlib.md5(f"{prefix}{path}{suffix}".encode(), usedforsecurity=False).hexdigest()
    nodes = tuple(node.name for node in context.topology.running(swift.STORAGE))
    find_copy = script(_COPY, device=swift_storage.DEVICE, name=hashed)
    checksums = {node: text.split() for node, text in (await context.everywhere(nodes, find_copy)).items()}
    holders = [node for node in checksums if checksums[node]]
    differing = [node for node in holders if checksums[node] != [checksum]]
    return holders, differing


async def _settled(context: Context, path: str, checksum: str) -> tuple[list[str], list[str]]:
    """Wait until the object has all its copies or the time is up. Returns their nodes, and those whose copy differs."""
    wait = Wait(f"all copies of {path}", _LATE, interval=2)
    while True:
        holders, differing = await _copies(context, path, checksum)
        if len(holders) >= swift.COPIES or not await wait.again_async((holders, differing)):
            return holders, differing


async def stored(context: Context) -> list[Finding]:
    """An object is uploaded and downloaded unchanged through the VIP, and three storage nodes have a copy."""
    if not context.topology.running(SWIFT.service):
        return []
    user, project = await admin(context)
    container = f"/AUTH_{project}/verify-{random.token_hex(4)}"
    path = f"{container}/object"
    content = random.token_bytes(262_144)
    checksum = hashlib.sha256(content).hexdigest()
    creation = await user.request(SWIFT, "PUT", container)
    try:
        upload = await user.request(SWIFT, "PUT", path, content)
        download = await user.request(SWIFT, "GET", path)
        holders, differing = await _settled(context, path, checksum)
    finally:
        object_deletion = await user.request(SWIFT, "DELETE", path)
        container_deletion = await user.request(SWIFT, "DELETE", container)
    afterwards = await user.request(SWIFT, "GET", path)

    is_unchanged = download.status == 200 and hashlib.sha256(download.body).hexdigest() == checksum
    transfer_evidence = (
        f"container: HTTP {creation.status}; upload of {len(content)} bytes: {upload.status}; "
        f"download: {download.status}; SHA-256 {checksum[:12]}"
    )
    is_replicated = len(holders) == swift.COPIES and not differing
    copies_evidence = f"on {', '.join(holders) or 'no node'}"
    if differing:
        copies_evidence += f"; a different copy on {', '.join(differing)}"
    is_gone = object_deletion.status == container_deletion.status == 204 and afterwards.status == 404
    deletion_evidence = (
        f"deleting object and container answered {object_deletion.status} and {container_deletion.status}; "
        f"a later request answered {afterwards.status}"
    )
    return [
        Finding("swift: an object is uploaded and downloaded unchanged", is_unchanged, transfer_evidence),
        Finding("swift: three nodes have a copy of the object", is_replicated, copies_evidence),
        Finding("swift: the deleted object is gone", is_gone, deletion_evidence),
    ]


SUBJECT = "objects"
CHECKS = (stored,)
