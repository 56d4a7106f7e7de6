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

#: Seconds to wait for the third copy: Swift accepts an object once it has two.
_LATE = 60.0
#: Prints the checksum of a node's copy, or nothing if it has none.
_COPY = 'find "$device/objects" -path "*/$name/*.data" -exec sha256sum {} + 2>/dev/null | cut -d " " -f 1 || true\n'


async def _copies(context: Context, path: str, want: str) -> tuple[list[str], list[str]]:
    """The storage nodes that have the object, and those whose copy differs."""
    prefix, suffix = (context.secrets.value(name) for name in swift.HASH)
    hashed = hashlib.md5(f"{prefix}{path}{suffix}".encode(), usedforsecurity=False).hexdigest()
    nodes = tuple(node.name for node in context.topology.running(swift.STORAGE))
    seek = script(_COPY, device=swift_storage.DEVICE, name=hashed)
    found = {node: text.split() for node, text in (await context.everywhere(nodes, seek)).items()}
    holders = [node for node, sums in found.items() if sums]
    return holders, [node for node in holders if found[node] != [want]]


async def _settled(context: Context, path: str, want: str) -> tuple[list[str], list[str]]:
    """Like `_copies`, but waits until all copies are there or the time is up."""
    wait = Wait(f"all copies of {path}", _LATE, interval=2)
    while len((seen := await _copies(context, path, want))[0]) < swift.COPIES:
        if not await wait.again_async(seen):
            break
    return seen


async def stored(context: Context) -> list[Finding]:
    """An object is uploaded and downloaded unchanged through the VIP, and three storage nodes have a copy."""
    if not context.topology.running(SWIFT.service):
        return []
    user, project = await admin(context)
    container = f"/AUTH_{project}/verify-{random.token_hex(4)}"
    path = f"{container}/object"
    content = random.token_bytes(262_144)
    want = hashlib.sha256(content).hexdigest()
    made = await user.request(SWIFT, "PUT", container)
    try:
        sent = await user.request(SWIFT, "PUT", path, content)
        got = await user.request(SWIFT, "GET", path)
        holders, others = await _settled(context, path, want)
    finally:
        gone = [(await user.request(SWIFT, "DELETE", one)).status for one in (path, container)]
    left = (await user.request(SWIFT, "GET", path)).status
    same = got.status == 200 and hashlib.sha256(got.body).hexdigest() == want
    evidence = (
        f"container: HTTP {made.status}; upload of {len(content)} bytes: {sent.status}; download: {got.status}; "
        f"SHA-256 {want[:12]}"
    )
    removed = f"deleting object and container answered {gone[0]} and {gone[1]}; a later request answered {left}"
    kept = f"on {', '.join(holders) or 'no node'}"
    if others:
        kept += f"; a different copy on {', '.join(others)}"
    return [
        Finding("swift: an object is uploaded and downloaded unchanged", same, evidence),
        Finding("swift: three nodes have a copy of the object", len(holders) == swift.COPIES and not others, kept),
        Finding("swift: the deleted object is gone", gone == [204, 204] and left == 404, removed),
    ]


SUBJECT = "objects"
CHECKS = (stored,)
