"""What `up --repair` does on a node for its differences. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from fnmatch import fnmatch

from halab.status.drift import Difference, Fix
from halab.status.drift.compare import UNIT_FILES, unit_of
from halab.status.drift.facts import Facts

#: Readers that no step names: Pacemaker starts them, or their steps compare only a part of the file.
_READERS = {
    "/etc/mysql/*": "mariadb.service",
    "/usr/local/lib/halab/mariadbd.sh": "mariadb.service",
    "/etc/rabbitmq/*.conf*": "rabbitmq-server.service",
    "/etc/rabbitmq/enabled_plugins": "rabbitmq-server.service",
    "/var/lib/rabbitmq/.erlang.cookie": "rabbitmq-server.service",
    "/etc/memcached.conf": "memcached.service",
    "/etc/nova/nova.conf": "nova-compute.service",
}


def readers(said: Facts, path: str) -> dict[str, str]:
    """The node's units that read the file, each with how it takes a change: restart, or reload where it can."""
    if unit := unit_of(path):
        return {unit: "restart"}
    found = {unit: "restart" for pattern, unit in _READERS.items() if fnmatch(path, pattern) and unit in said.units}
    for reader in said.readers:
        if path in reader.files and found.get(reader.unit) != "reload":
            found[reader.unit] = reader.how
    return found


def stale(said: Facts, differences: Iterable[Difference], managed: Iterable[str]) -> dict[str, str]:
    """The units that may run with an edit that is undone now, and how each takes the change."""
    found: dict[str, str] = {}
    for one in differences:
        touched = {one.subject: "restart"} if Fix.OVERRIDE in one.fixes else {}
        touched |= readers(said, one.subject) if Fix.CONTENT in one.fixes else {}
        found |= {unit: how for unit, how in touched.items() if found.get(unit) != "restart"}
    running = {*managed, *(name for name, unit in said.units.items() if unit.running)}
    return {unit: how for unit, how in found.items() if unit in running}


def subjects(differences: Iterable[Difference], *fixes: Fix) -> list[str]:
    return [one.subject for one in differences if {*fixes} & {*one.fixes}]


def put_back(said: Facts, differences: list[Difference], managed: Iterable[str]) -> Mapping[str, str]:
    """The values for the action of that name in repair.sh."""
    masked = subjects(differences, Fix.UNMASK)
    paths = subjects(differences, Fix.CONTENT, Fix.PERMISSIONS) + [UNIT_FILES + unit for unit in masked]
    files = ((path, said.placed[path]) for path in paths if path in said.placed)
    return {
        "FILES": " ".join(f"{path}:{one.owner}:{one.group}:{one.mode}" for path, one in files),
        "OVERRIDES": "\n".join(one.path for one in differences if Fix.OVERRIDE in one.fixes),
        "UNMASK": " ".join(masked),
        "ENABLE": " ".join(subjects(differences, Fix.ENABLE) + [unit for unit in masked if unit in said.started]),
        "DISABLE": " ".join(subjects(differences, Fix.DISABLE)),
        "STALE": " ".join(f"{unit}:{how}" for unit, how in stale(said, differences, managed).items()),
    }
