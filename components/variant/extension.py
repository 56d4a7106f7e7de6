"""Finds the extensions that a stack file names, and reads their service.yaml. Nothing here runs their code."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from halab.components.variant import document
from halab.components.variant.hosts import Fields
from halab.components.variant.problems import Problem, StackError, did_you_mean, shown
from halab.components.variant.service import MANIFEST, Service
from halab.components.variant.values import Flag, Text, Texts, Whole, Wrong
from halab.debug import ignoring

#: The files by which a folder brings something.
CONTENTS = (MANIFEST, "checks.py", "faults.py")
#: The positions of the extensions' services. Their VIPs have the last addresses before the nodes'.
POSITIONS = range(40, 48)
#: In a deployed stack file, the line that records the extensions begins so.
NOTE = "# The extensions, format 1: "
#: The pattern of a service's name, which is also that of its system user, its database and its project.
NAME = r"[a-z][a-z0-9]{1,19}"
_NOTE_LINE = re.compile(rf"^{NOTE}(.*)\n", re.MULTILINE)
_PACKAGE = re.compile(r"[A-Za-z_][A-Za-z0-9_-]*")
#: halab's own steps and databases have these names.
_TAKEN = (
    *("machine", "corosync", "pacemaker", "hosts", "links", "remote", "shutdown", "survivors", "messaging", "database"),
    *("cloud", "provider", "egress", "chassis", "rbd", "virtualization", "own", "release", "upgrade", "openstack"),
    *("halab", "admin", "demo", "root", "mysql", "sys", "notifier"),
)


class ExtensionError(StackError):
    """An extension cannot be used. The message has its file and the reason."""


@dataclass(frozen=True, slots=True)
class Extension:
    """A folder or an installed package that brings a service, checks or faults."""

    #: How the stack file names it. It is empty in an imported snapshot, whose extensions have no code.
    source: str
    #: Where a folder is. An installed package has none, since it is looked up whenever it is used.
    folder: str = field(default="", compare=False)
    service: Service | None = None
    #: The content of its service.yaml as JSON, or "".
    manifest: str = ""

    @property
    def package(self) -> str:
        """The name by which Python imports an installed package, or "" for a folder."""
        return "" if self.folder else self.source.replace("-", "_")

    def locate(self) -> Path:
        """The folder with its files. Raises Wrong if that is not there."""
        if not self.folder:
            return _installed(self.source)
        if not os.path.isdir(self.folder):
            raise Wrong((self.source, f"a folder is needed at {self.folder}"))
        return Path(self.folder)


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


def base_of(project: Path) -> Path:
    """Where relative paths start. An installed halab generates its project, with a link to the user's stacks/."""
    return (project / "stacks").readlink().parent if (project / "shipped").is_symlink() else project


def find(sources: Sequence[str], project: Path) -> tuple[Extension, ...]:
    """The extensions that a stack file's key `extensions` names.

    Raises Wrong for a name that leads to no extension, and ExtensionError for a bad service.yaml.
    """
    found: list[Extension] = []
    for source in sources:
        extension = _named(source, project)
        folder = extension.locate()
        if not any((folder / name).is_file() for name in CONTENTS):
            raise Wrong((source, f"{folder} has none of {', '.join(CONTENTS)}"))
        if (folder / MANIFEST).is_file():
            others = [other.service for other in found if other.service]
            if len(others) == len(POSITIONS):
                raise Wrong((source, f"at most {len(POSITIONS)} extensions can bring a service"))
            manifest = read_manifest(folder / MANIFEST, others)
            extension = Extension(source, extension.folder, service_of(manifest, len(others)), json.dumps(manifest))
        found.append(extension)
    return tuple(found)


def _named(source: str, project: Path) -> Extension:
    if _PACKAGE.fullmatch(source):
        return Extension(source)
    folder = os.path.abspath(base_of(project) / os.path.expanduser(source))
    return Extension(source, folder)


def _installed(name: str) -> Path:
    """The folder of an installed package. Looking up a name without dots imports nothing."""
    spec = None
    with ignoring(ValueError):
        spec = find_spec(name.replace("-", "_"))
    if spec is None or not spec.submodule_search_locations:
        rule = f"no such package is installed beside halab; for a folder, write ./{name}"
        raise Wrong((name, rule))
    return Path(next(iter(spec.submodule_search_locations)))


def read_manifest(file: Path, others: Sequence[Service] = ()) -> dict[str, Any]:
    """The checked content of a service.yaml, beside the services of `others`. Raises ExtensionError."""
    try:
        found = document.read(file.read_bytes())
    except OSError as error:
        raise ExtensionError(str(file), [f"cannot be read: {error.strerror}"]) from None
    if found.problems:
        raise ExtensionError(str(file), found.problems[:1])
    manifest: Any = found.root
    for path, value, rule in _faults(manifest, others):
        raise ExtensionError(str(file), [Problem(path, shown(value), rule, found.lines.get(path, 0))])
    return dict(manifest)


def _faults(manifest: Any, others: Sequence[Service]) -> Iterator[tuple[tuple[str, ...], object, str]]:
    """The mistakes in a service.yaml. Only the first is reliable, since the later checks rely on the earlier ones."""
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


def noting(text: str, extensions: Sequence[Extension]) -> str:
    """A deployed stack file's text with a comment that records the extensions, in place of an older one.

    With that record, `status` and `down` work even when an extension is broken or gone.
    """
    plain = _NOTE_LINE.sub("", text)
    if not extensions:
        return plain
    entries = [{"source": one.source, "folder": one.folder, "service": one.manifest} for one in extensions]
    return f"{plain.removesuffix('\n')}\n{NOTE}{json.dumps(entries)}\n"


def noted(text: str) -> tuple[Extension, ...]:
    """The extensions that a deployed stack file records. A damaged record counts as none."""
    comment = _NOTE_LINE.search(text)
    if comment is None:
        return ()
    with ignoring(ValueError, KeyError, TypeError, IndexError):
        found: list[Extension] = []
        for entry in json.loads(comment[1]):
            others = [other.service for other in found if other.service]
            service = None
            if entry["service"]:
                manifest = json.loads(entry["service"])
                if any(_faults(manifest, others)):
                    raise ValueError(manifest)
                service = service_of(manifest, len(others))
            found.append(Extension(str(entry["source"]), str(entry["folder"]), service, entry["service"]))
        return tuple(found)
    return ()


def without_code(text: str) -> str:
    """A deployed stack file whose record describes the extensions' services, but no longer says where any code is."""
    services = [Extension("", "", one.service, one.manifest) for one in noted(text) if one.service]
    # Also what is no line of its own yet: the text's line ends may be rewritten later.
    return noting(_NOTE_LINE.sub("", text).replace(NOTE, "# (no record) "), services)
