"""Reads all files of a folder for a given stack. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from halab.admission.native import failover
from halab.admission.native.formats import FORMATS
from halab.admission.native.lab import Lab
from halab.admission.native.option import DOUBTS, TIMERS, Key, Option, Reading, Why
from halab.admission.native.oslo import reading as oslo
from halab.admission.native.programs import mariadb
from halab.admission.native.source import Source
from halab.components.variant.own import OPENSTACK
from halab.components.variant.timers import Profile
from halab.screen.text import listed

#: The timers for which halab's files have values of their own even under the profile `upstream`.
OWN_TIMERS = re.compile(
    r"rpc_response_timeout|report_interval|(service|agent)_down_time|vif_plugging_timeout|connection_recycle_time"
    r"|expiration_time|(token_)?cache_time|memcache_(pool_)?dead_retry|connect_timeout|handshake_timeout"
    r"|ovsdb_connection_timeout"
)
#: Pacemaker's own.
_DC_DEADTIME = "20s"
#: By service: what the lab keeps if no file is the real one's.
_KEPT = {
    "haproxy": "its own health checks, stickiness and single writer",
    "keepalived": "its own tracking of HAProxy, and no preemption",
    "corosync": "wait_for_all",
    "galera": "its own timers and flushing",
    "rabbitmq": "its own partition handling",
}
#: An option that governs failover and is left out for one of these reasons makes the lab differ.
_MISSED = (*DOUBTS, Why.VALUE, Why.UNKNOWN, Why.TOGETHER, Why.SIZE)
_MOST_NAMES = 6


def reading(sources: Sequence[Source], lab: Lab) -> Reading:
    """Of two keys with one path, the later counts."""
    parts = [oslo.read([source for source in sources if source.service not in FORMATS], lab)]
    parts += [_of(service, [source for source in sources if source.service == service], lab) for service in FORMATS]
    options = [option for part in parts for option in part.options]
    keys = mariadb.merged([key for part in parts for key in part.keys])
    differences = [*(text for part in parts for text in part.differences), *_missed(options)]
    return Reading(options, list({key.path: key for key in keys}.values()), sorted(set(differences), key=str.lower))


def _of(service: str, sources: Sequence[Source], lab: Lab) -> Reading:
    if not sources:
        is_kept = lab.runs(service) and service in _KEPT
        text = f"{FORMATS[service].title}: halab has seen no file of yours, so the lab keeps {_KEPT.get(service)}"
        return Reading(differences=[text] if is_kept else [])
    if lab.runs(service):
        return FORMATS[service].read(sources, lab)
    options = FORMATS[service].read(sources, lab).options
    absent = [replace(option, why=lab.absence(service)) if option.name else option for option in options]
    return Reading(absent, differences=[f"{FORMATS[service].title}: you have it, and {lab.absence(service)}"])


def _missed(options: Sequence[Option]) -> Iterator[str]:
    """The sentence goes into the stack file."""
    missed = (option for option in options if option.why in _MISSED and failover.governs(option.key))
    names = sorted({option.name if _is_plain(option.name) else "others" for option in missed})
    if names:
        shown = names if len(names) <= _MOST_NAMES else [*names[: _MOST_NAMES - 1], "others"]
        yield f"options of failover that are left out: {listed(dict.fromkeys(shown))}"


def _is_plain(name: str) -> bool:
    """Whether a name has only words, and so no address or template."""
    return bool(re.fullmatch(r"([a-z_]{1,20}\.)?[a-z]{1,20}([ _-][a-z]{1,20}){0,6}", name))


def defaults(lab: Lab) -> Iterator[Key]:
    """Keys that give upstream's default to each timer for which halab has a value of its own."""
    yield Key(TIMERS, "", "profile", str(Profile.UPSTREAM))
    if lab.topology.clusters:
        yield Key("pacemaker", "", "dc-deadtime", _DC_DEADTIME)
    for service, section, name in lab.assigned:
        syntax = lab.programs[service].syntax
        if OWN_TIMERS.fullmatch(name) and syntax in ("oslo", "mariadb", "rabbitmq"):
            # A service's own file outranks `openstack`.
            yield Key(OPENSTACK if syntax == "oslo" else service, section, name, [])
