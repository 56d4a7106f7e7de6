"""Applies the OpenStack Security Guide's checklists to the nodes' files and settings.

TLS at the VIPs is checked in `apis`, and the firewall in `gateway`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.services import cinder, rbd
from halab.components.services.openstack import BODY_LIMIT, apis
from halab.components.variant import Service
from halab.components.variant.own import OPENSTACK, Setting
from halab.verify.context import Context, script
from halab.verify.report import Finding, all_of

LOOK = Path(__file__).with_suffix(".sh").read_text()
#: The allowed values of each setting. Where a setting is absent, its default satisfies the guide.
_ALLOWED = {
    "admin_token": "",
    "auth_strategy": "keystone",
    "insecure_debug": "false",
    "max_request_body_size": str(BODY_LIMIT),
    "nas_secure_file_operations": "true",
    "nas_secure_file_permissions": "true",
    "provider": "fernet",
}
#: The guide's value rules out volume snapshots on NFS.
_AS_ROOT = Setting(Service.CINDER, "nfs", "nas_secure_file_operations", "false")
#: The only setting with a backend's own address. Traffic to backends has no TLS, not even HAProxy's.
_BACKEND = "worker_self_reference_url"

#: The users whose configuration the services without an API read.
_READ = {
    Service.COMPUTE: {"nova", "neutron"},
    Service.CONSOLE: {"nova"},
    Service.VOLUME: {"cinder"},
    Service.BACKUP: {"cinder"},
}


def objection(line: str, settings: Iterable[Setting] = ()) -> str:
    """How a line of guide.sh's output violates the guide, or "". The stack file's own `settings` are accepted."""
    kind, path, *rest = line.split(maxsplit=4)
    if kind == "owned":
        user, group, mode = rest
        service, *inside = path.split("/")[2:]
        # The folder is closed to others, so that they read nothing in it, whatever the mode of a package's own file.
        closed = bool(inside) or mode[-1] == "0"
        mine = {user, group} <= {"root", service}
        return "" if closed and mine else f"{path} has owner {user}:{group} and mode {mode}"
    section, key, value = (*rest, "")[:3]
    projects = (OPENSTACK, path.split("/")[2])
    if any(s.service.partition("-")[0] in projects and (s.section, s.option) == (section, key) for s in settings):
        return ""
    clear = value.startswith("http:") and not value.startswith("http://localhost:") and key != _BACKEND
    wrong = clear or value != _ALLOWED.get(key, value)
    return f"{path}: {key} of [{section}] is {value}" if wrong else ""


def users(node: Node) -> list[str]:
    """The services' users to check on a node. Its image also has the packages of services that it does not run."""
    with_api = {api.user for api in apis(node.services) if api.service.is_built_in}
    return sorted(with_api.union(*(_READ.get(service, set()) for service in node.services)))


def _works_as_root(topology: Topology) -> bool:
    return bool(topology.running(Service.VOLUME)) and cinder.has_snapshots(topology) and not rbd.used(topology)


async def checklists(context: Context) -> list[Finding]:
    """Every service's configuration passes the Security Guide's checklists."""
    nodes = context.topology.nodes
    looks = (context.run(node.name, script(LOOK, ETC="/etc", USERS=" ".join(users(node)))) for node in nodes)
    lines = {node.name: text.splitlines() for node, text in zip(nodes, await asyncio.gather(*looks), strict=True)}
    works_as_root = _works_as_root(context.topology)
    given = (*context.topology.stack.settings, *([_AS_ROOT] if works_as_root else []))
    problems = [
        f"{name}: {found}" for name, mine in lines.items() for line in mine if (found := objection(line, given))
    ]
    evidence = f"{sum(map(len, lines.values()))} owners, modes and settings on {sum(map(bool, lines.values()))} nodes"
    if works_as_root:
        evidence += "; but cinder-volume works on its files as root, for volume snapshots"
    return [all_of("services: configured as the OpenStack Security Guide recommends", problems, evidence)]


CHECKS = (checklists,)
