"""Deletes what a run of tempest has left: its projects' resources, and all whose name begins with the run's prefix.

tempest ignores the prefix for the projects, users and domains of its logins. Those are the run's if they are new.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from types import ModuleType
from typing import Any

from halab.components.model.topology import Topology
from halab.components.services import registry
from halab.components.services.openstack import CINDER, GLANCE, KEYSTONE, NEUTRON, NOVA, Api
from halab.components.variant import Service
from halab.verify.client import Refused, User
from halab.verify.context import Context

#: The first versions that name the owner of a server group, and that have groups of volumes.
_VERSIONS = {"OpenStack-API-Version": "compute 2.13, volume 3.14"}
_OWNERS = (
    *("project_id", "tenant_id", "owner", "os-vol-tenant-attr:tenant_id"),
    "os-extended-snapshot-attributes:project_id",
)


@dataclass(frozen=True, slots=True)
class _Kind:
    """`listing` follows `path` in the request for all of them, and `suffix` follows the id in a deletion."""

    api: Api
    path: str
    listing: str = ""
    key: str = ""
    suffix: str = ""


_ALL = "/detail?all_tenants=1"
#: Cinder deletes a group by an action. It is gone when a GET no longer finds it.
_GROUPS = _Kind(CINDER, "/groups", _ALL)
#: Each before those that it depends on.
_KINDS = (
    _Kind(NOVA, "/servers", _ALL),
    _Kind(NOVA, "/os-server-groups", "?all_projects=1", "server_groups"),
    _Kind(NOVA, "/os-aggregates", key="aggregates"),
    _Kind(NOVA, "/flavors", "/detail?is_public=None"),
    _Kind(CINDER, "/backups", _ALL),
    _Kind(CINDER, "/group_snapshots", _ALL),
    _GROUPS,
    _Kind(CINDER, "/snapshots", _ALL),
    _Kind(CINDER, "/volumes", _ALL, suffix="?cascade=true"),
    _Kind(CINDER, "/qos-specs", key="qos_specs", suffix="?force=true"),
    _Kind(CINDER, "/group_types", "?is_public=None"),
    _Kind(CINDER, "/types", "?is_public=None", "volume_types"),
    _Kind(GLANCE, "/images", "?visibility=all"),
    _Kind(NEUTRON, "/floatingips"),
    _Kind(NEUTRON, "/routers"),
    _Kind(NEUTRON, "/ports"),
    _Kind(NEUTRON, "/networks"),
    _Kind(NEUTRON, "/security-groups", key="security_groups"),
    _Kind(NEUTRON, "/subnetpools"),
    *(_Kind(KEYSTONE, f"/{kind}") for kind in ("users", "groups", "roles", "services", "projects", "domains")),
)


def of_services(topology: Topology) -> list[ModuleType]:
    """The tempest.py of each service that the cloud runs. It has the functions `middleware` and `sweep`."""
    modules = (registry.module(service, "tempest") for service in Service if topology.running(service))
    return [module for module in modules if module]


async def logins(user: User) -> frozenset[str]:
    """The ids of the projects, users and domains that any run of tempest has made for its logins."""
    found = [item for path in ("/projects", "/users", "/domains") for item in await user.list_all(KEYSTONE, path)]
    return frozenset(item["id"] for item in found if item["name"].startswith("tempest-"))


async def sweep(context: Context, prefix: str, earlier: frozenset[str]) -> list[str]:
    """`earlier`: the `logins` before the run. Returns a line for each resource that is left."""
    user, left = User(context, headers=_VERSIONS), list[str]()

    def named(item: Any) -> bool:
        return item["id"] in new or str(item.get("name")).startswith(f"{prefix}-")

    try:
        new = await logins(user) - earlier
        projects = {one["id"]: one for one in await user.list_all(KEYSTONE, "/projects") if named(one)}
    except (Refused, OSError) as error:
        return [f"the run's projects were not listed: {error}"]
    for module in of_services(context.topology):
        left += await module.sweep(user, projects.values())
    for kind in (kind for kind in _KINDS if context.topology.running(kind.api.service)):
        try:
            found = await user.list_all(kind.api, kind.path + kind.listing, kind.key or kind.path[1:])
            ours = [item for item in found if named(item) or any(item.get(key) in projects for key in _OWNERS)]
            # Neutron's own ports go with their router or network.
            ours = [item for item in ours if not item.get("device_owner", "").startswith("network:")]
            left += await _delete(user, kind, ours)
        except (Refused, OSError) as error:
            left.append(f"{kind.path} of {kind.api.user} were not deleted: {error}")
    return left


async def _delete(user: User, kind: _Kind, items: Collection[Any]) -> list[str]:
    """All deletions are begun before any is awaited, since some must come first: those of a project's children."""
    for item in items:
        path = f"{kind.path}/{item['id']}"
        await _release(user, kind, path, item)
        await user.request(kind.api, "DELETE", path + kind.suffix)
        user.undo.append((kind.api, "GET" if kind is _GROUPS else "DELETE", path + kind.suffix, None))
    return await user.cleanup()


async def _release(user: User, kind: _Kind, path: str, item: Any) -> None:
    """Undo what would make the API refuse the deletion."""
    api = kind.api
    if kind.path == "/routers":
        await user.request(api, "PUT", path, {"router": {"routes": []}})
        for port in await user.list_all(api, f"/ports?device_id={item['id']}&device_owner=network:router_interface"):
            await user.request(api, "PUT", f"{path}/remove_router_interface", {"port_id": port["id"]})
    elif kind.path == "/os-aggregates":
        for host in item["hosts"]:
            await user.request(api, "POST", f"{path}/action", {"remove_host": {"host": host}})
    elif kind is _GROUPS:
        await user.request(api, "POST", f"{path}/action", {"delete": {"delete-volumes": True}})
    elif kind.path == "/volumes" and item["status"] in ("reserved", "in-use"):
        status = {"status": "available", "attach_status": "detached"}
        await user.request(api, "POST", f"{path}/action", {"os-reset_status": status})
    elif kind.path == "/domains":
        await user.request(api, "PATCH", path, {"domain": {"enabled": False}})
