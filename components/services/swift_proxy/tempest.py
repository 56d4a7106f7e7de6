"""Tells tempest which middleware Swift has, and removes the objects that a run of tempest leaves behind."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from typing import Any
from urllib.parse import quote

from halab.components.services.openstack import KEYSTONE
from halab.components.services.swift import SWIFT
from halab.verify.client import Refused, User
from halab.verify.context import Context


async def middleware(context: Context) -> list[str]:
    """The names of the proxy's middleware. Swift lists all of them but crossdomain."""
    vip = context.topology.vip(SWIFT.service)
    host = context.topology.endpoint_host(SWIFT.service)
    info = await context.http("GET", str(vip.ip), SWIFT.port, "/info", tls_name=host)
    return [*info.json(), "crossdomain"]


async def sweep(user: User, projects: Collection[Any]) -> list[str]:
    """Delete the objects and containers of these projects. Returns a line for each failure.

    Swift shows a project's containers only to its members, so halab's account joins each project.
    """
    account = user.context.account
    left = []
    for project in projects:
        if project["domain_id"] != "default" or not project["enabled"]:
            continue
        try:
            user_id = await user.id_of(KEYSTONE, "user", account.user)
            role_id = await user.id_of(KEYSTONE, "role", "member")
            await user.request_json(KEYSTONE, "PUT", f"/projects/{project['id']}/users/{user_id}/roles/{role_id}")
            member = User(replace(user.context, login=replace(account, project=project["name"])))
            await _empty(member, f"/AUTH_{project['id']}")
        except (Refused, OSError) as error:
            left.append(f"the objects of {project['name']} were not deleted: {error}")
    return left


async def _empty(member: User, account: str) -> None:
    for container in await member.request_json(SWIFT, "GET", f"{account}?format=json"):
        path = f"{account}/{quote(container['name'])}"
        for item in await member.request_json(SWIFT, "GET", f"{path}?format=json"):
            await member.request(SWIFT, "DELETE", f"{path}/{quote(item['name'])}")
        await member.request_json(SWIFT, "DELETE", path)
