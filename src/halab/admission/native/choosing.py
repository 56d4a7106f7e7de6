"""Chooses among the options of all files those that a given stack takes. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from halab.admission.native import corosync, haproxy, keepalived, mariadb, oslo, rabbitmq
from halab.admission.native.option import TIMERS, Option, Source, Why
from halab.admission.native.screening import is_plain_name
from halab.components.model.topology import Topology
from halab.components.own.node import ini
from halab.components.own.programs import Program, of_each_role
from halab.components.plan import plan
from halab.components.variant import document
from halab.components.variant.own import OPENSTACK
from halab.components.variant.timers import Profile

_READERS: Mapping[str, Callable[[Source], Iterable[Option]]] = {
    "galera": mariadb.options,
    "rabbitmq": rabbitmq.options,
    "corosync": corosync.options,
    "keepalived": keepalived.options,
}
#: In place of a file: what no file sets.
DEFAULTS = "upstream's defaults"
#: The timers for which halab's files have values of their own even under the profile `upstream`.
OWN_TIMERS = re.compile(
    r"rpc_response_timeout|report_interval|(service|agent)_down_time|vif_plugging_timeout|connection_recycle_time"
    r"|expiration_time|(token_)?cache_time|memcache_(pool_)?dead_retry|connect_timeout|handshake_timeout"
)
#: Pacemaker's own.
_DC_DEADTIME = "20s"


def options(sources: Sequence[Source]) -> list[Option]:
    """Of all files. Raises RefusedError for a line that its program could not read either."""
    others = (source for source in sources if source.service != "haproxy")
    given = [option for source in others for option in _READERS.get(source.service, oslo.options)(source)]
    return [*given, *haproxy.options([source for source in sources if source.service == "haproxy"])]


def chosen(given: Sequence[Option], topology: Topology) -> list[Option]:
    """All options, each taken or with its reason, then defaults for the timers that they and the stack leave unset."""
    present = list(of_each_role(topology, plan(topology).by_name))
    fitted = _without_doubles([_fitted(option, present) for option in given])
    taken = {option.path for option in fitted if not option.why}
    taken |= {setting.path for setting in topology.stack.settings}
    defaults = dict.fromkeys(_defaults(topology, present))
    return [*fitted, *(default for path in defaults if (default := _default(*path)).path not in taken)]


def _fitted(option: Option, present: Sequence[Program]) -> Option:
    service = (
        {"token": "corosync", "haproxy_check": "haproxy"}[option.name] if option.service == TIMERS else option.service
    )
    its_programs = [program for program in present if service in (program.name, OPENSTACK)]
    if not its_programs:
        if service == "nova" and option.section == "oslo_messaging_rabbit":  # The probe `rpc` stands in for nova.
            return _fitted(replace(option, service=OPENSTACK), present)
        way = "--variant" if service in ("corosync", "keepalived") else "--services"
        return replace(option, why=f"this stack runs no {service}; see {way}")
    if option.service == "haproxy":
        headings = {line for program in its_programs for file in program.files for line in file.content.splitlines()}
        if option.section.startswith("listen ") and option.section not in headings:
            return replace(option, section="", name=option.section, why="this stack has no such proxy; see --services")
        return option
    is_known_section = option.service in (*_READERS, TIMERS) or re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", option.section)
    return option if is_known_section and is_plain_name(option.name) else option.left_out(Why.NAME)


def _without_doubles(given: Sequence[Option]) -> list[Option]:
    """As for the programs, the last of a name counts, even if that one is left out."""
    last = {option.path: option for option in given if option.why not in (Why.CONDITION, Why.CLIENT)}
    kept = []
    for option in given:
        winner = last.get(option.path, option)
        if option.why or option is winner:
            kept.append(option)
        elif (option.value, "") != (winner.value, winner.why):
            kept.append(option.left_out(f"outranked by {winner.file}, line {winner.line}"))
    return kept


def _defaults(topology: Topology, present: Sequence[Program]) -> Iterator[tuple[str, str, str]]:
    """Service, section and name of each timer to which halab gives a value of its own."""
    yield TIMERS, "", "profile"
    if topology.clusters:
        yield "pacemaker", "", "dc-deadtime"
    for program in present:
        section = ""
        for line in (line for file in program.files for line in file.content.splitlines()):
            section = line.strip("[]") if line.startswith("[") else section
            name = line.partition(" = ")[0]
            if OWN_TIMERS.fullmatch(name) and program.syntax in ("oslo", "mariadb", "rabbitmq"):
                # A service's own file outranks `openstack`.
                yield OPENSTACK if program.syntax == "oslo" else program.name, section, name


def _default(service: str, section: str, name: str) -> Option:
    value = {"profile": str(Profile.UPSTREAM), "dc-deadtime": _DC_DEADTIME}.get(name)
    return Option(DEFAULTS, 0, service, section, name, value or [])


def stack_keys(all_options: Iterable[Option]) -> dict[str, Any]:
    """The keys `settings` and `timers` of the options that are taken."""
    tree = document.nested((option.path, option.value) for option in all_options if not option.why)
    galera = tree.get("settings", {}).get("galera", {})
    if provider := galera.pop(ini.PROVIDER, None):
        joined = ";".join(f"{name}={value}" for name, value in provider.items())
        galera.setdefault(ini.SERVER_GROUPS[0], {})[ini.PROVIDER] = joined
    return tree
