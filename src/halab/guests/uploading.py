"""Puts the stack's images into glance, each with a flavor of its name that has room for it."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from halab.components.services.openstack import GLANCE, NOVA
from halab.errors import HalabError
from halab.guests.files import File
from halab.screen.text import size
from halab.stack.connection import Connection, connected
from halab.stack.record import Record
from halab.stack.workspace import Workspace
from halab.transport import streaming
from halab.transport.http import Target
from halab.verify.client import Refused, User
from halab.verify.command import context

#: The property by which halab knows the images that it has made.
_SOURCE = "halab_checksum"
#: GiB by which a flavor's disk exceeds its image.
_GROWTH = 2
_BLOCK = 1 << 20
#: Seconds for a connection, and for glance to answer after the last byte.
_CONNECT, _STORE = 60.0, 1800.0


def run(workspace: Workspace, files: Sequence[File], say: Callable[[str], None]) -> None:
    """Raises HalabError. The next update goes on where this one has failed."""
    for file in files:
        guest = file.guest
        try:
            connected(workspace, partial(_put, file=file))
        except (Refused, OSError) as error:
            stack = f"--stack {workspace.stack}"
            raise HalabError(f"{guest.key}: {error}; see ./halab status {stack}, then run ./halab up {stack}") from None
        workspace.note(guests={**(workspace.record() or Record()).guests, guest.name: guest.checksum})
        say(f"image {guest.name}: {size(file.path.stat().st_size)} of {file.disk.format}, with a flavor of that name")
    if files and not (workspace.record() or Record()).is_new:
        say(
            f"the baselines lack the new images; ./halab reset --mark --stack {workspace.stack} marks one that has them"
        )


async def _put(connection: Connection, file: File) -> None:
    user, guest = User(context(connection)), file.guest
    earlier = [image for image in await user.list_all(GLANCE, f"/images?name={guest.name}") if _SOURCE in image]
    for image in earlier:
        if image["status"] in ("queued", "saving"):
            await user.request_json(GLANCE, "DELETE", f"/images/{image['id']}")
    if not any(image[_SOURCE] == guest.checksum and image["status"] == "active" for image in earlier):
        image = await user.request_json(GLANCE, "POST", "/images", _description(file))
        with file.path.open("rb") as content:
            blocks = iter(partial(content.read, _BLOCK), b"")
            await _send(connection, user, "PUT", f"/images/{image['id']}/file", "application/octet-stream", blocks)
    for image in earlier:
        # Servers may still need it. Hidden, it leaves the name to its successor.
        if image[_SOURCE] != guest.checksum and image["status"] == "active":
            patch = b'[{"op": "replace", "path": "/os_hidden", "value": true}]'
            kind = "application/openstack-images-v2.1-json-patch"
            await _send(connection, user, "PATCH", f"/images/{image['id']}", kind, patch)
    await _make_flavor(user, file)


def _description(file: File) -> dict[str, object]:
    return {
        "name": file.guest.name,
        "visibility": "public",
        "container_format": "bare",
        "disk_format": file.disk.format,
        # With these, nova refuses too small a flavor at once, and says why.
        "min_disk": file.disk.gib,
        "min_ram": file.guest.memory,
        "hw_rng_model": "virtio",
        _SOURCE: file.guest.checksum,
    }


async def _make_flavor(user: User, file: File) -> None:
    """Its id tells it from a user's flavor of that name, which stays."""
    name = file.guest.name
    wanted = {"name": name, "ram": file.guest.memory, "vcpus": 1, "disk": file.disk.gib + _GROWTH}
    flavor_id = f"halab-{name}"
    await user.request(NOVA, "DELETE", f"/flavors/{flavor_id}")
    answer = await user.request(NOVA, "POST", "/flavors", {"flavor": {**wanted, "id": flavor_id}})
    if answer.status not in (200, 409):
        raise Refused(f"nova answered {answer.status} to the flavor {name}: {answer.body[:200].decode()}")


async def _send(connection: Connection, user: User, method: str, path: str, kind: str, body: Any) -> None:
    """A request to glance whose body need not fit into memory."""
    topology = connection.topology
    tls = ssl.create_default_context(cafile=connection.keys.ca)
    target = Target(str(topology.vip(GLANCE.service).ip), GLANCE.port, tls, topology.endpoint_host(GLANCE.service))

    def send() -> None:
        headers = {"X-Auth-Token": user.token, "Content-Type": kind}
        response = streaming.open_stream(
            method, target, f"/v2{path}", headers=headers, body=body, connect_timeout=_CONNECT, read_timeout=_STORE
        )
        said = b"".join(streaming.blocks(response)).decode(errors="replace")
        if not response.is_success:
            raise Refused(f"glance answered {response.status_code} to {method} {path}: {' '.join(said.split())[:300]}")

    await asyncio.to_thread(send)
