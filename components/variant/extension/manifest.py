"""Reads and checks an extension's service.yaml. Its keys are fewer than those of halab's own services."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from halab.components.variant import document
from halab.components.variant.hosts import Fields
from halab.components.variant.problems import Problem, StackError, did_you_mean, shown
from halab.components.variant.service import Service
from halab.components.variant.values import Flag, Text, Texts, Whole, Wrong

#: The positions of the extensions' services. Their VIPs have the last addresses before the nodes'.
POSITIONS = range(40, 48)
#: The pattern of a service's name, which is also that of its system user, its database and its project.
NAME = r"[a-z][a-z0-9]{1,19}"
#: halab's own steps and databases have these names.
_TAKEN = (
    *("machine", "corosync", "pacemaker", "hosts", "links", "remote", "shutdown", "survivors", "messaging", "database"),
    *("cloud", "provider", "egress", "chassis", "rbd", "virtualization", "own", "release", "upgrade", "openstack"),
    *("halab", "admin", "demo", "root", "mysql", "sys", "notifier"),
)


class ExtensionError(StackError):
    """An extension cannot be used. The message has its file and the reason."""


@dataclass(frozen=True, slots=True)
class _Ports:
    def __str__(self) -> str:
        return "a list of ports"

    def read(self, value: object) -> tuple[int, ...]:
        if not isinstance(value, list):
            raise Wrong((value, f"{self} is needed"))
        return tuple(Whole(1, 65_535, "(a port)").read(port) for port in value)

    recall = read


@dataclass(frozen=True, slots=True)
class _Needs:
    def __str__(self) -> str:
        return "a mapping of halab's services, each with the reason,"

    def read(self, value: object) -> Mapping[str, str]:
        if not isinstance(value, Mapping):
            raise Wrong((value, f"{self} is needed"))
        names = tuple(Service)
        for name, reason in value.items():
            if name not in names:
                raise Wrong((name, f"{did_you_mean(name, names)}one of halab's services is needed"))
            _WORDS.read(reason)
        return value

    recall = read


_WORDS = Text(re.compile(r"[^\x00-\x1f\x7f%\\]{1,200}"), "a line of text without % and \\")
_UNIT = Text(re.compile(r"[a-z][a-z0-9-]{0,62}"), "a systemd unit's name without .service")
_PATH = Text(re.compile(r"/(%\(project_id\)s|[A-Za-z0-9_./?=&-]){0,200}"), "a URL's path like /v2/zones?limit=1")
#: The keys that an extension's service.yaml may have.
KEYS = Fields(
    {
        "name": Text(re.compile(NAME), "a name of 2 to 20 of a-z and 0-9, starting with a letter,"),
        "api": Fields(
            {
                "port": Whole(1024, 32_767, "(a port)"),
                "wsgi": Text(
                    re.compile(r"/[A-Za-z0-9_./-]+|[A-Za-z_][A-Za-z0-9_.]*:[A-Za-z_][A-Za-z0-9_]*"),
                    "a script's absolute path or MODULE:APPLICATION",
                ),
                "catalog_type": Text(re.compile(r"[a-z][a-z0-9-]{0,62}"), "a type like dns"),
                "listing": _PATH,
            },
            {"description": _WORDS, "path": _PATH, "workers": Texts(_UNIT, "a list of units")},
        ),
    },
    {
        "packages": Texts(Text(re.compile(r"[a-z0-9][a-z0-9+.-]+"), "a Debian package's name"), "a list of names"),
        "memory": Whole(0, 65_536, "MiB"),
        "needs": _Needs(),
        "queue": Flag(),
        "instance_ports": _Ports(),
    },
)


def read_manifest(file: Path, others: Sequence[Service] = ()) -> dict[str, Any]:
    """The content of a service.yaml. Raises ExtensionError for its first mistake.

    `others` are the services of other extensions, whose names, ports and catalog types it may not use.
    """
    try:
        found = document.read(file.read_bytes())
    except OSError as error:
        raise ExtensionError(str(file), [f"cannot be read: {error.strerror}"]) from None
    if found.problems:
        raise ExtensionError(str(file), found.problems[:1])
    manifest: Any = found.root
    for path, value, rule in faults(manifest, others):
        raise ExtensionError(str(file), [Problem(path, shown(value), rule, found.lines.get(path, 0))])
    return dict(manifest)


def faults(manifest: Any, others: Sequence[Service]) -> Iterator[tuple[tuple[str, ...], object, str]]:
    """Yields the key, the value and the broken rule of each mistake in a service.yaml.

    Stop at the first, because the checks for clashes assume that every key has the right form.
    """
    yield from KEYS.faults((), manifest)
    name = manifest["name"]
    api = manifest["api"]
    known = (*Service, *others)
    if name in _TAKEN or any(name == service.project for service in known):
        yield ("name",), name, "halab or another extension uses this name; another is needed"
    for service in known:
        if service.api and api["port"] == service.api.port:
            yield ("api", "port"), api["port"], f"{service} has this port; another is needed"
        if service.api and api["catalog_type"] in service.api.paths:
            yield ("api", "catalog_type"), api["catalog_type"], f"{service} has this type; another is needed"
    for worker in api.get("workers", ()):
        if not worker.startswith(f"{name}-") or worker == f"{name}-api":
            yield ("api", "workers"), worker, f"a name like {name}-worker is needed; {name}-api is the API's own unit"


def service_of(manifest: Mapping[str, Any], index: int = 0) -> Service:
    """The service that a checked service.yaml describes. `index` counts the services of earlier extensions."""
    name = manifest["name"]
    api = {"unit": f"{name}-api", "description": name, **manifest["api"]}
    fixed = {"position": POSITIONS[index], "managed": True, "proxied": True, "settings": "sections"}
    return Service.described({**manifest, **fixed, "api": api})
