"""Works out what `up --repair` has to do on one node, from the differences that were found there. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from fnmatch import fnmatch

from halab.status.drift import Difference, Fix
from halab.status.drift.compare import UNIT_FILES, unit_of
from halab.status.drift.facts import Facts

#: The unit that reads each of these files. The steps record this for all other files, but not for these: Pacemaker
#: starts their units, or their steps compare only a part of the file.
_READERS = {
    "/etc/mysql/*": "mariadb.service",
    "/usr/local/lib/halab/mariadbd.sh": "mariadb.service",
    "/etc/rabbitmq/*.conf*": "rabbitmq-server.service",
    "/etc/rabbitmq/enabled_plugins": "rabbitmq-server.service",
    "/var/lib/rabbitmq/.erlang.cookie": "rabbitmq-server.service",
    "/etc/memcached.conf": "memcached.service",
    "/etc/nova/nova.conf": "nova-compute.service",
}


def readers(node: Facts, path: str) -> dict[str, str]:
    """Map each unit that reads the file to "reload" if that makes it read the file again, or else to "restart"."""
    if unit := unit_of(path):
        return {unit: "restart"}
    actions = {}
    for pattern, unit in _READERS.items():
        if fnmatch(path, pattern) and unit in node.units:
            actions[unit] = "restart"
    for reader in node.readers:
        if path in reader.files and actions.get(reader.unit) != "reload":
            actions[reader.unit] = reader.how
    return actions


def stale(node: Facts, differences: Iterable[Difference], managed: Iterable[str]) -> dict[str, str]:
    """Map each running unit that may have read one of these edits to "reload" or "restart".

    `managed` has the units that Pacemaker runs, which count as running.
    """
    actions: dict[str, str] = {}
    for difference in differences:
        affected = {}
        if Fix.OVERRIDE in difference.fixes:
            affected[difference.subject] = "restart"
        if Fix.CONTENT in difference.fixes:
            affected |= readers(node, difference.subject)
        for unit, action in affected.items():
            if actions.get(unit) != "restart":
                actions[unit] = action
    running = {*managed, *(name for name, unit in node.units.items() if unit.running)}
    return {unit: action for unit, action in actions.items() if unit in running}


def subjects(differences: Iterable[Difference], *fixes: Fix) -> list[str]:
    """The files or units whose difference needs any of these fixes."""
    return [difference.subject for difference in differences if not set(fixes).isdisjoint(difference.fixes)]


def put_back(node: Facts, differences: list[Difference], managed: Iterable[str]) -> Mapping[str, str]:
    """The variables that tell repair.sh which files to restore, which units to enable, and which to restart later."""
    masked = subjects(differences, Fix.UNMASK)
    paths = subjects(differences, Fix.CONTENT, Fix.PERMISSIONS) + [UNIT_FILES + unit for unit in masked]
    files = [(path, node.placed[path]) for path in paths if path in node.placed]
    to_enable = subjects(differences, Fix.ENABLE) + [unit for unit in masked if unit in node.started]
    return {
        "FILES": " ".join(f"{path}:{file.owner}:{file.group}:{file.mode}" for path, file in files),
        "OVERRIDES": "\n".join(difference.path for difference in differences if Fix.OVERRIDE in difference.fixes),
        "UNMASK": " ".join(masked),
        "ENABLE": " ".join(to_enable),
        "DISABLE": " ".join(subjects(differences, Fix.DISABLE)),
        "STALE": " ".join(f"{unit}:{action}" for unit, action in stale(node, differences, managed).items()),
    }
