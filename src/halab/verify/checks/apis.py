"""keystone, glance and placement, through every backend and through their VIPs."""

from __future__ import annotations

import asyncio
import secrets as random

from halab.components import services
from halab.components.parts import Listener
from halab.components.topology import Node
from halab.components.variant import Service
from halab.verify.client import get_token
from halab.verify.context import Context
from halab.verify.report import Finding, all_of

_IMAGE = "glance: an uploaded image is readable through every backend"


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
    """An image uploaded through one glance is read through every other."""
    nodes = context.topology.running(Service.GLANCE)
    if not nodes:
        return []
    writer, readers = nodes[0], nodes[1:] or nodes
    port = _listener(context, Service.GLANCE).backend_port
    headers = {"X-Auth-Token": await get_token(context, None)}
    content = random.token_bytes(262_144)
    description = {"name": "halab-verify", "container_format": "bare", "disk_format": "raw", "visibility": "private"}
    made = await context.http("POST", str(writer.ip), port, "/v2/images", body=description, headers=headers)
    if made.status != 201:
        return [Finding(_IMAGE, False, f"{writer.name} answered {made.status}")]
    path = f"/v2/images/{made.json()['id']}"
    try:
        sent = await context.http("PUT", str(writer.ip), port, path + "/file", body=content, headers=headers)
        got = await asyncio.gather(
            *(context.http("GET", str(node.ip), port, path + "/file", headers=headers) for node in readers)
        )
    finally:
        await context.http("DELETE", str(writer.ip), port, path, headers=headers)
    problems = [] if sent.status == 204 else [f"{writer.name} answered {sent.status} to the upload"]
    problems += [
        f"{node.name} answered {answer.status} with {len(answer.body)} bytes that are not the image"
        for node, answer in zip(readers, got, strict=True)
        if answer.body != content
    ]
    names = ", ".join(node.name for node in readers)
    evidence = f"{len(content)} bytes uploaded through {writer.name}, downloaded through {names}"
    return [all_of(_IMAGE, problems, evidence)]


CHECKS = (tokens, vips, image)
