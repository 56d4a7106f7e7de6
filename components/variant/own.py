"""The user's own changes to a cloud: settings, and the contents of the files that the stack file names."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from halab.components.variant.problems import Odd, Path, did_you_mean
from halab.components.variant.service import PYTHON_SETTINGS, Service
from halab.components.variant.values import Wrong

#: The name in `settings` for every service that uses oslo.config.
OPENSTACK = "openstack"


def _with_settings(kind: str) -> list[str]:
    """The names of the services whose options are of that kind. Those of one project stand together."""
    projects = list(dict.fromkeys(service.project for service in Service))
    services = [service for service in Service if service.facts.settings == kind]
    return [str(service) for service in sorted(services, key=lambda service: projects.index(service.project))]


#: The names in `settings` whose options are in sections.
SECTIONED = (OPENSTACK, *_with_settings("sections"), "corosync")
#: The names in `settings` whose options have no sections.
FLAT = (*_with_settings("flat"), "pacemaker")
#: The services whose options take no list, except the empty list.
WITHOUT_LISTS = ("corosync", "pacemaker", "rabbitmq", "ceph")
#: By service, where it is not DEFAULT: a section for a message's example.
USUAL_SECTIONS = {
    "galera": "mariadbd",
    "haproxy": "global",
    "corosync": "totem",
    "keepalived": "vrrp_instance",
    "ceph": "global",
}

_WORD = (r"[A-Za-z_][A-Za-z0-9_.-]*", "a name of letters, digits, _, . and -")
#: By service: the pattern of a section's name, and the same in words.
SECTION_NAMES: Mapping[str, tuple[str, str]] = {
    **dict.fromkeys(SECTIONED, (r"[A-Za-z_][A-Za-z0-9_.:-]*", "a section's name without brackets")),
    "galera": (
        r"mariadbd?|mysqld|galera|server|sst|client|client-(server|mariadb)|mysqld_safe|mariadbd?[_-]safe|embedded"
        r"|(mysql|mariadb-)(dump|admin|binlog|check|import|show|slap|_?upgrade)|mysql|mariadb-client"
        r"|(maria|mariadb-|xtra)backup|(my)?isamchk|aria_chk",
        "a group of MariaDB like mariadbd, sst or client",
    ),
    "haproxy": (
        r"global|defaults|(listen|frontend|backend|peers|resolvers|userlist|cache) [A-Za-z0-9_.-]+",
        "global, defaults or a section's heading like 'listen keystone'",
    ),
    "corosync": (
        r"totem|totem\.interface|quorum|system|logging|logging\.logger_subsys",
        "totem, totem.interface, quorum, system, logging or logging.logger_subsys",
    ),
    "keepalived": (
        r"global_defs|vrrp_instance|vrrp_(instance|script) [A-Za-z0-9_.-]+",
        "global_defs, vrrp_instance or a section's heading like 'vrrp_script haproxy_answers'",
    ),
    "ceph": (
        r"global|(mon|mgr|osd|client)(\.[A-Za-z0-9_-]+)?",
        "global, mon, mgr, osd, client or a name like client.glance",
    ),
}
#: The same for an option's name.
OPTION_NAMES: Mapping[str, tuple[str, str]] = {
    **dict.fromkeys((*SECTIONED, *FLAT), _WORD),
    "haproxy": (r"\+?[a-z][A-Za-z0-9_.-]*( [A-Za-z0-9_.-]+)*", "the first words of a line, like 'timeout server',"),
    "keepalived": (r"\+?[a-z][a-z0-9_]*", "a keyword like advert_int"),
    # Debian's wrapper drops -d and -h, and the other two end memcached at once.
    "memcached": (
        r"(?!-*(d|h|i|V|daemon|help|license|version)$)-{0,2}[A-Za-z][A-Za-z_-]*",
        "an option of a running memcached, like memory-limit or m,",
    ),
    "ceph": (r"[a-z][a-z0-9_ -]*", "a name like osd_heartbeat_grace"),
    **dict.fromkeys(PYTHON_SETTINGS, (r"[A-Z][A-Z0-9_]*", "a name in capitals")),
}
#: The cluster properties that halab's own steps rely on.
RESERVED = ("cluster-name", "maintenance-mode", "stonith-enabled")
#: The same for the texts of memcached, which pass through a shell.
MEMCACHED_TEXT = (r"[A-Za-z0-9_.,:=/+@%-]*", "a value of letters, digits and _.,:=/+@%-")
_Fault = tuple[Path, object, str]


@dataclass(frozen=True, slots=True, order=True)
class Setting:
    """One option. `section` is empty for a service without sections; `encoded` is the value as JSON."""

    service: str
    section: str
    option: str
    encoded: str

    @property
    def value(self) -> Any:
        return json.loads(self.encoded)

    @property
    def path(self) -> tuple[str, ...]:
        """Of its key in the stack file."""
        return tuple(filter(None, ("settings", self.service, self.section, self.option)))

    @property
    def key(self) -> str:
        return ".".join(self.path)


@dataclass(frozen=True, slots=True, order=True)
class Bundle:
    """The content of the user's files for one key, like `code.keystone` or `roles.controller.files`.

    `migrations`: for code, a digest of its database migrations alone.
    """

    key: str
    digest: str
    migrations: str = ""


@dataclass(frozen=True, slots=True)
class Contents:
    """The digests of the user's files. `roles` names the roles that have ever had changes in this cloud.

    Those roles keep their steps, so that the removal of a key is also undone on their nodes.
    """

    bundles: tuple[Bundle, ...] = ()
    roles: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Settings:
    """The rule that reads and checks the key `settings`."""

    #: The services of the stack's extensions. Their options have the form of OpenStack's.
    brought: tuple[str, ...] = ()

    def __str__(self) -> str:
        return "a mapping like {keystone: {DEFAULT: {debug: true}}}"

    def read(self, value: object) -> tuple[Setting, ...]:
        if faults := list(self._faults(value)):
            raise Wrong(*((seen, rule) for _, seen, rule in faults), below=[path for path, _, _ in faults])
        return self.recall(value)

    def recall(self, value: Any) -> tuple[Setting, ...]:
        try:
            found = [
                Setting(service, section, option, json.dumps(item, sort_keys=True))
                for service, given in (value or {}).items()
                for section, options in ({"": given} if service in FLAT else given).items()
                for option, item in options.items()
            ]
            return tuple(sorted(found, key=_position))
        except AttributeError, TypeError:
            raise ValueError(value) from None

    def _faults(self, value: object) -> Iterator[_Fault]:
        if not isinstance(value, Mapping | None):
            yield (), value, f"{self} is needed"
            return
        known = (*SECTIONED, *FLAT, *self.brought)
        for service, given in (value or {}).items():
            if service not in known:
                yield (service,), given, f"unknown key; {did_you_mean(service, known)}known here: {', '.join(known)}"
            elif service in FLAT:
                yield from _option_faults((service,), given)
            else:
                yield from _section_faults(service, given)


def _position(setting: Setting) -> tuple[str, str, str]:
    """The sort key of a setting. HAProxy's options keep the order in which they were typed, with additions last."""
    if setting.service == "haproxy":
        return setting.service, setting.section, ""
    return setting.service, setting.section, setting.option.replace("+", "~")


