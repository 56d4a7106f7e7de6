"""The user's settings and timers, each with the parts of the cloud that it acts on. Pure.

The search tries the faults of those parts first. Nothing here judges whether a value is good.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, fields
from typing import Any

from halab.components.variant import Stack, document
from halab.components.variant.own import Setting
from halab.components.variant.timers import Profile, Timers
from halab.fault.explore.schedule import COMPUTE, NODE

#: By a pattern of `SERVICE.SECTION.OPTION`, the parts whose faults put it to the test. The first that matches counts.
_PARTS_BY_SETTING = (
    (r"galera\.|haproxy\.listen galera", ("database",)),
    (r"rabbitmq\.", ("queue",)),
    (r"memcached\.", ("cache",)),
    (r"pacemaker\.", (NODE, "corosync", "pacemaker")),
    (r"corosync\.", (NODE, "corosync")),
    (r"keepalived\.", (NODE, "proxy")),
    (r"haproxy\.(global|defaults)", ("api", "database", "proxy")),
    (r"haproxy\.", ("api", "proxy")),
    (r"[^.]+\.(cache|keystone_authtoken)\.|.*\.cach(e_time|ing)$", ("cache",)),
    (r"[^.]+\.\w*database\.", ("database",)),
    (r"[^.]+\.(oslo_messaging_|DEFAULT\.rpc_)", ("queue",)),
    (r"[^.]+\.coordination\.", ("redis",)),
    (r"neutron\.ovn\.", ("ovn",)),
    (r"nova\.(libvirt|compute|workarounds)\.", (COMPUTE,)),
    (r"", ("api",)),
)
#: The same for timers. Every other timer is tested by the faults of whole nodes.
_PARTS_BY_TIMER = {
    "galera_suspect": ("database",),
    "haproxy_check": ("api", "database"),
    "remote_monitor": (COMPUTE, NODE),
}


@dataclass(frozen=True, slots=True)
class Change:
    """One setting or timer that the user's stack file sets."""

    #: Where it stands in the stack file, such as ("timers", "token").
    path: tuple[str, ...]
    value: Any
    #: The parts of the cloud whose faults put it to the test.
    parts: tuple[str, ...]

    @property
    def key(self) -> str:
        return ".".join(self.path)


def of(stack: Stack) -> tuple[Change, ...]:
    """All changes of a stack: its settings, and then its timers."""
    changes = [_of_setting(setting) for setting in stack.settings]
    for name, value in _given_timers(stack.timers).items():
        parts = _PARTS_BY_TIMER.get(name, (NODE,))
        changes.append(Change(("timers", name), value, parts))
    return tuple(changes)


def _given_timers(timers: Timers) -> dict[str, Any]:
    values = {field.name: getattr(timers, field.name) for field in fields(timers) if field.name != "auto"}
    values["profile"] = None if timers.profile is Profile.AUTO else str(timers.profile)
    return {name: value for name, value in values.items() if value is not None}


def _of_setting(setting: Setting) -> Change:
    name = f"{setting.service}.{setting.section}.{setting.option}"
    concerned = next(parts for pattern, parts in _PARTS_BY_SETTING if re.match(pattern, name))
    return Change(setting.path, setting.value, concerned)


def stack_keys(kept: Iterable[Change]) -> dict[str, Any]:
    """The keys `settings` and `timers` of a stack that has only these changes."""
    keys = document.nested((change.path, change.value) for change in kept)
    return {"settings": {}, "timers": {}} | keys
