"""oslo.cache, which needs its switch, its backend and its servers together. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from halab.admission.native.lab import Lab
from halab.admission.native.option import Key, Option, Reading, Why, keys_of
from halab.components.services import memcached
from halab.components.variant import Service
from halab.components.variant.own import OPENSTACK

_SECTION, _SERVERS = "cache", "memcache_servers"
_NONE = "dogpile.cache.null"


def completed(options: Sequence[Option], lab: Lab) -> Reading:
    """The options, and as keys the lab's servers for each cache that halab does not have by itself."""
    given = {(key.service, key.name): key.value for key in keys_of(options) if key.section == _SECTION}
    foreign = {option.service for option in options if _is(option, "backend") and option.why == Why.VALUE}
    members = lab.members(Service.MEMCACHED)
    keys, incomplete = [], set(foreign)
    for service in dict.fromkeys(service for service, _ in given):
        levels = (service, service.partition("-")[0], OPENSTACK)
        enabled, backend = (_first(given, levels, name) for name in ("enabled", "backend"))
        has_servers = service != OPENSTACK and lab.values(service, _SECTION, _SERVERS)
        if not enabled or backend == _NONE or has_servers or service in foreign:
            continue
        if backend and members:
            keys.append(Key(service, _SECTION, _SERVERS, [f"{name}:{memcached.PORT}" for name in members]))
        else:
            incomplete.add(service)
    judged = [
        option.left_out(Why.TOGETHER)
        if option.service in incomplete and _is(option, "enabled") and option.value
        else option
        for option in options
    ]
    return Reading(judged, keys)


def _is(option: Option, name: str) -> bool:
    return (option.section, option.name) == (_SECTION, name)


def _first(given: Mapping[tuple[str, str], object], levels: Sequence[str], name: str) -> object:
    return next((given[level, name] for level in levels if (level, name) in given), None)