def key_path(key: str, value: object) -> Path:
    """A dotted key of the stack file as its path. Below `settings`, the names of sections and options may have dots."""
    path = tuple(key.split("."))
    if path[0] != "settings" or len(path) < 4 or path[1] in PYTHON_SETTINGS:
        return path
    service, names = path[1], path[2:]
    if service in FLAT or isinstance(value, Mapping):
        return "settings", service, ".".join(names)
    # An oslo section could have any name, and none that halab writes has a dot.
    lengths = range(1, len(names)) if service in ("corosync", "ceph") else ()
    fitting = (length for length in lengths if re.fullmatch(SECTION_NAMES[service][0], ".".join(names[:length])))
    length = max(fitting, default=1)
    return "settings", service, ".".join(names[:length]), ".".join(names[length:])


def _section_faults(service: str, sections: object) -> Iterator[_Fault]:
    if not isinstance(sections, Mapping):
        yield (service,), sections, "a mapping of sections, each with its options, is needed"
        return
    pattern, form = SECTION_NAMES.get(service, SECTION_NAMES[OPENSTACK])
    usual = USUAL_SECTIONS.get(service, "DEFAULT")
    for section, options in sections.items():
        if not isinstance(options, Mapping):
            yield (service, section), options, f"a mapping is needed; an option goes below its section, like {usual}"
        elif not re.fullmatch(pattern, section):
            yield (service, section), section, f"{form} is needed"
        else:
            yield from _option_faults((service, section), options)


def _option_faults(path: Path, options: object) -> Iterator[_Fault]:
    if not isinstance(options, Mapping):
        yield path, options, "a mapping of options is needed"
        return
    service = path[0]
    pattern, form = OPTION_NAMES.get(service, _WORD)
    for option, value in options.items():
        here = (*path, option)
        if not re.fullmatch(pattern, option):
            yield here, option, f"{form} is needed"
        elif service == "pacemaker" and option in RESERVED:
            yield here, value, "halab's steps rely on this property; leave it out"
        elif isinstance(value, list) and (service not in WITHOUT_LISTS or not value):
            yield from (fault for item in value for fault in _value_faults(here, item))
        elif value is not None:
            yield from _value_faults(here, value)


def _value_faults(path: Path, value: object) -> Iterator[_Fault]:
    if isinstance(value, Mapping) and "secure" in value:
        yield path, "***", "settings are not encrypted; put a secret into a file of roles.ROLE.files"
    elif path[0] in PYTHON_SETTINGS and isinstance(value, Mapping | list | None):
        for item in value.values() if isinstance(value, Mapping) else value or ():
            yield from _value_faults(path, item)
    elif isinstance(value, Odd):
        yield path, value, "write it in quotes: YAML parsers do not all keep this value as it is written"
    elif not isinstance(value, str | int | float):
        yield path, value, "a text, a number, true or false is needed; [] removes the option"
    elif isinstance(value, str) and not value.isprintable():
        yield path, value, "one line of printable characters is needed"
    elif path[0] == "memcached" and not re.fullmatch(MEMCACHED_TEXT[0], str(value)):
        yield path, value, f"{MEMCACHED_TEXT[1]} is needed"
