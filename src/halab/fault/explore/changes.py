"""The user's settings and timers, and the parts of the cloud that each concerns. Pure.

This says where a change acts, and never whether its value is good.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, fields
from typing import Any

from halab.components.variant import Stack, document
from halab.components.variant.own import Setting
from halab.components.variant.timers import Profile
from halab.fault.explore.schedule import COMPUTE, NODE

#: By a pattern of `SERVICE.SECTION.OPTION`, the parts whose faults put it to the test. The first that matches counts.
_CONCERNS = (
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
_OF_TIMERS = {"galera_suspect": ("database",), "haproxy_check": ("api", "database"), "remote_monitor": (COMPUTE, NODE)}


@dataclass(frozen=True, slots=True)
class Change:
    """One key of the stack file, at `path`."""

    path: tuple[str, ...]
    value: Any
    parts: tuple[str, ...]

    @property
    def key(self) -> str:
        return ".".join(self.path)


def of(stack: Stack) -> tuple[Change, ...]:
    timers = {key.name: getattr(stack.timers, key.name) for key in fields(stack.timers) if key.name != "auto"}
    timers["profile"] = None if stack.timers.profile is Profile.AUTO else str(stack.timers.profile)
    given = ((name, value) for name, value in timers.items() if value is not None)
    of_timers = (Change(("timers", name), value, _OF_TIMERS.get(name, (NODE,))) for name, value in given)
    return (*map(_of_setting, stack.settings), *of_timers)


def _of_setting(setting: Setting) -> Change:
    name = f"{setting.service}.{setting.section}.{setting.option}"
    concerned = next(parts for pattern, parts in _CONCERNS if re.match(pattern, name))
    return Change(setting.path, setting.value, concerned)


def stack_keys(kept: Iterable[Change]) -> dict[str, Any]:
    """The keys `settings` and `timers` of a stack that has only these changes."""
    return {"settings": {}, "timers": {}} | document.nested((change.path, change.value) for change in kept)
