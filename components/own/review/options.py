"""The review of the files in which an option has a name and a value."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

from halab import debug
from halab.components.model.topology import Topology
from halab.components.own.node import ini, list_options, memcached
from halab.components.own.node.lines import switch, texts
from halab.components.own.review.target import Target, has_several, no_such_section, one_value_needed
from halab.components.services.ceph import osd_id
from halab.components.services.rbd import ACCOUNTS
from halab.components.variant import Service
from halab.components.variant.own import Setting
from halab.components.variant.problems import nearest, shown

_OSLO_LISTS = list_options.OSLO_REPEATED | list_options.OSLO_JOINED | list_options.OSLO_BRACKETED
_MARIADB_LISTS = list_options.MARIADB_REPEATED | list_options.MARIADB_JOINED | {ini.PROVIDER}
#: A file with this heading is read by PasteDeploy, which ignores the sections that no pipeline names.
_PIPELINE = "[pipeline:main]"
_MEMCACHED_LISTS = ("-l", "-o", "--extended")


def refusals(target: Target, topology: Topology) -> Iterator[str]:
    stack = topology.stack
    # The nodes judge the options that only the user's code or packages define.
    extended = bool(stack.code) or any(role.packages for role in stack.roles)
    for setting in target.settings:
        if has_several(setting) and not _takes_list(target.syntax, setting, extended=extended):
            yield one_value_needed(setting)
        if target.syntax == "ceph" and "." in setting.section and setting.section not in _ceph_names(topology):
            yield no_such_section(setting, _ceph_names(topology), ", and Ceph has no daemon or client of that name")


def _takes_list(syntax: str, setting: Setting, *, extended: bool) -> bool:
    if syntax == "oslo":
        if setting.option == "driver":  # Most sections have a single driver.
            return setting.section == "oslo_messaging_notifications" or extended
        return setting.option in _OSLO_LISTS or extended
    if syntax == "mariadb":
        return ini.mariadb_name(setting.option) in _MARIADB_LISTS
    return syntax != "memcached" or memcached.flag(setting.option) in _MEMCACHED_LISTS


def _ceph_names(topology: Topology) -> list[str]:
    members = topology.running(Service.CEPH)
    daemons = [name for node in members for name in (f"mon.{node.name}", f"mgr.{node.name}", f"osd.{osd_id(node)}")]
    clients = sorted({f"client.{account.user}" for account in ACCOUNTS.values()})
    return [*daemons, "client.admin", *clients]


def warnings(target: Target) -> Iterator[str]:
    for setting in target.settings:
        if target.syntax == "python":
            yield from _python(setting)
        elif target.syntax == "mariadb" and setting.section.endswith(("safe", "embedded")):
            yield f"settings.galera.{setting.section}: has no effect, because systemd starts mariadbd directly"
        elif setting.value is None and target.syntax not in ("mariadb", "memcached"):
            yield f"{setting.key}: has no value, so the program's own default counts; write '' for an empty text"
        if _PIPELINE in target.text:
            yield from _pipeline(target, setting)
        elif target.syntax == "oslo":
            yield from _backend(target, setting)
        elif target.syntax == "ceph" and setting.section == "global":
            yield from _ceph(target, setting)


def _python(setting: Setting) -> Iterator[str]:
    value = setting.value
    if isinstance(value, str) and switch(value) is False:
        yield f"{setting.key}: {shown(value)} is a text, which Python takes for true; write false"
    for text in _texts_in(value):
        if _is_python(text):
            yield f"{setting.key}: {shown(text)} stays a text; write null for None, and [a, b] for a tuple or list"


def _texts_in(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _texts_in(item)


def _is_python(text: str) -> bool:
    try:
        return isinstance(ast.literal_eval(text), tuple | list | dict | set | None)
    except ValueError, SyntaxError, TypeError, MemoryError, RecursionError:
        debug.handled()
        return False


def _sections(text: str) -> dict[str, str]:
    """The body of each [section]."""
    return dict(re.findall(r"^\[(.*)\]\n((?:(?!\[).*\n)*)", text, re.MULTILINE))


def _pipeline(target: Target, setting: Setting) -> Iterator[str]:
    generated = _sections(target.text)
    if setting.section in generated:
        return
    pipelines = " ".join(text for other in target.settings if other.option == "pipeline" for text in texts(other.value))
    if setting.section.partition(":")[2] not in pipelines.split():
        meant = nearest(setting.section, generated)
        hint = f"; did you mean {meant}?" if meant else ""
        yield f"settings.{setting.service}.{setting.section}: no pipeline or daemon reads this section{hint}"


def _backend(target: Target, setting: Setting) -> Iterator[str]:
    """A backend's section can have any name, so the nodes' check takes a misspelt section for another backend."""
    generated = _sections(target.text)
    if setting.section in generated or "\nenabled_backends =" not in target.text:
        return
    enabled = " ".join(re.findall(r"^enabled_backends = (.*)", target.merged(), re.MULTILINE))
    backends = re.findall(r"([\w.-]+)(?::\w+)?", enabled)
    meant = nearest(setting.section, [*backends, "backend_defaults"])
    if meant and setting.section not in (*backends, meant):
        yield f"settings.{setting.service}.{setting.section}: no backend has this name; did you mean {meant}?"


def _ceph(target: Target, setting: Setting) -> Iterator[str]:
    name = ini.ceph_name(setting.option)
    given = {other.section for other in target.settings if ini.ceph_name(other.option) == name}
    for section, body in _sections(target.text).items():
        if section not in given and (line := re.search(rf"^{name} =.*", body, re.MULTILINE)):
            yield f"{setting.key}: halab's '{line[0]}' in [{section}] outranks it; set it in settings.ceph.{section}"
