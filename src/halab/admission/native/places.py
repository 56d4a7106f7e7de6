"""Which program reads a file, by its path. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

from halab.components.variant import Service
from halab.components.variant.own import OPENSTACK

UNKNOWN = "not one of the files that halab reads"
#: In place of a service: the file with RabbitMQ's policies.
POLICIES = "policies"
_PROJECTS = "|".join(service for service in Service if service.facts.imported)
_DROP_INS = r"(\.d/[^/]+\.conf)?"
#: By a pattern for the end of a path, the key below `settings`. The first that matches counts.
_SERVICES = (
    (r"(?!openssl)[^/]+\.cnf", "galera"),
    (r"rabbitmq(\.conf|\.config|-env\.conf)|advanced\.config|rabbitmq/conf\.d/[^/]+\.conf", "rabbitmq"),
    (r"rabbitmq[^/]*/definitions\.json", POLICIES),
    (r"haproxy[^/]*\.cfg|haproxy[^/]*/([^/]+/)?[^/]+\.cfg|haproxy/conf\.d/[^/.]+", "haproxy"),
    (r"corosync\.conf", "corosync"),
    (r"keepalived\.conf|keepalived/[^/]+\.d/[^/]+\.conf", "keepalived"),
    (r"memcached\.conf", "memcached"),
    (r"(global|database|messaging)\.conf", OPENSTACK),
    (r"ml2_conf\.ini", "neutron"),
    (rf"(nova-compute|cinder-volume)\.conf{_DROP_INS}", r"\2"),
    (rf"({_PROJECTS})(-(api|server|engine|conductor|scheduler))?\.conf{_DROP_INS}", r"\2"),
)
#: By project, the service that has a file of its own in the lab, and a pattern for the folders with its files.
APART = {
    "nova": ("nova-compute", r"(nova[-_]?)?(compute|hypervisor|cmp)[^/]*"),
    "cinder": ("cinder-volume", r"cinder[-_]volume[^/]*"),
}
#: By a pattern for a folder's name, why no file in it is read.
_FOLDERS = (
    (r"(?!cinder).*[-_.](bkp|bak|backup|old|orig)|bkp|bak|backups?|old|orig", "it lies among backups"),
    (
        rf"({_PROJECTS})[-_].*(agent|bootstrap|fernet|ironic|consoleauth|backup|ssh|statsd)",
        "the lab does not run its program",
    ),
)
#: kolla-ansible gives an override in such a place to one host only, unless the folder is named after a role.
_OF_ONE_HOST = re.compile(
    rf"(^|/)({_PROJECTS})/(?!(etc|plugins|\2[^/]*|control(ler)?s?|computes?|storage)/)[^/]+/(\2[^/]*\.conf|[^/]+\.ini)$"
)


@dataclass(frozen=True, slots=True)
class Place:
    """`service` and `process` as a `Source` has them. `why`: the reason for which the file is not read, or ""."""

    service: str = ""
    process: str = ""
    why: str = ""


def of(root: PurePosixPath, names: Iterable[str]) -> dict[str, Place]:
    """A backup, or a file of a program that the lab does not run, is read if its service has no other."""
    found = {name: _place(root, name) for name in names}
    provided = {"", *(place.service for place in found.values() if not place.why)}
    return {name: place if place.service in provided else replace(place, why="") for name, place in found.items()}


def _place(root: PurePosixPath, name: str) -> Place:
    """The endings of a template and of a Windows editor do not hide a file."""
    path = re.sub(r"\.(j2|erb|txt)$", "", (root / name).as_posix().lower())
    matches = ((re.search(rf"/({pattern})$", path), service) for pattern, service in _SERVICES)
    service = next((match.expand(service) for match, service in matches if match), "")
    if not service:
        return Place(why=UNKNOWN)
    folders = PurePosixPath(name.lower()).parts[:-1]
    why = next((why for pattern, why in _FOLDERS if _has(folders, pattern)), "")
    apart, pattern = APART.get(service, ("", ""))
    if apart and "ironic" not in name.lower() and _has((root.name.lower(), *folders), pattern):
        return Place(apart, why=why)
    process = re.search(rf"(?:^|/)({re.escape(service)}[-_][a-z]+)(?:/|\.conf)", name.lower())
    return Place(service, process[1] if process else "control" if _has(folders, "control(ler)?s?") else "", why)


def _has(folders: Iterable[str], pattern: str) -> bool:
    return any(re.fullmatch(pattern, folder) for folder in folders)


def is_of_one_host(name: str) -> bool:
    return bool(_OF_ONE_HOST.search(name))


def home(name: str) -> str:
    """The folder of the main file that a file belongs to."""
    return "/".join(part for part in PurePosixPath(name).parts[:-1] if not part.endswith(".d"))


def position(name: str) -> tuple[bool, int, str]:
    """As programs read them: a main file before those of a folder like conf.d, and those by the alphabet."""
    path = PurePosixPath(name)
    return any(part.endswith(".d") for part in path.parts[:-1]), len(path.parts), name
