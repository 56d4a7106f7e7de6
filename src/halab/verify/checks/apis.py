"""keystone, glance and placement, through every backend and through their VIPs."""

from __future__ import annotations

import asyncio
import secrets as random
from collections.abc import Mapping, Sequence

from halab.components import services
from halab.components.model.topology import Node
from halab.components.recipes.parts import Listener
from halab.components.variant import Service
from halab.verify.client import get_token, member_token
from halab.verify.context import Context
from halab.verify.report import Finding, all_of

_IMAGE = "glance: an uploaded image is readable through every backend"
_IMAGE_SIZE = 262_144


def _listener(context: Context, service: Service) -> Listener:
    make = services.PARTS[service].listener
    if make is None:
        raise KeyError(service)
    return make(context.topology)


async def _exchange(context: Context, issuer: Node, validator: Node) -> str:
    """Why one keystone does not accept a token of another, or ""."""
    try:
        token = await get_token(context, issuer)
    except (OSError, ValueError) as error:
        return f"{issuer.name}: no token: {error}"
    # Keystone caches a token under its text when it issues it. With base64 padding it is the same token under another
    # text, so the validator has to decrypt it with its own keys.
    headers = {"X-Auth-Token": token, "X-Subject-Token": f"{token}="}
    port = _listener(context, Service.KEYSTONE).backend_port
    try:
        answer = await context.http("GET", str(validator.ip), port, "/v3/auth/tokens?nocatalog", headers=headers)
    except OSError as error:
        return f"{validator.name}: {error}"
    return "" if answer.status == 200 else f"{validator.name} answered {answer.status} to a token of {issuer.name}"


async def tokens(context: Context) -> list[Finding]:
    """Every keystone issues a token that the next one can decrypt."""
    nodes = context.topology.running(Service.KEYSTONE)
    pairs = zip(nodes, (*nodes[1:], nodes[0]), strict=True)
    problems = filter(None, await asyncio.gather(*(_exchange(context, *pair) for pair in pairs)))
    names = ", ".join(node.name for node in nodes)
    return [all_of("keystone: each backend's token is valid at another", problems, f"through {names}")]


async def vips(context: Context) -> list[Finding]:
    """Each API answers on its VIP over TLS with the stack's certificate."""
    token = await get_token(context, None)
    found: list[Finding] = []
    paths = {
        Service.KEYSTONE: "/v3/projects",
        Service.GLANCE: "/v2/images",
        Service.PLACEMENT: "/resource_providers",
        Service.NOVA: "/v2.1/servers",
        Service.NEUTRON: "/v2.0/networks",
        Service.CINDER: "/v3/volumes",
    }
    for service, path in paths.items():
        if not context.topology.running(service):
            continue
        vip, port = context.topology.vip(service), _listener(context, service).port
        name = context.topology.endpoint_host(service)
        headers = {"X-Auth-Token": token}
        answer = await context.http("GET", str(vip.ip), port, path, headers=headers, tls_name=name)
        refused = await context.http("GET", str(vip.ip), port, path, tls_name=name)
        ok = answer.status == 200 and refused.status == 401
        evidence = f"https://{name}:{port}{path} at {vip.ip}: {answer.status} with a token, {refused.status} without"
        found.append(Finding(f"{service}: answers on its VIP over TLS", ok, evidence))
    return found


async def image(context: Context) -> list[Finding]:
    """An image that an ordinary user uploads through one glance is read through every other."""
    nodes = context.topology.running(Service.GLANCE)
    if not nodes:
        return []
    headers = {"X-Auth-Token": await member_token(context)}
    problems = []
    for writer in nodes:
        readers = [node for node in nodes if node is not writer] or [writer]
        problems += await _upload_and_read(context, writer, readers, headers)
    names = ", ".join(node.name for node in nodes)
    return [all_of(_IMAGE, problems, f"{_IMAGE_SIZE} bytes uploaded and downloaded through each of {names}")]


async def _upload_and_read(
    context: Context, writer: Node, readers: Sequence[Node], headers: Mapping[str, str]
) -> list[str]:
    """The problems."""
    port, content = _listener(context, Service.GLANCE).backend_port, random.token_bytes(_IMAGE_SIZE)
    description = {"name": "halab-verify", "container_format": "bare", "disk_format": "raw", "visibility": "private"}
    made = await context.http("POST", str(writer.ip), port, "/v2/images", body=description, headers=headers)
    if made.status != 201:
        return [f"{writer.name} answered {made.status} to a new image"]
    path = f"/v2/images/{made.json()['id']}"
    try:
        sent = await context.http("PUT", str(writer.ip), port, f"{path}/file", body=content, headers=headers)
        if sent.status != 204:
            return [f"{writer.name} answered {sent.status} to the upload"]
        downloads = await asyncio.gather(
            *(context.http("GET", str(reader.ip), port, f"{path}/file", headers=headers) for reader in readers)
        )
    finally:
        await _delete_image(context, writer, path, headers)
    return [
        f"{reader.name} answered {answer.status} with {len(answer.body)} bytes that are not the image"
        for reader, answer in zip(readers, downloads, strict=True)
        if answer.body != content
    ]


async def _delete_image(context: Context, node: Node, path: str, headers: Mapping[str, str]) -> None:
    """As admin if a policy forbids it to the owner."""
    port = _listener(context, Service.GLANCE).backend_port
    if (await context.http("DELETE", str(node.ip), port, path, headers=headers)).status == 403:
        await context.http("DELETE", str(node.ip), port, path, headers={"X-Auth-Token": await get_token(context, None)})


CHECKS = (tokens, vips, image)
